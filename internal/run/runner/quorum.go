package runner

import (
	"maps"
	"slices"
	"strings"
	"time"

	"coup/checker/record"
	"coup/internal/run/schedule"
	"coup/nemesis"
	"coup/workload"
)

// probeQuorum shows that the followers that faults have hit can still be part of a quorum. Their status does not show
// that unless it has an index, and neither do requests that they pass on to the leader. So one of the run's own
// partitions cuts off as many other followers as the cluster can spare, until clients succeed. These are ordinary
// faults of the record, which a replay therefore has already. A run without such a partition takes out the leader.
func (l *loop) probeQuorum(load workload.Load) {
	fault := l.sparingFault()
	if fault.Name == "" || !l.awaitHealth(load) || len(ledShards(l.round.Nodes)) > 0 {
		return
	}
	members := l.injector.claims.members
	spec := schedule.Spec{Faults: []nemesis.Fault{fault}, Nodes: len(members), Adaptive: true}
	if slices.Contains(leaderFaults, fault.Name) {
		spec.Recorded = []nemesis.Planned{{ID: l.nextFaultID(), Seed: l.options.Seed, Fault: fault.Name,
			Prefer: nemesis.RoleLeader, At: l.untilNextInterval()}}
		l.playEpilogue(load, spec)
		return
	}
	var victims []string
	for _, e := range l.exits.faultEvents {
		victims = append(victims, e.Targets...)
	}
	for i, side := range spareSides(nemesis.Without(members, leaders(l.round.Nodes)...), victims) {
		spec.Recorded = append(spec.Recorded,
			nemesis.Planned{ID: l.nextFaultID() + i, Seed: l.options.Seed, Fault: fault.Name, Prefer: strings.Join(side, "+")})
	}
	l.playEpilogue(load, spec)
}

// quorumTestTime is about how long probeQuorum takes. It is part of a duration of at least quorumTestFrom.
const quorumTestTime, quorumTestFrom = 3 * time.Second, 30 * time.Second

// reserveQuorumTest ends the schedule sooner if probeQuorum will partition followers. It must follow the warm-up,
// because an index may be 0 until the first write.
func (l *loop) reserveQuorumTest() {
	hasTime := l.options.mayReserveTime() && l.earlier == nil && l.options.Duration >= quorumTestFrom
	needsTest := l.hidesReplication() && l.spareNodes() > 0 && len(ledShards(l.round.Nodes)) == 0
	if hasTime && needsTest && l.minorityPartition().Name != "" {
		l.reserved += quorumTestTime
		l.progress(l.world.Now())
	}
}

// hidesReplication reports whether the nodes have a leader, but their status does not show that the followers keep up.
func (l *loop) hidesReplication() bool {
	reportsIndex := slices.ContainsFunc(l.round.Nodes, func(o record.Observation) bool { return o.Applied > 0 })
	return l.traits.Leader && !reportsIndex && l.monitor.committed == 0
}

// leaderFaults can take out the leader alone. A cluster that can spare one node then needs all of its followers.
var leaderFaults = []string{"isolate-leader", "pause-leader", "kill-leader", "kill-node"}

// maxIntervalWait bounds the wait for the next interval of a fixed schedule.
const maxIntervalWait = time.Minute

// untilNextInterval returns how long a fixed schedule would wait with its next fault. Some systems limit how often they
// fail over.
func (l *loop) untilNextInterval() time.Duration {
	installs := l.installs()
	if l.options.Adaptive || len(installs) == 0 {
		return 0
	}
	next := installs[len(installs)-1].Start + nemesis.Timing{Interval: l.options.Interval}.WithDefaults().Interval
	return min(max(next-l.world.Now(), 0), maxIntervalWait)
}

// installs returns the events of the faults that have taken effect.
func (l *loop) installs() []nemesis.Event {
	return slices.DeleteFunc(slices.Clone(l.exits.faultEvents),
		func(e nemesis.Event) bool { return e.Phase != nemesis.Install || e.Result != nemesis.ResultInstalled })
}

// failedOverAfterEachType reports whether the cluster has had to replace its leader after each type of fault.
func (l *loop) failedOverAfterEachType() bool {
	followed := map[string]bool{}
	for _, e := range l.installs() {
		hitLeader := len(e.Targets) == 1 && slices.Contains(e.Led(), e.Targets[0])
		if hitLeader && slices.Contains(leaderFaults, e.Fault) {
			for name := range followed {
				followed[name] = true
			}
		}
		if _, known := followed[e.Fault]; !known {
			followed[e.Fault] = false
		}
	}
	return !slices.Contains(slices.Collect(maps.Values(followed)), false)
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
	if !l.probe.beside || !l.hidesReplication() || l.broken() || len(l.exits.faultEvents) == 0 ||
		spec.Recorded != nil || spec.Recipe != "" || spec.MaxLeadership > 0 {
		return nemesis.Fault{}
	}
	f := l.minorityPartition()
	if f.Name == "" && l.spareNodes() == 1 && l.earlier == nil && !l.failedOverAfterEachType() {
		return l.firstKeepingQuorum(leaderFaults) // a soak has its next window for that
	}
	return f
}

// spareNodes returns how many members the cluster can lose.
func (l *loop) spareNodes() int { return (len(l.injector.claims.members) - 1) / 2 }

func (l *loop) minorityPartition() nemesis.Fault {
	return l.firstKeepingQuorum(nemesis.MinorityPartitions(l.spareNodes()))
}

// firstKeepingQuorum returns the first built-in fault among names that the run has, and under which the cluster must
// serve. It returns the zero value if there is none.
func (l *loop) firstKeepingQuorum(names []string) nemesis.Fault {
	spec := l.options.Spec(nil)
	for _, name := range names {
		if f := l.injector.faults[name]; spec.KeepsQuorum(f) && !f.Custom {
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
