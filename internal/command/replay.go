package command

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"coup/cluster"
	"coup/internal/cli"
	"coup/internal/exactreplay"
	"coup/internal/format"
	"coup/internal/process"
	"coup/internal/report"
	"coup/internal/runner"
	"coup/internal/terminal"
	"coup/nemesis"
	"coup/systems"
)

// replayFlags holds the flags and state of the commands that replay a recorded run.
type replayFlags struct {
	runFlags
	dir     string          // the recorded run's directory
	spelled []string        // its faults, with their values
	program *report.Program // the binary that its nodes ran; nil if unknown
	folder  string          // temporary directory for a copy of that binary; empty if none
	given   string          // the value of --binary; empty if not given
}

func (a *app) newReplay() *cobra.Command {
	f := replayFlags{runFlags: *a.newRunFlags()}
	cmd := &cobra.Command{
		Use:   "replay [RUN]",
		Short: "Reproduce a run with the same fault schedule",
		Long: `Run a cluster again with the fault schedule that a run recorded in faults.jsonl. The replay has the
same workload and the same faults at the same times, and chooses their targets with the same seed.
RUN is a run directory or latest, which is the default.

You can replay in another environment, for example to try a schedule from the simulator on real
nodes. The simulator's background faults are not part of the schedule: they recur in the simulator,
and are skipped with a notice elsewhere.

Exit codes are the same as for coup run.`,
		Example: `  coup replay
  coup replay results/runs/run/20260102T030405Z --env docker`,
		Args: cli.OneArgument,
		RunE: func(cmd *cobra.Command, args []string) error { return f.replay(cmd, args) },
	}
	f.bind(cmd, "replay")
	cmd.Flags().BoolVar(&f.json, "json", false, cli.JSONUsage)
	cmd.Flags().StringVar(&f.seed, "seed", "",
		"use another seed for all random choices other than the schedule (default: the run's seed)")
	return cmd
}

// again returns the command that replays the run in dir with the same node binary.
func (f *replayFlags) again(dir, environment string) string {
	line := fmt.Sprintf("%s replay %s --env %s", f.app.program, report.Quote(terminal.RelativePath(dir)), environment)
	if f.given != "" {
		line += " --binary " + report.Quote(f.given)
	}
	if f.app.containers.DiskHelper {
		line += " --disk-helper"
	}
	return line
}

// bind adds the flags that all replaying commands share.
func (f *replayFlags) bind(cmd *cobra.Command, name string) {
	flags := cmd.Flags()
	f.options.Name = name
	flags.StringVar(&f.environment, "env", "", "where the nodes run: "+named(anyOf, "auto")+
		" (default: the run's environment)")
	f.app.bindDiskHelper(flags)
	flags.StringVar(&f.options.Results, "results", f.options.Results, "directory that holds runs")
	flags.StringVar(&f.options.Binary, "binary", "",
		"`path` of the program that the nodes run, such as a build with your fix (default: the one that the run tested)")
	flags.BoolVar(&f.options.ActionLog, "action-log", false,
		"record every node's actions in the run directory, for coup diagram")
}

func (f *replayFlags) replay(cmd *cobra.Command, args []string) error {
	defer f.forget()
	if dir, err := cli.FindSingleRun(f.options.Results, cli.RunArgument(args)); err == nil {
		recording, err := f.loadTest(cmd.Context(), dir)
		if err != nil {
			return err
		}
		if recording != nil {
			return f.replayTest(cmd, recording)
		}
	}
	environment, notes, err := f.load(cmd, args)
	if err != nil {
		return err
	}
	f.options.Repeat = fmt.Sprintf("%s --seed %d", f.again(f.dir, environment.name), f.options.Seed)
	if given := os.Getenv(process.RepeatVariable); given != "" {
		f.options.Repeat = given
	}
	if err := f.enter(cmd.Context(), environment); err != nil {
		return err
	}
	t := f.app.terminal(cli.HumanOutput(f.json))
	printHeader(t, cmd, f.options, environment.why)
	t.Wrapf("schedule: %s of %s", format.Of(len(f.options.Schedule), "fault"), terminal.RelativePath(f.dir))
	for _, note := range notes {
		t.Wrapf("%s", note)
	}
	f.limits(t)
	return f.play(cmd, environment, t)
}

