// Command peers benchmarks raftnode against etcd. The two take turns running the same workloads on the same machine.
// Nodes run in network namespaces, as in coup's netns environment.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"coup/cluster/netns"
	"coup/internal/docgen"
)

// The exit codes.
const (
	exitFailure = 1 // a measurement failed
	exitUsage   = 2 // invalid command line; nothing was run
)

// failure wraps an error that is not a usage error.
type failure struct{ error }

func main() {
	netns.Init()
	root := newRoot()
	err := root.Execute()
	if err == nil {
		return
	}
	fmt.Fprintf(os.Stderr, "%s: %v\n", root.Name(), err)
	if errors.As(err, new(failure)) {
		os.Exit(exitFailure)
	}
	os.Exit(exitUsage)
}

// options holds the command-line flags.
type options struct {
	raftnode, etcd, write string
	nodes, clients        []int
	rounds                int
	only                  []string
	load                  load
	profiles              string // directory for CPU profiles; empty for none
	kills                 int
	idle                  time.Duration
	secure                bool
	sessions              int
	starts                []int // key counts for the startup benchmark
	snapshot              int   // snapshot size in MiB
}

func newRoot() *cobra.Command {
	o := options{load: load{keys: 2000, valueSize: 256, duration: 4 * time.Second}}
	cmd := &cobra.Command{
		Use:   "peers",
		Short: "Compare the performance of raftnode and etcd",
		Long: `Measure raftnode and etcd alternately on this machine: the throughput, latency and resource use of
synced writes and linearizable reads, the failover time, and the resource use of idle nodes. Both run
with their own settings, and sync every write to disk on a majority. For raftnode, the program
also measures sessions, startup time and snapshot transfer.`,
		Args:              cobra.NoArgs,
		SilenceErrors:     true,
		SilenceUsage:      true,
		CompletionOptions: cobra.CompletionOptions{DisableDefaultCmd: true},
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := o.check(cmd.Context()); err != nil {
				return err
			}
			if !netns.Inside() {
				code, err := netns.Enter()
				if err == nil {
					os.Exit(code)
				}
				return failure{err}
			}
			if err := run(o); err != nil {
				return failure{err}
			}
			return nil
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&o.raftnode, "raftnode", "", "path of the raftnode binary (default: next to this program)")
	flags.StringVar(&o.etcd, "etcd", "", "path of the etcd binary (default: next to this program)")
	flags.StringVar(&o.write, "write", "", "update the generated tables in this page")
	flags.IntSliceVar(&o.nodes, "nodes", []int{3, 5},
		"cluster sizes; failover and idle nodes are measured with the last one")
	flags.IntSliceVar(&o.clients, "clients", []int{1, 32, 64, 256},
		"numbers of clients, each with one operation in flight; 0 skips the load test")
	flags.StringSliceVar(&o.only, "products", []string{"raftnode", "HTTP", "etcd"},
		"products to measure: raftnode (over gRPC), HTTP (raftnode over HTTP), etcd")
	flags.BoolVar(&o.secure, "secure", false,
		"compare raftnode with and without TLS and tokens, instead of with etcd; requires --kills 0 --idle 0")
	flags.IntVar(&o.sessions, "sessions", 0,
		"number of raftnode sessions that each write once per second for --duration, on the last cluster size in --nodes; 0 for none")
	flags.IntSliceVar(&o.starts, "starts", nil,
		"key counts at which to measure the startup time of one raftnode, --rounds times each")
	flags.IntVar(&o.snapshot, "snapshot", 0,
		"size in MiB of a snapshot sent to a fourth raftnode while clients write; 0 for none")
	flags.IntVar(&o.rounds, "rounds", 3, "number of alternating repetitions for raftnode and etcd; those of a cell are combined")
	flags.DurationVar(&o.load.duration, "duration", o.load.duration, "measurement time per cell and repetition")
	flags.StringVar(&o.profiles, "profiles", "",
		"directory for pprof profiles of raftnode's leader, one per cell, from the last repetition (default: none)")
	flags.IntVar(&o.load.valueSize, "value-size", o.load.valueSize, "size of each value in bytes")
	flags.IntVar(&o.kills, "kills", 30, "number of leader kills per product; 0 for none")
	flags.DurationVar(&o.idle, "idle", 20*time.Second, "how long to measure idle nodes; 0 to skip")
	return cmd
}

