package launch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"coup/cluster"
	"coup/cluster/kubernetes"
	"coup/internal/campaign/replay"
	"coup/internal/command/terminal"
	"coup/internal/command/testbed"
	"coup/internal/spec"
	"coup/internal/usage"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/player"
	"coup/systems"
	"coup/systems/file"
)

// A Replay turns a Run into the repetition of a recorded run.
type Replay struct {
	Dir          string    // the recorded run's directory
	Environment  string    // the value of --env; empty for that of the recorded run
	Seed         *uint64   // nil for that of the recorded run
	GivenBinary  string    // the value of --binary
	GivenSystem  string    // the value of --system
	Given        spec.Spec // the settings with which another command replays in the same way
	CurrentBuild bool      // test the system's program as it is now, and not the one that the run tested
	Changed      bool      // the system differs from the recorded one, although its build seems to be the same

	Recording    *replay.Recording // set by Load
	TemporaryDir string            // holds a copy of the run's program; empty if there is none

	run *Run
}

// NewReplay returns a Replay that changes the settings of r. The caller must call its Forget.
func (r *Run) NewReplay() Replay { return Replay{run: r} }

// fork returns a copy whose settings can be changed for one attempt.
func (r *Replay) fork() *Replay {
	forked, run := *r, *r.run
	forked.run = &run
	return &forked
}

// Load adopts the options and schedule of the recorded run. The notes describe how the replay will differ from it.
func (r *Replay) Load(ctx context.Context) (e testbed.Environment, notes []string, err error) {
	if err := r.adopt(); err != nil {
		return e, nil, usage.Errorf("%s cannot be replayed: %w", terminal.RelativePath(r.Dir), err)
	}
	if e, err = r.run.Testbed.ChooseFor(ctx, r.Environment, r.run.System); err != nil {
		return e, nil, err
	}
	background := r.run.Options.Trouble
	if e.Name == testbed.Simulator {
		if len(r.run.Options.NodeFlags) > 0 {
			notes = append(notes, "ignored, because sim has no raftnode process: "+strings.Join(r.run.Options.NodeFlags, " "))
			r.run.Options.NodeFlags = nil
		}
		r.run.Options.Vary, r.run.Options.Varied = nil, nil // the simulator chooses its own settings
		return e, notes, r.possible(ctx, e)
	}
	if len(background) > 0 {
		notes = append(notes, "skipped, because only sim has these background faults: "+strings.Join(background, ", "))
	}
	r.run.Options.Store, r.run.Options.Trouble, r.run.Options.Like = "", nil, 0
	if program := r.Recording.Info.Program; r.run.Options.Binary == "" && program != nil {
		note, err := r.useProgram(ctx, program)
		if err != nil {
			return e, nil, err
		}
		notes = append(notes, note...)
	}
	if err := r.run.CheckRealNodes(e.Name); err != nil {
		return e, nil, usage.Wrap(err)
	}
	powerLoss := r.run.Options.LoseUnsynced
	if err := r.possible(ctx, e); err != nil || !powerLoss {
		return e, notes, err
	}
	if r.run.Options.LoseUnsynced {
		return e, append(notes, r.Recording.DiskDifferences()...), nil
	}
	difference := "killed nodes lost their unsynced data in the recorded run, which " + e.Name + " cannot do here"
	if r.CurrentBuild { // a pass would not show that the commit is good
		return e, nil, errors.New(difference)
	}
	return e, append(notes, difference), nil
}

// adopt loads the recorded run's options and schedule. Flags given to this command take precedence.
func (r *Replay) adopt() (err error) {
	if r.Recording, err = replay.Load(r.Dir); err != nil {
		return err
	}
	o, given := r.Recording.Options, r.run.Options
	if o.Pods != nil && (r.Environment == "" || r.Environment == kubernetes.Name) {
		r.run.Testbed.UsePods(o.Pods)
	}
	if o.Pods = nil; r.run.Testbed.NamesPods() {
		o.Pods, r.Environment = &r.run.Testbed.Pods.Pods, cmp.Or(r.Environment, kubernetes.Name)
	}
	if err := useGivenEndpoints(r.run.Testbed, &o, r.Dir); err != nil {
		return err
	}
	if o.System, r.run.System, err = recordedSystem(r.run.Testbed, r.Recording, r.GivenSystem); err != nil {
		return err
	}
	o.Name, o.Results, o.Binary = given.Name, given.Results, r.GivenBinary
	o.ActionLog = o.ActionLog || given.ActionLog // a violation may show only there
	if r.Seed != nil {
		o.Seed = *r.Seed
	}
	r.Environment, r.run.Options = cmp.Or(r.Environment, r.Recording.Info.Environment), o
	return r.choose(o.Schedule)
}

// recordedSystem returns the system of a recorded run and its name, unless the user has given another name.
func recordedSystem(on *testbed.Testbed, r *replay.Recording, given string) (name string, s systems.System, err error) {
	if name = cmp.Or(given, r.Options.System); given == "" && file.Is(name) {
		name = replay.Locate(name, r.Dir)
	}
	if s, err = on.FindRecordedSystem(name, r.Options.Containers...); err != nil && file.Is(name) {
		err = fmt.Errorf("%w. Use --system to say where the system file is now", err)
	}
	return name, s, err
}

// choose sets the run's schedule, and selects the faults that occur in it.
func (r *Replay) choose(schedule []nemesis.Planned) (err error) {
	o := &r.run.Options
	o.Schedule, o.Faults, r.run.Selected = schedule, []string{}, nil
	for _, p := range schedule {
		spelled := r.Recording.Spell(p.Fault)
		if spelled == player.ScriptFault { // the recorded run had no script, but a minimization has made one
			spelled += "=" + p.Script
		}
		if !slices.Contains(o.Faults, spelled) {
			o.Faults = append(o.Faults, spelled)
		}
	}
	if len(schedule) == 0 {
		return nil
	}
	if r.run.Selected, err = catalogue.Parse(strings.Join(o.Faults, ","), systems.Faults(r.run.System)...); err != nil {
		return err
	}
	return o.Validate(r.run.Selected)
}

// follow makes the run play a script.
func (r *Replay) follow(script replay.Script) error {
	r.run.Options = script.Apply(r.run.Options)
	if i := slices.Index(r.run.Options.Tolerated, r.Recording.Failure.Kind); i >= 0 { // the replay ends when it shows
		r.run.Options.Tolerated = slices.Delete(slices.Clone(r.run.Options.Tolerated), i, i+1)
	}
	return r.choose(r.run.Options.Schedule)
}

// possible returns an error if the environment does not support one of the faults.
func (r *Replay) possible(ctx context.Context, e testbed.Environment) error {
	dryRun := e.DryRun(ctx, r.run.Options.Nodes, r.run.System)
	for _, fault := range r.run.Selected {
		if err := fault.Check(dryRun); err != nil {
			return usage.Wrap(err)
		}
	}
	r.run.Options.LoseUnsynced = r.run.Options.LoseUnsynced && cluster.PowerLossPossible(dryRun) == nil
	return nil
}
