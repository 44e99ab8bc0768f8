package command

import (
	"cmp"

	"github.com/spf13/cobra"

	"coup/checker"
	"coup/internal/campaign/batch"
	"coup/internal/campaign/replay"
	"coup/internal/command/cli"
	"coup/internal/command/launch"
	"coup/internal/command/terminal"
	"coup/internal/command/testbed"
	"coup/internal/format"
	"coup/internal/spec"
)

// replayFlags holds the flags and state of the commands that replay a recorded run.
type replayFlags struct {
	*runFlags
	launch.Replay
	failure   replay.Choice
	startedBy *cobra.Command // the run with --minimize whose nodes it uses, or nil
}

func (a *app) newReplayFlags() replayFlags {
	f := a.newRunFlags()
	return replayFlags{runFlags: f, Replay: f.NewReplay()}
}

// bind adds the flags that all replaying commands share.
func (f *replayFlags) bind(cmd *cobra.Command, name string) {
	flags := cmd.Flags()
	f.Options.Name = name
	flags.StringVar(&f.Environment, "env", "", "where the nodes run: "+testbed.Names(testbed.Any, "auto")+
		" (default: the run's environment)")
	f.app.bindHosts(flags)
	f.app.bindPods(flags)
	f.app.bindEndpoints(flags)
	f.app.bindDiskHelper(flags)
	flags.StringVar(&f.Options.Results, "results", f.Options.Results, "directory that holds runs")
	flags.StringVar(&f.GivenBinary, "binary", "",
		"`path` of the program that the nodes run, such as a build with your fix (default: the one that the run tested)")
	flags.StringVar(&f.GivenSystem, "system", "", "the system file, if it has moved (default: the run's system)")
	flags.BoolVar(&f.Options.ActionLog, "action-log", false,
		"record every node's actions in the run directory, for coup diagram")
	flags.IntVar(&f.failure.Number, "failure", 1, failureUsage)
	flags.BoolVar(&f.json, "json", false, cli.JSONUsage)
	flags.BoolVar(&f.CurrentBuild, batch.CurrentBuildFlag, false, "")
	_ = flags.MarkHidden(batch.CurrentBuildFlag)
}

// failureUsage is the help text of --failure.
const failureUsage = "`number` of the failure, if the verdict lists several"

// again returns the command that replays the run in dir in the same way.
func (f *replayFlags) again(dir, environment string) string {
	return f.Given.With("env", environment).Line(string(f.app.program) + " replay " + format.Quote(terminal.RelativePath(dir)))
}

// find sets the directory of the run that the user named.
func (f *replayFlags) find(cmd *cobra.Command, args []string) (err error) {
	f.Dir, err = cli.FindFailedRun(cmd, f.Options.Results, cli.RunArgument(args), &f.failure)
	return err
}

// target returns the failure to look for, or nil if the run has none.
func (f *replayFlags) target(cmd *cobra.Command) (*checker.Failure, error) {
	failures, err := replay.Failures(cmd.Context(), f.Dir)
	if err != nil {
		return nil, cli.Usagef("%s cannot be replayed: %w", terminal.RelativePath(f.Dir), err)
	}
	if len(failures) == 0 && !cmd.Flags().Changed("failure") {
		return nil, nil
	}
	picked, err := f.failure.Pick(failures)
	if err != nil {
		return nil, cli.Usage(err)
	}
	return &picked, nil
}

// load parses --seed and loads the recorded run. The notes describe how the replay will differ from it.
func (f *replayFlags) load(cmd *cobra.Command) (e testbed.Environment, notes []string, err error) {
	if f.seed != "" {
		seed, err := cli.ParseSeed(f.seed)
		if err != nil {
			return e, nil, err
		}
		f.Seed = &seed
	}
	if e, notes, err = f.Load(cmd.Context()); err == nil && e.Name == testbed.Simulator {
		err = f.simulated(cmd, f.Options.Trouble)
	}
	f.Given = specOf(cmp.Or(f.startedBy, cmd)).Only(spec.Replayed) // Load has removed any passwords
	if f.startedBy != nil {
		f.Given = f.Given.Without(spec.Program) // the run has recorded it
	}
	return e, notes, err
}
