package runner

import (
	"slices"
	"strings"

	"coup/checker"
	"coup/internal/run/schedule"
	"coup/nemesis"
	"coup/workload"
)

// probeQuorum shows that the followers that faults have hit can still be part of a quorum. Their status does not show
// that unless it has an index, and neither do requests that they pass on to the leader. So one of the run's own
// partitions cuts off as many other followers as the cluster can spare, until clients succeed. These are ordinary
// faults of the record, which a replay therefore has already.
func (l *loop) probeQuorum(load workload.Load) {
	fault := l.sparingFault()
	if fault.Name == "" || !l.awaitHealth(load) || len(ledShards(l.round.Nodes)) > 0 {
		return
	}
	var victims []string
	for _, e := range l.exits.faultEvents {
		victims = append(victims, e.Targets...)
	}
	members := l.injector.claims.members
	spec := schedule.Spec{Faults: []nemesis.Fault{fault}, Nodes: len(members), Adaptive: true}
	for i, side := range spareSides(nemesis.Without(members, leaders(l.round.Nodes)...), victims) {
		spec.Recorded = append(spec.Recorded,
			nemesis.Planned{ID: l.nextFaultID() + i, Seed: l.options.Seed, Fault: fault.Name, Prefer: strings.Join(side, "+")})
	}
	l.playEpilogue(load, spec)
}

// awaitHealth heals the last faults, and reports whether the cluster has become ready for another.
func (l *loop) awaitHealth(load workload.Load) bool {
	limit := l.deadline(l.settleTimeout())
	for !l.injector.idle() || !l.lacks(disagreement).none() || !l.healthy(l.world.Now(), schedule.CaughtUp) {
		if l.broken() || limit.over() && (!l.injector.idle() || !l.lacks(disagreement).none()) {
			return false // the final checks find out why
		}
		l.drive(load, l.world.Now()+pollInterval)
	}
	return len(l.missed) == 0 && !l.broken()
}

func (l *loop) nextFaultID() int {
	id := l.lastID
	for _, e := range l.exits.faultEvents {
		id = max(id, e.ID)
	}
	return id + 1
}

// playEpilogue injects the recorded faults of spec once the run's own schedule has ended.
func (l *loop) playEpilogue(load workload.Load, spec schedule.Spec) {
	if spec.Recorded != nil {
		l.injector.epilogue(spec)
		l.drive(load, l.world.Now())
		l.injector.finish()
	}
}

// sparingFault returns the fault for probeQuorum, or the zero value if the run does not need one or has none.
func (l *loop) sparingFault() nemesis.Fault {
	spec := l.options.Spec(nil)
	reportsIndex := slices.ContainsFunc(l.round.Nodes, func(o checker.Observation) bool { return o.Applied > 0 })
	if !l.probe.beside || !l.traits.Leader || reportsIndex || l.monitor.committed > 0 || l.broken() ||
		len(l.exits.faultEvents) == 0 || spec.Recorded != nil || spec.Recipe != "" || spec.MaxLeadership > 0 {
		return nemesis.Fault{}
	}
	for _, name := range nemesis.MinorityPartitions((len(l.injector.claims.members) - 1) / 2) {
		if f := l.injector.faults[name]; spec.KeepsQuorum(f) && !f.Custom() {
			return f
		}
	}
	return nemesis.Fault{}
}

// spareSides returns the minorities of followers without which each victim among them is needed for the quorum once.
func spareSides(followers, victims []string) (sides [][]string) {
	spare := len(followers) / 2
	unproven := nemesis.Without(followers, nemesis.Without(followers, victims...)...)
	for len(unproven) > 0 && spare > 0 {
		ordered := slices.Concat(unproven, nemesis.Without(followers, unproven...))
		needed := ordered[:len(followers)-spare]
		sides = append(sides, ordered[len(needed):])
		unproven = nemesis.Without(unproven, needed...)
	}
	return sides
}
