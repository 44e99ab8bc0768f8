// Command raftnode runs one node of a key-value store that is replicated with Raft. Its subcommands read and write
// keys, administer a cluster, and back up, restore and inspect a node's data.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/experimental"
	"google.golang.org/grpc/mem"

	"coup/internal/flaghelp"
	"coup/raftnode/client"
	"coup/raftnode/raft"
)

// The exit codes.
const (
	exitFailure        = 1 // the node could not start or had to stop, or a command was rejected and had no effect
	exitUsage          = 2 // invalid command line; nothing was done
	exitUnknown        = 3 // a command's outcome is unknown
	exitLeadershipOver = 4 // the leader reached its limit with --at-max-leader-ticks=exit; restart it
	exitAtOnce         = 5 // second signal or shutdown timeout; equivalent to a crash
	exitDisk           = 6 // a write or an fsync failed; check the disk before restarting
)

// gcPercent is the garbage collection target that applies unless GOGC is set. It keeps a node's memory use low;
// docs/node/design.md gives the cost.
const gcPercent = 35

// bufferSizes lists the sizes in gRPC's buffer pool, as powers of two. The default pool jumps from 32 KiB to 1 MiB, so
// an append or snapshot chunk of 40 KiB or 300 KiB would take a whole MiB at each end.
var bufferSizes = []uint8{8, 12, 14, 15, 16, 17, 18, 19, 20}

func main() {
	runtime.MemProfileRate = 0 // off unless profiles are served: the memory profiler's data takes over 1 MB
	buffers, err := mem.NewBinaryTieredBufferPool(bufferSizes...)
	if err != nil {
		panic(err) // bufferSizes is invalid
	}
	experimental.SetDefaultBufferPool(buffers)
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
	}
	os.Exit(execute(untilTold(), os.Args[1:]))
}

// failure wraps an error that is not a usage error.
type failure struct{ error }

func (e failure) Unwrap() error { return e.error }

// execute runs a command line and returns the exit code.
func execute(ctx context.Context, args []string) int {
	root := newRoot()
	root.SetArgs(args)
	err := root.ExecuteContext(ctx)
	if err == nil {
		return 0
	}
	fmt.Fprintln(os.Stderr, "raftnode:", err)
	var failed failure
	var order *client.Error
	switch {
	case !errors.As(err, &failed):
		return exitUsage
	case errors.Is(err, raft.ErrLeadershipOver):
		return exitLeadershipOver
	case errors.Is(err, errDisk):
		return exitDisk
	case errors.As(err, &order) && !order.Definite:
		return exitUnknown
	}
	return exitFailure
}

func newRoot() *cobra.Command {
	var f flags
	root := &cobra.Command{
		Use:   "raftnode --id ID --peers ID=HOST,... --data DIR [--bootstrap | --join]",
		Short: "A node of a replicated key-value store",
		Long: `raftnode runs one node of a key-value store that is replicated with Raft.

To create a cluster, start every initial member with --bootstrap and the same --peers, which lists
all of them. The cluster forms once all of them are running:

  raftnode --insecure --id n1 --peers n1=10.0.0.11,n2=10.0.0.12,n3=10.0.0.13 --data /var/lib/raftnode --bootstrap

A node listens only at its own host in --peers, or at --advertise. Unless that is a loopback
address, it needs --secure, or --insecure on a network where everyone may have full access.

To add a node, start it with --join, then send the add command to any member:

  raftnode --insecure --id n4 --peers n1=10.0.0.11,n2=10.0.0.12 --advertise 10.0.0.14 --data /var/lib/raftnode --join
  raftnode add n4=10.0.0.14 --at 10.0.0.11:4100

Both flags are ignored once --data contains data. The stored state overrides the command line, and
any difference is logged and reported by GET /raft/status. Use --bootstrap only for the first start
of a new cluster. Afterward, replace it with --join, which is also correct after a disk is lost.

A peer is written ID=HOST[:BUS[/HTTP[/GOSSIP]]]. An omitted port defaults to this node's own port,
so three nodes on one machine need explicit ports:

  n1=127.0.0.1:4201/4101/4301,n2=127.0.0.1:4202/4102/4302,n3=127.0.0.1:4203/4103/4303

You can also set each flag by name in a TOML file (--config), or in the environment:
RAFTNODE_TLS_CERT sets --tls-cert. The command line overrides the environment, which overrides
the file.

Exit codes:
  0  success, or stopped by SIGTERM or SIGINT (SIGHUP is ignored)
  1  failure, or the command was rejected and had no effect
  2  invalid command line
  3  the command's outcome is unknown
  4  the leadership limit was reached (--at-max-leader-ticks=exit); restart the node
  5  immediate exit, as in a crash: a second signal arrived, or shutdown took more than 8 s
  6  a write or an fsync failed; check the disk before you restart the node`,
		Args:              cobra.NoArgs,
		SilenceErrors:     true,
		SilenceUsage:      true,
		CompletionOptions: cobra.CompletionOptions{HiddenDefaultCmd: true},
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := fillIn(cmd.Flags()); err != nil {
				return err
			}
			s, err := f.settings()
			if err != nil {
				return err
			}
			if err := run(cmd.Context(), s); err != nil {
				return failure{err}
			}
			return nil
		},
	}
	f.register(root.Flags())
	root.AddCommand(newVersion(), newDump(), newBackup(), newRestore(), newRecover())
	root.AddCommand(newOrders()...)
	root.AddCommand(newKeyCommands()...)
	root.AddCommand(newSessionCommands()...)
	flaghelp.Use(root, 0)
	return root
}
