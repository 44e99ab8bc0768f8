package command

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"coup/checker"
	"coup/cluster"
	"coup/internal/campaign/exactreplay"
	"coup/internal/campaign/replay"
	"coup/internal/command/cli"
	"coup/internal/kubernetes"
	"coup/internal/present/report"
	"coup/internal/present/terminal"
	"coup/nemesis"
	"coup/systems"
	"coup/systems/file"
)

// replayFlags holds the flags and state of the commands that replay a recorded run.
type replayFlags struct {
	runFlags
	failure      replay.Choice
	currentBuild bool // test the system's program as it is now, and not the one that the run tested

	dir          string // the recorded run's directory
	recording    *replay.Recording
	temporaryDir string // holds a copy of the run's program; empty if there is none
	givenBinary  string // the value of --binary
	givenSystem  string // the value of --system
}

// bind adds the flags that all replaying commands share.
func (f *replayFlags) bind(cmd *cobra.Command, name string) {
	flags := cmd.Flags()
	f.options.Name = name
	flags.StringVar(&f.environment, "env", "", "where the nodes run: "+named(anyOf, "auto")+
		" (default: the run's environment)")
	f.app.bindHosts(flags)
	f.app.bindPods(flags)
	f.app.bindDiskHelper(flags)
	flags.StringVar(&f.options.Results, "results", f.options.Results, "directory that holds runs")
	flags.StringVar(&f.givenBinary, "binary", "",
		"`path` of the program that the nodes run, such as a build with your fix (default: the one that the run tested)")
	flags.StringVar(&f.givenSystem, "system", "", "the system file, if it has moved (default: the run's system)")
	flags.BoolVar(&f.options.ActionLog, "action-log", false,
		"record every node's actions in the run directory, for coup diagram")
	flags.IntVar(&f.failure.Number, "failure", 1, failureUsage)
	flags.BoolVar(&f.json, "json", false, cli.JSONUsage)
}

// failureUsage is the help text of --failure.
const failureUsage = "`number` of the failure, if the verdict lists several"

// passedOn returns the flags with which another command replays in the same way.
func (f *replayFlags) passedOn(environment string) []string {
	flags := []string{"--env", environment}
	if f.givenBinary != "" {
		flags = append(flags, "--binary", f.givenBinary)
	}
	if f.givenSystem != "" {
		flags = append(flags, "--system", f.givenSystem)
	}
	if hosts := f.app.machines.Names; len(hosts) > 0 {
		flags = append(flags, "--hosts", strings.Join(hosts, ","))
	}
	if f.app.containers.DiskHelper {
		flags = append(flags, "--disk-helper")
	}
	if f.app.namesPods() && (f.recording == nil || f.recording.Options.Pods == nil ||
		*f.recording.Options.Pods != f.app.pods.Pods) {
		flags = append(flags, f.app.podArguments()...)
	}
	if f.options.ActionLog {
		flags = append(flags, "--action-log")
	}
	return flags
}

// again returns the command that replays the run in dir in the same way.
func (f *replayFlags) again(dir, environment string) string {
	line := string(f.app.program) + " replay"
	for _, word := range append([]string{terminal.RelativePath(dir)}, f.passedOn(environment)...) {
		line += " " + report.Quote(word)
	}
	return line
}

// find sets the directory of the run that the user named.
func (f *replayFlags) find(cmd *cobra.Command, args []string) (err error) {
	f.dir, err = cli.FindFailedRun(cmd, f.options.Results, cli.RunArgument(args), &f.failure)
	return err
}

