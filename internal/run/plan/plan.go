// Package plan decides what a run will do before it starts: which of the selected faults are possible, which schedule
// injects them, and how long that takes. The command line and couptest both plan their runs here.
package plan

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/cluster"
	"coup/internal/run/runner"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/maintenance"
	"coup/nemesis/player"
	"coup/nemesis/script"
	"coup/systems"
	"coup/workload"
)

// A Request is what the user asked for.
type Request struct {
	Options   runner.Options
	System    systems.System
	Cluster   cluster.Cluster     // a dry run of the environment
	Selection catalogue.Selection // not used with a recipe
	// IfPossible lists selected faults that an adaptive schedule must test, unless the cluster does not support them.
	IfPossible []nemesis.Fault
	Chosen     Chosen
	// DefaultDuration is the duration of a run for which the user chooses none. 0 means the duration in
	// runner.Defaults.
	DefaultDuration time.Duration
}

// Chosen says which options the user has set. Planning adjusts only the others.
type Chosen struct {
	Duration, Interval, Overtime, Rate bool
	// PowerLoss means that Options.LoseUnsynced is required. Otherwise it is dropped where it is impossible.
	PowerLoss bool
	// FixedTiming names an option that only a fixed schedule can honor. It is empty if none was set.
	FixedTiming string
	// Soak means that the run is a window of a soak, which performs maintenance only if the user names it.
	Soak bool
}

// A Plan is a run that is ready to start.
type Plan struct {
	Options runner.Options  // valid
	Faults  []nemesis.Fault // those that will be injected
	// Possible also has the faults that were skipped only for lack of time.
	Possible []nemesis.Fault
	Skipped  []catalogue.LeftOut
}

// A PowerLossError reports that the user requires a power loss where a killed node keeps its unsynced writes.
type PowerLossError struct{ Cause error }

func (e *PowerLossError) Error() string {
	return fmt.Sprintf("a killed node keeps its unsynced writes here: %v", e.Cause)
}

// Unwrap returns the cause.
func (e *PowerLossError) Unwrap() error { return e.Cause }

// Make plans a run. An error is a *PowerLossError or a *systems.OptionError.
func Make(r Request) (Plan, error) {
	p := Plan{Options: r.Options}
	if err := p.fitPowerLoss(r); err != nil {
		return p, err
	}
	if recipe, err := catalogue.FindRecipe(p.Options.Recipe); err == nil {
		p.Faults = recipe.Kinds()
	} else if err := p.fitFaults(r); err != nil {
		return p, err
	}
	if err := p.fitSettings(r); err != nil {
		return p, err
	}
	p.Options.FindsRate = !r.Chosen.Rate && !r.System.Traits().AdminAPI // raftnode must keep up
	p.Options.Faults = Spell(p.Faults)
	return p, p.Options.Validate(p.Faults)
}

// Spell returns the faults in the format of Options.Faults.
func Spell(faults []nemesis.Fault) []string {
	spelled := []string{}
	for _, f := range faults {
		spelled = append(spelled, catalogue.Spell(f))
	}
	return spelled
}

// fitPowerLoss keeps Options.LoseUnsynced only if the cluster can discard unsynced writes.
func (p *Plan) fitPowerLoss(r Request) error {
	impossible := cluster.PowerLossPossible(r.Cluster)
	if impossible != nil && r.Chosen.PowerLoss {
		return &PowerLossError{impossible}
	}
	if m, ok := r.Cluster.(cluster.MachineBreaker); ok && m.ByMachine(cluster.Disk) == nil {
		p.Options.FileSystem = cmp.Or(p.Options.FileSystem, r.System.Traits().FileSystem)
	} else if p.Options.PosixNames || p.Options.FileSystem == cluster.XFS {
		return &systems.OptionError{Option: "lose-unsynced", Problem: cmp.Or(p.Options.FileSystem, "posix") +
			" is not supported by these disks: use true, --env netns, or --disk-helper with containers"}
	}
	if p.Options.LoseUnsynced && impossible != nil {
		p.Options.LoseUnsynced = false
		p.Options.PowerLossObstacle = impossible.Error()
		p.Options.DataOutOfReach = errors.Is(impossible, cluster.ErrDataOutOfReach)
	}
	return nil
}

