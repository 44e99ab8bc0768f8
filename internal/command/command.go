// Package command implements coup's command line: it parses flags, prints results, and turns the verdict into an exit
// code. It is used by the coup binary and by programs that add their own system under test.
package command

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"coup/cluster/kubernetes"
	"coup/cluster/netns"
	"coup/internal/campaign/search"
	"coup/internal/command/cli"
	"coup/internal/command/terminal"
	"coup/internal/command/testbed"
	"coup/internal/format"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
	"coup/internal/secret"
	"coup/internal/version"
	"coup/raftlab/commands"
	"coup/systems"
	"coup/systems/endpoints"
)

// Main runs the process's command line and exits. Commands test mine unless --system names another system. A nil mine
// means raftnode.
func Main(mine systems.System) {
	netns.Init()
	endpoints.HidePasswords()
	secret.AddDotEnv(".")
	os.Exit(guardExitCode(func() int {
		return newApp(terminal.ProgramOf(os.Args), mine).execute(os.Args[1:])
	}))
}

// An app holds the state that the commands of one command line share.
type app struct {
	testbed.Testbed
	program   terminal.Program
	arguments []string // the command line as it was typed
	typed     typedFlags
	warnings  []string        // see warnf
	parsed    *runFlags       // the run or soak, once its flags are valid
	room      search.RoomFunc // replaces the measurement of the machine in tests
}

func newApp(program terminal.Program, own systems.System) *app {
	a := &app{program: program}
	a.Own, a.Building, a.Endpoints.Warnf = own, a.showBuild, cli.Warnf
	a.FoundPods = func(pods string) { a.terminal(os.Stderr).Printf("%s: %s\n", kubernetes.Name, format.Readable(pods)) }
	return a
}

// fresh returns an app for another command line in the same program, with no flags set.
func (a *app) fresh() *app { return newApp(a.program, a.Own) }

// terminal returns a printer that writes to f.
func (a *app) terminal(f *os.File) *terminal.Terminal { return terminal.New(f, a.program) }

// raftlab returns what raftnode's own commands need from the rest of the command line.
func (a *app) raftlab() commands.Host {
	return commands.Host{
		Program:      a.program,
		Environments: testbed.Names(testbed.Any),
		Execute:      func(args []string) int { return a.fresh().execute(args) },
		RealEnvironment: func(ctx context.Context, name, purpose string) (string, error) {
			e, err := a.ChooseEnvironment(ctx, name)
			if err != nil {
				return "", err
			}
			return e.Name, e.RequireRealNodes(purpose)
		},
	}
}

// execute runs a command line and returns the exit code.
func (a *app) execute(args []string) int {
	root, started := a.newRoot()
	if at := slices.Index(args, "-run"); at >= 0 {
		args = slices.Concat(args[:at], []string{"--run"}, args[at+1:]) // accept the go command's spelling
	}
	a.arguments, a.typed = args, scanFlags(root, args)
	root.SetArgs(args)
	began := time.Now()
	cmd, err := root.ExecuteC()
	if err == nil {
		return 0
	}
	if unknown := unknownCommand(root, err); unknown != nil {
		err = unknown
	}
	if verdict, ok := errors.AsType[cli.ExitCode](err); ok {
		return int(verdict)
	}
	message := secret.Scrub(secret.Redact(a.program.InText(err.Error())))
	cli.Warnf("%s", message)
	a.recordFailedStart(cmd, began, message)
	var refused *runner.NodeFlagError
	if _, lacking := errors.AsType[*rundir.ProgramError](err); lacking {
		return cli.ExitUsage
	}
	if _, ok := errors.AsType[*cli.UsageError](err); ok || errors.As(err, &refused) || !*started {
		return cli.ExitUsage
	}
	return cli.ExitHarness
}

// commonCommands lists the commands that help shows first.
var commonCommands = []string{"verify", "run", "batch", "soak", "init", "report", "replay", "bisect", "check", "doctor"}

// raftnodeCommands lists the commands that work only with raftnode.
var raftnodeCommands = []string{"bench", "diagram", "explore", "mutants", "repl", "scenario", "shrink"}

// newRoot builds the command tree. *started becomes true when a command's own work begins; any earlier error is a usage
// error.
func (a *app) newRoot() (root *cobra.Command, started *bool) {
	started = new(bool)
	root = &cobra.Command{
		Use:         "coup",
		Annotations: map[string]string{cobra.CommandDisplayNameAnnotation: string(a.program)},
		Short:       "Test a distributed system under faults",
		Long: `coup tests whether a distributed system keeps its consistency guarantees. It starts a cluster and
runs client operations while it injects faults such as crashes and network partitions. It then
checks the recorded history and reports a verdict with the evidence.

To get started, run "coup init" in an empty directory, and then "coup run".

Exit codes: 0 pass, 1 violation, 2 inconclusive, 3 unavailable, 254 usage error, 255 harness error
(coup itself failed).`,
		Version:       versionLine(),
		SilenceErrors: true,
		SilenceUsage:  true,
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error {
			if err := errors.Join(a.canonicalizeChoices(cmd), checkOutputPaths(cmd)); err != nil {
				return err
			}
			nodeFlags, _ := cmd.Flags().GetStringArray("node-flag") // most commands have none
			secret.Export(nodeFlags)
			a.warnOfIgnoredFlags(cmd)
			*started = true
			return nil
		},
	}
	root.AddCommand(
		a.newVerify(),
		a.newRun(),
		a.newReplay(),
		a.newBisect(),
		a.newSoak(),
		a.newSweep(),
		a.newMerge(),
		a.newBatch(),
		a.newRuns(),
		a.newReport(),
		a.newCompare(),
		a.newLogs(),
		newServe(),
		a.newCheck(),
		newExport(),
		a.newExplain(),
		a.newClean(),
		a.newDoctor(),
		a.newFaults(),
		a.newSystems(),
		a.newBench(),
		newVersion(),
		newPacketAgent(),
		newHostAgent(),
	)
	if a.Own == nil { // a program with a system of its own ignores coup.toml
		root.AddCommand(a.newInit())
	} else {
		root.Long = strings.Replace(root.Long, `"coup init" in an empty directory, and then `, "", 1)
	}
	root.AddCommand(a.raftlab().Commands()...)
	root.AddGroup(&cobra.Group{ID: "first", Title: "Common commands:"},
		&cobra.Group{ID: "more", Title: "Other commands:"},
		&cobra.Group{ID: "search", Title: "Commands for raftnode, the Raft node that comes with coup:"})
	root.SetHelpCommandGroupID("more")
	root.SetCompletionCommandGroupID("more")
	for _, cmd := range root.Commands() {
		switch cmd.GroupID = "more"; {
		case slices.Contains(commonCommands, cmd.Name()):
			cmd.GroupID = "first"
		case slices.Contains(raftnodeCommands, cmd.Name()):
			cmd.GroupID = "search"
		}
	}
	root.SetVersionTemplate("{{.Version}}\n")
	acceptVariants(root)
	a.completing(root)
	return root, started
}

// versionLine is what "coup version" and "coup --version" print.
func versionLine() string {
	return fmt.Sprintf("coup %s %s %s/%s", version.Self(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
}

func newVersion() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			fmt.Fprintln(cmd.OutOrStdout(), versionLine())
			return nil
		},
	}
}
