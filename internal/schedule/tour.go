package schedule

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"coup/checker"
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
		if f := faults[name]; f.Role.Is == nemesis.RoleLeader && !f.Custom() && slices.ContainsFunc(plans, required) {
			return tour{name, run.Nodes, slices.Clone(run.Nodes)}
		}
	}
	return tour{}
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
