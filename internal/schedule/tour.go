package schedule

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/cluster"
	"coup/internal/faultname"
	"coup/internal/random"
	"coup/nemesis"
)

// StandIns returns the source of the nodes that stand in for the leader in one entry of a schedule, if the system does
// not report its leader. The first choice among the nodes is the target of a leader fault.
func StandIns(p nemesis.Planned) *rand.Rand {
	return random.Stream(p.Seed, fmt.Sprint("leader of fault ", p.Choices()))
}

// A tour takes one leader fault to every node of a system that does not report its leader. Nothing less shows that the
// system survives the loss of its leader. The zero tour has nowhere to go.
type tour struct {
	fault     string
	nodes     []string
	unvisited []string
}

// newTour returns the tour of the fault that best forces a failover, among those that the run must test.
func newTour(spec Spec, run Run) tour {
	if run.Traits.Leader {
		return tour{}
	}
	faults, plans := spec.ByName(), spec.Requirements()
	for _, name := range slices.Concat(failoverFaults, nemesis.Names(spec.Faults)) {
		required := func(p checker.Plan) bool { return p.Fault == name && p.Count > 0 && p.KeepsQuorum }
		if canTour(faults[name]) && slices.ContainsFunc(plans, required) {
			return tour{name, run.Nodes, slices.Clone(run.Nodes)}
		}
	}
	return tour{}
}

// canTour reports whether a fault is a built-in one for the leader, by its name or by its value, as in kill=leader.
func canTour(f nemesis.Fault) bool {
	return !f.Custom() && (f.Role.Is == nemesis.RoleLeader || f.Role.Did != "" && f.Value.Now == nemesis.RoleLeader)
}

// TourTime returns the overtime that a fixed schedule needs to take a leader fault to every node, and to prove an
// outage at the last one. It is 0 if the system reports its leader, or if there is no such fault.
func TourTime(spec Spec, traits cluster.Traits) time.Duration {
	if traits.Leader || !slices.ContainsFunc(spec.Faults, canTour) {
		return 0
	}
	timing := nemesis.Timing{Interval: spec.Interval, Window: spec.Window}.WithDefaults()
	stop := timing.Interval + maxExtension*timing.Window + traits.Start
	return time.Duration(spec.Nodes)*stop + checker.MaxGap + 2*traits.Failover
}

// gaps returns why the run cannot pass if the tour has not finished. If it has not even begun, the coverage checker
// says so.
func (t *tour) gaps() []string {
	if len(t.unvisited) == 0 || len(t.unvisited) == len(t.nodes) {
		return nil
	}
	return []string{fmt.Sprintf("%s may never have hit the leader: the nodes do not report their roles, and it did not "+
		"reach %s. Use a longer --duration or --overtime, or let the client report roles.", faultname.Printed(t.fault),
		strings.Join(t.unvisited, " "))}
}

// unfinished reports whether a fault has yet to visit some node.
func (t *tour) unfinished(fault string) bool { return fault == t.fault && len(t.unvisited) > 0 }

// visit records an injection that clients have worked through.
func (t *tour) visit(e nemesis.Event) {
	if e.Fault == t.fault && e.Result == nemesis.ResultInstalled {
		t.unvisited = nemesis.Without(t.unvisited, e.Targets...)
	}
}

// aim returns the entry with a seed that makes it hit an unvisited node. The seed is recorded, so a replay hits the
// same node.
func (t *tour) aim(p nemesis.Planned) nemesis.Planned {
	for t.unfinished(p.Fault) && !slices.Contains(t.unvisited, t.nodes[StandIns(p).IntN(len(t.nodes))]) {
		p.Seed++
	}
	return p
}