// fitSettings checks the user's choices among the system's variations. A default run on real nodes makes the other
// choices at random.
func (p *Plan) fitSettings(r Request) error {
	for _, choice := range p.Options.Vary {
		if err := r.System.Traits().Variations.Check(choice); err != nil {
			return &systems.OptionError{Option: "vary", Problem: err.Error()}
		}
	}
	if r.Selection.Adaptive() && !r.Chosen.Soak && !cluster.IsSequential(r.Cluster) {
		p.Options.ChooseSettings(r.System)
	}
	return nil
}

// fitFaults selects the faults that the cluster supports, and fits the run's timing to them.
func (p *Plan) fitFaults(r Request) (err error) {
	if err := systems.CheckMaintenance(r.System); err != nil {
		return &systems.OptionError{Option: "system", Problem: err.Error()}
	}
	onRequest := r.Chosen.Soak || r.System.Traits().Preexisting()
	if r.Selection, err = r.Selection.FitMaintenance(cmp.Or(p.Options.Workload, workload.Default), onRequest); err != nil {
		return &systems.OptionError{Option: "faults", Problem: err.Error()}
	}
	if err := checkScriptedOperations(r); err != nil {
		return &systems.OptionError{Option: "faults", Problem: err.Error()}
	}
	// Nobody knows in advance how long a user's command and the recovery from it will take.
	commands := r.System.Traits().Endpoints() != nil && len(r.Selection.Faults()) > 0
	scripted := r.Selection.Script() != nil
	adaptive := r.Selection.Adaptive() || scripted ||
		(r.Selection.OnlySearches() || r.Selection.OnlyMaintains() || commands) && r.Chosen.FixedTiming == ""
	if option := r.Chosen.FixedTiming; scripted && option != "" {
		return &systems.OptionError{Option: option, Problem: "a script times its own steps: omit --" + option}
	} else if adaptive && option != "" {
		return &systems.OptionError{Option: option, Problem: fmt.Sprintf(
			"the group %s times its faults adaptively: omit --%s, or use --faults all", catalogue.Default, option)}
	}
	if p.Faults, p.Skipped, err = r.Selection.On(r.Cluster); err != nil {
		return &systems.OptionError{Option: "faults", Problem: err.Error()}
	}
	p.skip(r.Selection, p.Options.Excludes) // Validate rejects such a fault if it was named
	p.Options.Named = nil
	for _, f := range p.Faults {
		if r.Selection.Named(f) && !cluster.IsSequential(r.Cluster) {
			p.Options.Named = append(p.Options.Named, f.Name)
		}
	}
	if adaptive {
		err = p.adapt(r)
	} else {
		p.fix(r)
	}
	if r.Chosen.Overtime {
		p.Options.Overtime = r.Options.Overtime
	}
	return err
}

// checkScriptedOperations returns an error if a script names a maintenance operation that the system lacks.
func checkScriptedOperations(r Request) error {
	declared := maintenance.Among(systems.Faults(r.System))
	for _, step := range cmp.Or(r.Selection.Script(), new(script.Script)).Steps {
		if step.Operation == "" || slices.Contains(declared, step.Operation) {
			continue
		}
		hint := ": it declares none"
		if len(declared) > 0 {
			hint = ": use " + strings.Join(declared, " or ")
		}
		return fmt.Errorf("%s: the system has no maintenance operation %q%s", player.ScriptFault, step.Operation, hint)
	}
	return nil
}

// skip omits the faults for which reason returns an error, unless the user named them.
func (p *Plan) skip(s catalogue.Selection, reason func(nemesis.Fault) error) {
	p.Faults = slices.DeleteFunc(p.Faults, func(f nemesis.Fault) bool {
		err := reason(f)
		if err == nil || s.Named(f) {
			return false
		}
		p.Skipped = append(p.Skipped, catalogue.LeftOut{Fault: f, Reason: err})
		return true
	})
}
