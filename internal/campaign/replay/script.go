package replay

import (
	"cmp"
	"slices"
	"time"

	"coup/internal/judge/recurrence"
	"coup/internal/run/plan"
	"coup/internal/run/runner"
	"coup/internal/run/schedule"
	"coup/nemesis"
)

// A Script is what one cluster goes through in an attempt to reproduce a failure.
type Script struct {
	Faults []nemesis.Planned `json:"faults"` // played once
	// Repeated is then played over and over, until For has passed since the warm-up. Faults has all of its faults.
	Repeated  []nemesis.Planned `json:"repeated"`
	For       time.Duration     `json:"for_ns"`
	PowerLoss bool              `json:"power_loss"`     // a killed node loses its unsynced data
	Omit      []string          `json:"omit,omitempty"` // is added to runner.Options.Omit
}

// Script returns the script that plays faults, and then repeats others for a time.
func (r *Recording) Script(faults, repeated []nemesis.Planned, repeatFor time.Duration) Script {
	if r.beforeWorkload() {
		repeatFor = 0
	} else if _, ok := r.lastFault(); !ok {
		repeatFor = max(repeatFor, r.linger())
	}
	return Script{Faults: faults, Repeated: repeated, For: repeatFor, PowerLoss: r.Options.LoseUnsynced}
}

// whole is like Script for all recorded faults. It lasts at least until the failure is due, unless that takes a longer
// wait after the last fault than the budget allows.
func (r *Recording) whole(repeated []nemesis.Planned, repeatFor time.Duration) Script {
	if due := r.due(); due > 0 {
		beyondBudget := max(0, r.quietTime()-r.linger())
		repeatFor = max(repeatFor, recurrence.WithMargin(due-beyondBudget))
	}
	return r.Script(r.Faults, repeated, repeatFor)
}

// Setup returns the setup of a run, changed so that it follows the script by itself, with only the faults in it.
func (s Script) Setup(run runner.Setup) runner.Setup {
	run.Options = s.Apply(run.Options)
	o := &run.Options
	run.Faults = slices.DeleteFunc(slices.Clone(run.Faults), func(f nemesis.Fault) bool {
		return !slices.ContainsFunc(o.Schedule, func(p nemesis.Planned) bool { return p.Fault == f.Name })
	})
	o.Faults = plan.Spell(run.Faults)
	o.Required = nil
	o.Share = schedule.Share{}
	o.EssentialsFrom = 0
	if len(run.Faults) == 0 {
		o.Adaptive = false
		o.Reproduce = false
		o.Overlap = false
		o.MayBlock = nil
	}
	return run
}

// firstStartRounds is how often a script that has only faults of the first start is played. Each round forms a new
// cluster, so the rounds cannot be repeated for a time like the others.
const firstStartRounds = 4

// Apply returns the options of a recorded run, changed so that the run follows the script.
func (s Script) Apply(o runner.Options) runner.Options {
	o.StopAtViolation, o.LoseUnsynced = true, o.LoseUnsynced && s.PowerLoss
	o.DataOutOfReach = false // the recorded faults needed no power loss
	o.Omit = slices.Concat(o.Omit, s.Omit)
	o.PosixNames = o.PosixNames && o.LoseUnsynced
	o.Duration = o.WarmUp + max(s.For, time.Second)
	o.Schedule = append([]nemesis.Planned{}, s.Faults...)
	o.Repeated = slices.DeleteFunc(slices.Clone(s.Repeated), AtFirstStart)
	if !slices.ContainsFunc(s.Faults, func(p nemesis.Planned) bool { return !AtFirstStart(p) }) {
		for round := 1; round < firstStartRounds; round++ {
			o.Schedule = append(o.Schedule, nemesis.Again(s.Faults, nextID(o.Schedule), round)...)
		}
	}
	if len(s.Faults) == 1 && IsScript(s.Faults[0]) { // it times its own steps
		o.Overlap = false
	}
	if o.Overlap {
		return byTime(o)
	}
	o.Adaptive, o.Reproduce, o.Required = true, true, nil
	return o
}

func nextID(faults []nemesis.Planned) int { return schedule.LastID(faults) + 1 }

// recoveryTime separates two episodes of overlapping faults.
const recoveryTime = 3 * time.Second

// byTime turns the options into a fixed schedule. Faults that overlap have no one state to wait for, so within an
// episode they keep their recorded distances.
func byTime(o runner.Options) runner.Options {
	once, repeated := o.Schedule, Episodes(o.Repeated)
	o.Schedule, o.Repeated = []nemesis.Planned{}, nil
	free := o.WarmUp
	add := func(episode []nemesis.Planned) {
		if AtFirstStart(episode[0]) {
			o.Schedule = append(o.Schedule, episode...)
			return
		}
		shift := free - episode[0].At
		if state := episode[0].State; state != nil && state.WritesBefore > 0 {
			shift += max(0, state.Delay-recoveryTime)
		}
		for _, p := range episode {
			quiet := recoveryTime
			if p.State != nil && p.State.Linger > shortQuiet {
				quiet += p.State.Linger
			}
			p.At, p.HealAt, p.State = p.At+shift, p.HealAt+shift, nil
			o.Schedule, free = append(o.Schedule, p), max(free, p.HealAt+quiet)
		}
	}
	for _, episode := range Episodes(once) {
		add(episode)
	}
	for i := 0; len(repeated) > 0 && free < o.Duration; i++ {
		add(nemesis.Again(repeated[i%len(repeated)], nextID(o.Schedule), 1+i/len(repeated)))
	}
	slices.SortStableFunc(o.Schedule, func(a, b nemesis.Planned) int { return cmp.Compare(a.At, b.At) })
	o.Duration = max(o.Duration, free)
	return o
}