// load adopts the options and schedule of a recorded run. The notes describe how the replay will differ from it.
func (f *replayFlags) load(cmd *cobra.Command, args []string) (e environment, notes []string, err error) {
	if f.dir, err = cli.FindSingleRun(f.options.Results, cli.RunArgument(args)); err != nil {
		return e, nil, cli.Usage(err)
	}
	if cmd.Flags().Changed("binary") {
		f.given = f.options.Binary
	}
	troubles, err := f.recorded()
	if err != nil {
		return e, nil, cli.Usagef("%s cannot be replayed: %w", terminal.RelativePath(f.dir), err)
	}
	if e, err = f.app.chooseFor(cmd.Context(), f.environment, f.system); err != nil {
		return e, nil, err
	}
	if e.name == simulated {
		if len(f.options.NodeFlags) > 0 {
			notes = append(notes, "ignored, because sim has no raftnode process: "+strings.Join(f.options.NodeFlags, " "))
			f.options.NodeFlags = nil
		}
		if err := f.possible(cmd, e); err != nil {
			return e, nil, err
		}
		return e, notes, f.simulated(cmd, troubles)
	}
	if len(troubles) > 0 {
		notes = append(notes, "skipped, because only sim has these background faults: "+strings.Join(troubles, ", "))
	}
	f.options.Store, f.options.Trouble, f.options.Like = "", nil, 0
	if f.options.Binary == "" && f.program != nil {
		if f.options.Binary, err = f.program.Again(f.dir, f.temporary); err != nil {
			return e, nil, cli.Usagef("%s cannot be replayed with its original binary: %w. Use --binary to choose which %s to test",
				terminal.RelativePath(f.dir), err, f.system.Name())
		}
		if f.folder != "" {
			notes = append(notes,
				fmt.Sprintf("using the binary saved with the run. %s has changed since; to test it, use --binary %s",
					terminal.RelativePath(f.program.Path), report.Quote(terminal.RelativePath(f.program.Path))))
		}
	}
	if err := f.inReality(e.name); err != nil {
		return e, nil, cli.Usage(err)
	}
	return e, notes, f.possible(cmd, e)
}

// temporary creates the directory for a copy of the binary.
func (f *replayFlags) temporary() (dir string, err error) {
	f.folder, err = exactreplay.MkdirTemp("", "coup-tests-")
	return f.folder, err
}

// forget removes the copy of the binary.
func (f *replayFlags) forget() {
	if f.folder != "" {
		_ = os.RemoveAll(f.folder)
	}
}

// possible returns an error if the environment does not support one of the faults.
func (f *replayFlags) possible(cmd *cobra.Command, e environment) error {
	dryRun := e.dryRun(cmd.Context(), f.options.Nodes, f.system)
	for _, fault := range f.drawn {
		if err := fault.Check(dryRun); err != nil {
			return cli.Usage(err)
		}
	}
	f.options.LoseUnsynced = f.options.LoseUnsynced && cluster.PowerLossPossible(dryRun) == nil
	return nil
}

// recorded loads the recorded run's options and schedule, and returns its background faults. Flags given to this
// command take precedence.
func (f *replayFlags) recorded() (troubles []string, err error) {
	info, events, err := report.LoadFaults(f.dir)
	if err != nil {
		return nil, err
	}
	o := runner.Defaults()
	options := json.NewDecoder(bytes.NewReader(info.Options))
	options.DisallowUnknownFields()
	if err := options.Decode(&o); err != nil {
		return nil, fmt.Errorf("its options come from another version of coup: %w", err)
	}
	if err := info.CanRepeat(o.Workload); err != nil {
		return nil, err
	}
	if o.Schedule, err = nemesis.Schedule(events, info.Timeline.Load, o.Duration); err != nil {
		return nil, err
	}
	for _, p := range o.Schedule {
		o.Duration = max(o.Duration, p.HealAt) // the run may have gone into overtime
	}
	if len(o.Schedule) == 0 {
		return nil, errNoFault
	}
	if o.Recipe != "" {
		for _, p := range o.Schedule {
			if _, err := nemesis.Parse(p.Fault); err != nil {
				return nil, fmt.Errorf("it followed a recipe whose steps are not faults: use coup run --recipe %s", o.Recipe)
			}
		}
		// The recorded schedule already holds the steps. A recipe would only add when to take each one.
		o.Recipe = ""
	}
	if f.system, err = f.app.findSystem(o.System, o.Containers...); err != nil {
		return nil, err
	}
	given := f.options
	o.Name, o.Results, o.Binary, o.ActionLog = given.Name, given.Results, given.Binary, given.ActionLog
	if f.seed != "" {
		if o.Seed, err = cli.ParseSeed(f.seed); err != nil {
			return nil, err
		}
	}
	f.environment = cmp.Or(f.environment, info.Environment)
	f.options, f.spelled, f.program = o, o.Faults, info.Program
	return o.Trouble, f.choose(o.Schedule)
}

// spell returns a fault as the recorded run specified it, including its value.
func (f *replayFlags) spell(name string) string {
	for _, spelled := range f.spelled {
		if end := strings.IndexAny(spelled, "=:"); spelled == name || end >= 0 && spelled[:end] == name {
			return spelled
		}
	}
	return name
}

// choose sets the run's schedule, and selects the faults that occur in it.
func (f *replayFlags) choose(schedule []nemesis.Planned) (err error) {
	f.options.Schedule, f.options.Faults = schedule, []string{}
	for _, p := range schedule {
		if !slices.Contains(f.options.Faults, p.Fault) {
			f.options.Faults = append(f.options.Faults, p.Fault)
		}
	}
	f.drawn = nil
	if len(schedule) == 0 {
		return nil
	}
	for i, name := range f.options.Faults {
		f.options.Faults[i] = f.spell(name)
	}
	if f.drawn, err = nemesis.Parse(strings.Join(f.options.Faults, ","), systems.Faults(f.system)...); err != nil {
		return err
	}
	return f.options.Validate(f.drawn)
}

// errNoFault means that the recorded run injected no faults.
var errNoFault = errors.New(
	"it injected no faults, so there is no schedule to replay: repeat the command recorded in run.json")
