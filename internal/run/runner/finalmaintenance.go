package runner

import (
	"maps"
	"slices"

	"coup/checker/record"
	"coup/internal/judge"
	"coup/internal/run/schedule"
	"coup/nemesis"
	"coup/nemesis/maintenance"
	"coup/workload"
)

// probeMaintenance shows that no fault has broken a maintenance operation. It calls each one that has worked once more,
// if possible at a target of the last fault. These are ordinary faults of the record, which a replay has already.
func (l *loop) probeMaintenance(load workload.Load) {
	planned := l.options.Spec(nil)
	if !l.probe.beside || planned.Recorded != nil || planned.Recipe != "" || len(l.unprovenMaintenance()) == 0 ||
		!l.awaitHealth(load) {
		return
	}
	spec := schedule.Spec{Faults: l.unprovenMaintenance(), Nodes: len(l.injector.claims.members), Adaptive: true}
	for i, f := range spec.Faults {
		spec.Recorded = append(spec.Recorded,
			nemesis.Planned{ID: l.nextFaultID() + i, Seed: l.options.Seed, Fault: f.Name, Brief: planned.Adaptive})
	}
	l.playEpilogue(load, spec)
}

// unprovenMaintenance returns a fault for each operation that has succeeded, but not since the last other fault.
func (l *loop) unprovenMaintenance() (faults []nemesis.Fault) {
	proven := map[string]bool{} // by operation
	var victims []string
	past, _ := judge.JoinFaults(l.exits.faultEvents) // the checkers report inconsistent events
	for _, f := range record.ByAction(past) {
		for _, call := range f.Maintenance {
			if call.Succeeded {
				proven[call.Operation] = true
			}
		}
		if f.Routine || f.Attempt == record.Skipped {
			continue
		}
		victims = f.Targets
		for operation := range proven {
			proven[operation] = false
		}
	}
	for _, operation := range slices.Sorted(maps.Keys(proven)) {
		if f, has := l.injector.faults[nemesis.UnderLoad.Of(operation)]; has && !proven[operation] {
			faults = append(faults, maintenance.CallingOnce(f, victims))
		}
	}
	return faults
}
