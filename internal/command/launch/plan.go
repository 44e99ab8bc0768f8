package launch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"coup/internal/command/testbed"
	"coup/internal/run/plan"
	"coup/internal/usage"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/systems"
)

// Plan selects the faults that the environment supports, and fits the run's timing to them.
func (r *Run) Plan(ctx context.Context, e testbed.Environment, faults catalogue.Selection, chosen plan.Chosen) error {
	p, err := plan.Make(plan.Request{
		Options: r.Options, System: r.System, Cluster: e.DryRun(ctx, r.Options.Nodes, r.System),
		Selection: faults, IfPossible: r.IfPossible, Chosen: chosen,
	})
	if power, is := errors.AsType[*plan.PowerLossError](err); is && r.Testbed.Containers.DiskHelper {
		return usage.Errorf("--disk-helper: %w", power.Cause)
	} else if is {
		return usage.Errorf("--lose-unsynced: a killed node of %s keeps its unsynced writes here, so omit this flag (%w)",
			r.System.Name(), power.Cause)
	} else if err != nil {
		return usage.Wrap(err)
	}
	r.Options, r.Selected, r.Possible, r.Skipped = p.Options, p.Faults, p.Possible, p.Skipped
	return nil
}

// CheckRealNodes rejects options that apply only to the simulator, or that the system does not support.
func (r *Run) CheckRealNodes(environment string) error {
	if r.Options.Like != 0 {
		return fmt.Errorf("--like does not apply to %s: omit it, or use --env sim", environment)
	}
	if r.Options.Store != "" {
		return fmt.Errorf("--store: nodes in %s always use pebble: omit the flag, or use --env sim", environment)
	}
	return r.System.Check(r.Options.Settings())
}

// SpellFaults returns a value for --faults that selects exactly the run's faults. It lists them, or appends exclusions
// to the user's selection if that is shorter. It does not exclude faults that every machine would skip for this system,
// environment and cluster size.
func (r *Run) SpellFaults(selection, environment string) string {
	all, without := spell(r.Selected, r.Options.Trouble), selection
	for _, l := range r.Skipped {
		never := l.Fault.Minimum > r.Options.Nodes || environment == testbed.Simulator ||
			l.Fault.Systems != "" && !r.System.Traits().AdminAPI
		if !never || r.didNotFit(l) {
			without += ",-" + l.Fault.Name
		}
	}
	if _, err := catalogue.Choose(without, systems.Faults(r.System)...); err != nil || len(without) > len(all) {
		return all
	}
	return without
}

// didNotFit reports whether a fault was skipped only because it did not fit into the run.
func (r *Run) didNotFit(l catalogue.LeftOut) bool {
	return slices.ContainsFunc(r.Possible, func(f nemesis.Fault) bool { return f.Name == l.Fault.Name })
}

// spell returns the value of --faults that lists exactly these faults and background faults.
func spell(faults []nemesis.Fault, troubles []string) string {
	words := slices.Clone(troubles)
	for _, f := range faults {
		words = append(words, f.Name+strings.TrimPrefix(catalogue.Spell(f), f.Name))
	}
	if len(words) == 0 {
		return "none"
	}
	return strings.Join(words, ",")
}