// check validates the flags and fills in defaults. Each error is one line and names the flag.
func (o *options) check(ctx context.Context) (err error) {
	if slices.Equal(o.clients, []int{0}) {
		o.clients = nil
	}
	within := func(values []int, low, high int) bool {
		return !slices.ContainsFunc(values, func(v int) bool { return v < low || v > high })
	}
	folder, missing := os.Stat(cmp.Or(o.profiles, "."))
	for _, v := range []struct {
		flag  string
		right bool
		want  string
	}{
		{"nodes", len(o.nodes) > 0 && within(o.nodes, 1, 9), "a list of numbers from 1 to 9"},
		{"nodes", o.kills == 0 || o.nodes[len(o.nodes)-1] >= 3, "a list that ends with at least 3, unless --kills is 0"},
		{"clients", within(o.clients, 1, 1000), "a list of numbers from 1 to 1000"},
		{"products", len(o.only) > 0 && !slices.ContainsFunc(o.only, func(s string) bool {
			return s != "raftnode" && s != "HTTP" && s != "etcd"
		}), "a list of raftnode, HTTP and etcd"},
		{"rounds", o.rounds >= 1 && o.rounds <= 100, "from 1 to 100"},
		{"duration", o.load.duration >= 100*time.Millisecond && o.load.duration <= 10*time.Minute, "from 100ms to 10m"},
		{"value-size", o.load.valueSize >= 1 && o.load.valueSize <= 1<<19, "from 1 to 524288"},
		{"kills", o.kills >= 0 && o.kills <= 30, "from 0 to 30"},
		{"secure", !o.secure || o.kills == 0 && o.idle == 0 && len(o.clients) > 0 && !slices.Equal(o.only, []string{"etcd"}),
			"used with --kills 0 --idle 0, --clients, and a product other than etcd"},
		{"sessions", o.sessions >= 0 && o.sessions <= 100_000, "from 0 to 100000"},
		{"starts", within(o.starts, 1, 99_999_999), "a list of numbers from 1 to 99999999"},
		{"snapshot", o.snapshot >= 0 && o.snapshot <= 1<<14, "from 0 to 16384"},
		{"idle", o.idle == 0 || o.idle >= time.Second && o.idle <= 10*time.Minute, "from 1s to 10m, or 0"},
		{"profiles", missing == nil && folder.IsDir(), "a directory"},
	} {
		if !v.right {
			return fmt.Errorf("--%s: must be %s", v.flag, v.want)
		}
	}
	if o.raftnode, err = ours.Program(ctx, o.raftnode); err != nil || o.secure || !slices.Contains(o.only, "etcd") {
		return err
	}
	if o.etcd, err = peer.Program(ctx, cmp.Or(o.etcd, filepath.Join(filepath.Dir(os.Args[0]), "etcd"))); err != nil {
		return fmt.Errorf("--etcd: %w", err)
	}
	return nil
}

func run(o options) (err error) {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	m := &measurer{options: o}
	if m.dir, err = os.MkdirTemp("", "coup-peers-"); err != nil {
		return err
	}
	if m.machine, err = docgen.Machine(m.dir); err != nil {
		return err
	}
	begun := time.Now()
	err = m.all(ctx)
	switch {
	case ctx.Err() != nil:
		err = fmt.Errorf("interrupted: %w", ctx.Err())
	case err != nil:
		return fmt.Errorf("%w; logs are in %s", err, m.dir)
	default:
		printProgress("took %v", time.Since(begun).Round(time.Second))
	}
	return errors.Join(err, os.RemoveAll(m.dir))
}

// printProgress prints a line of progress output.
func printProgress(format string, a ...any) { fmt.Printf(format+"\n", a...) }