// target returns the failure to look for, or nil if the run has none.
func (f *replayFlags) target(cmd *cobra.Command) (*checker.Failure, error) {
	failures, err := replay.Failures(cmd.Context(), f.dir)
	if err != nil {
		return nil, cli.Usagef("%s cannot be replayed: %w", terminal.RelativePath(f.dir), err)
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

// load adopts the options and schedule of the recorded run. The notes describe how the replay will differ from it.
func (f *replayFlags) load(cmd *cobra.Command) (e environment, notes []string, err error) {
	if err := f.adopt(); err != nil {
		return e, nil, cli.Usagef("%s cannot be replayed: %w", terminal.RelativePath(f.dir), err)
	}
	if e, err = f.app.chooseFor(cmd.Context(), f.environment, f.system); err != nil {
		return e, nil, err
	}
	background := f.options.Trouble
	if e.name == simulated {
		if len(f.options.NodeFlags) > 0 {
			notes = append(notes, "ignored, because sim has no raftnode process: "+strings.Join(f.options.NodeFlags, " "))
			f.options.NodeFlags = nil
		}
		if err := f.possible(cmd, e); err != nil {
			return e, nil, err
		}
		return e, notes, f.simulated(cmd, background)
	}
	if len(background) > 0 {
		notes = append(notes, "skipped, because only sim has these background faults: "+strings.Join(background, ", "))
	}
	f.options.Store, f.options.Trouble, f.options.Like = "", nil, 0
	if program := f.recording.Info.Program; f.options.Binary == "" && program != nil {
		note, err := f.useProgram(cmd, program)
		if err != nil {
			return e, nil, err
		}
		notes = append(notes, note...)
	}
	if err := f.checkRealNodes(e.name); err != nil {
		return e, nil, cli.Usage(err)
	}
	powerLoss := f.options.LoseUnsynced
	if err := f.possible(cmd, e); err != nil || powerLoss == f.options.LoseUnsynced {
		return e, notes, err
	}
	difference := "killed nodes lost their unsynced data in the recorded run, which " + e.name + " cannot do here"
	if f.currentBuild { // a pass would not show that the commit is good
		return e, nil, errors.New(difference)
	}
	return e, append(notes, difference), nil
}

// useProgram selects the program that the run tested, or for git bisect its current build. That also comes first if it
// is identical: in a checkout that has moved, a launcher then still finds the files beside it.
func (f *replayFlags) useProgram(cmd *cobra.Command, tested *report.Program) (notes []string, err error) {
	f.options.Binary = f.recording.NamedBinary()
	current, unavailable := f.app.prepareProgram(cmd.Context(), f.system, f.options.Binary)
	if f.currentBuild {
		return []string{"testing " + terminal.RelativePath(current)}, unavailable
	}
	if unavailable == nil && f.recording.Tested(current) {
		return nil, nil
	}
	if f.options.Binary, err = tested.Again(f.dir, f.temporary); err != nil {
		return nil, cli.Usagef("%s cannot be replayed with its original binary: %w. Use --binary to choose which %s to test",
			terminal.RelativePath(f.dir), err, f.system.Name())
	}
	if unavailable != nil {
		return []string{"using the binary saved with the run; to test another, use --binary"}, nil
	}
	current = terminal.RelativePath(current)
	return []string{fmt.Sprintf("using the binary saved with the run. %s differs from it; to test that, use --binary %s",
		current, report.Quote(current))}, nil
}

// temporary creates the directory for a copy of the binary.
func (f *replayFlags) temporary() (dir string, err error) {
	f.temporaryDir, err = exactreplay.MkdirTemp("", "coup-tests-")
	return f.temporaryDir, err
}

// forget removes the copy of the binary.
func (f *replayFlags) forget() {
	if f.temporaryDir != "" {
		_ = os.RemoveAll(f.temporaryDir)
	}
}

// possible returns an error if the environment does not support one of the faults.
func (f *replayFlags) possible(cmd *cobra.Command, e environment) error {
	dryRun := e.dryRun(cmd.Context(), f.options.Nodes, f.system)
	for _, fault := range f.selected {
		if err := fault.Check(dryRun); err != nil {
			return cli.Usage(err)
		}
	}
	f.options.LoseUnsynced = f.options.LoseUnsynced && cluster.PowerLossPossible(dryRun) == nil
	return nil
}

// adopt loads the recorded run's options and schedule. Flags given to this command take precedence.
func (f *replayFlags) adopt() (err error) {
	if f.recording, err = replay.Load(f.dir); err != nil {
		return err
	}
	o, given := f.recording.Options, f.options
	if o.Pods != nil && (f.environment == "" || f.environment == kubernetes.Name) {
		f.app.usePods(o.Pods)
	}
	if o.Pods = nil; f.app.namesPods() {
		o.Pods, f.environment = &f.app.pods.Pods, cmp.Or(f.environment, kubernetes.Name)
	}
	if o.System, f.system, err = f.app.recordedSystem(f.recording, f.givenSystem); err != nil {
		return err
	}
	o.Name, o.Results, o.Binary, o.ActionLog = given.Name, given.Results, f.givenBinary, given.ActionLog
	if f.seed != "" {
		if o.Seed, err = cli.ParseSeed(f.seed); err != nil {
			return err
		}
	}
	f.environment, f.options = cmp.Or(f.environment, f.recording.Info.Environment), o
	return f.choose(o.Schedule)
}

// recordedSystem returns the system of a recorded run and its name, unless the user has given another name.
func (a *app) recordedSystem(r *replay.Recording, given string) (name string, s systems.System, err error) {
	if name = cmp.Or(given, r.Options.System); given == "" && file.Is(name) {
		name = replay.Locate(name, r.Dir)
	}
	if s, err = a.findSystem(name, r.Options.Containers...); err != nil && file.Is(name) {
		err = fmt.Errorf("%w. Use --system to say where the system file is now", err)
	}
	return name, s, err
}

// follow makes the run play a script.
func (f *replayFlags) follow(script replay.Script) error {
	f.options = script.Apply(f.options)
	return f.choose(f.options.Schedule)
}

// choose sets the run's schedule, and selects the faults that occur in it.
func (f *replayFlags) choose(schedule []nemesis.Planned) (err error) {
	f.options.Schedule, f.options.Faults, f.selected = schedule, []string{}, nil
	for _, p := range schedule {
		if spelled := f.recording.Spell(p.Fault); !slices.Contains(f.options.Faults, spelled) {
			f.options.Faults = append(f.options.Faults, spelled)
		}
	}
	if len(schedule) == 0 {
		return nil
	}
	if f.selected, err = nemesis.Parse(strings.Join(f.options.Faults, ","), systems.Faults(f.system)...); err != nil {
		return err
	}
	return f.options.Validate(f.selected)
}
