package schedule

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster"
	"coup/internal/random"
	"coup/nemesis"
)

// StandIns returns the source of the nodes that stand in for the leader in one entry of a schedule, if the system does
// not report its leader. The first choice among the nodes is the target of a leader fault.
func StandIns(p nemesis.Planned) *rand.Rand {
	return random.Stream(p.Seed, fmt.Sprint("leader of fault ", p.Choices()))
}

// A tour takes leader faults to every node of a system that does not report its leader. Nothing less shows that the
// system survives them at its leader, unless the writes reveal that node. The zero tour has nowhere to go.
type tour struct {
	nodes     []string
	unvisited map[string][]string // by fault
}

// newTour returns the tour of the faults that the run must test: the built-in fault that best forces a failover, and
// each custom fault for the leader, because no other fault can stand in for that.
func newTour(spec Spec, run Run) tour {
	if run.Traits.Leader {
		return tour{}
	}
	t := tour{run.Nodes, map[string][]string{}}
	faults, plans, failover := spec.ByName(), spec.Requirements(), false
	for _, name := range slices.Concat(failoverFaults, nemesis.Names(spec.Faults)) {
		f := faults[name]
		required := func(p record.Plan) bool { return p.Fault == name && p.Count > 0 && (p.KeepsQuorum || f.Custom) }
		if canTour(f) && (f.Custom || !failover) && slices.ContainsFunc(plans, required) {
			t.unvisited[name], failover = run.Nodes, failover || !f.Custom
		}
	}
	return t
}

// canTour reports whether a fault is meant for the leader, by its definition or by its value, as in reboot=leader.
func canTour(f nemesis.Fault) bool {
	return f.Role.Is == nemesis.RoleLeader || !f.Custom && f.Role.Did != "" && f.Value.Now == nemesis.RoleLeader
}

// TourTime returns the overtime that a fixed schedule needs to take its leader faults to every node, and to prove an
// outage at the last one. It is 0 if the system reports its leader, or if there is no such fault.
func TourTime(spec Spec, traits cluster.Traits) time.Duration {
	builtIn, custom := 0, 0
	for _, f := range spec.Faults {
		switch {
		case traits.Leader || !canTour(f):
		case f.Custom:
			custom++
		default:
			builtIn = 1
		}
	}
	if builtIn+custom == 0 {
		return 0
	}
	timing := nemesis.Timing{Interval: spec.Interval, Window: spec.Window}.WithDefaults()
	stop := timing.Interval + maxExtension*timing.Window + traits.Start
	return time.Duration((builtIn+custom)*spec.Nodes)*stop + checker.MaxGap + 2*traits.Failover
}

// gaps returns why the run cannot pass if the tour has not finished. If a fault has not even begun its tour, the
// coverage checker says so.
func (t *tour) gaps() (gaps []string) {
	for _, fault := range slices.Sorted(maps.Keys(t.unvisited)) {
		if left := t.unvisited[fault]; len(left) > 0 && len(left) < len(t.nodes) {
			gaps = append(gaps, fmt.Sprintf("%s may never have hit the leader: the nodes do not report their roles, and it "+
				"did not reach %s. Use a longer --duration or --overtime, or let the client report roles.",
				fault, strings.Join(left, " ")))
		}
	}
	return gaps
}

// unfinished reports whether a fault has yet to visit some node.
func (t *tour) unfinished(fault string) bool { return len(t.unvisited[fault]) > 0 }

// visit records an injection that clients have worked through.
func (t *tour) visit(e nemesis.Event) {
	if t.unfinished(e.Fault) && e.Result == nemesis.ResultInstalled {
		t.unvisited[e.Fault] = nemesis.Without(t.unvisited[e.Fault], e.Targets...)
		if len(e.Leaders) == 1 && slices.Contains(e.Targets, e.Leaders[0]) { // it alone had accepted writes
			t.unvisited[e.Fault] = nil
		}
	}
}

// aim returns the entry with a seed that makes it hit an unvisited node. The seed is recorded, so a replay hits the
// same node.
func (t *tour) aim(p nemesis.Planned) nemesis.Planned {
	for t.unfinished(p.Fault) && !slices.Contains(t.unvisited[p.Fault], t.nodes[StandIns(p).IntN(len(t.nodes))]) {
		p.Seed++
	}
	return p
}
