package roles

import (
	"slices"

	"coup/history/membership"
)

// Rand is a source of random choices. The generators of math/rand/v2 implement it.
type Rand interface{ IntN(n int) int }

func pick[T any](rng Rand, from []T) (chosen T, ok bool) {
	if len(from) == 0 {
		return chosen, false
	}
	return from[rng.IntN(len(from))], true
}

func without(ids []string, drop ...string) []string {
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return slices.Contains(drop, id) })
}

// A Choice limits the steps that [Model.Next] returns.
type Choice struct {
	Ops       []membership.Op // those that the system has
	Nodes     []string        // those whose roles may change
	Preferred string          // the node that most steps concern until its role has changed
	Away      []string        // the nodes without which the cluster must keep a quorum
}

// Next returns a random step that fits the roles and keeps a quorum, and false if there is none.
func (m Model) Next(rng Rand, c Choice) (Step, bool) {
	valid := slices.DeleteFunc(m.steps(c.Nodes), func(s Step) bool {
		return !slices.Contains(c.Ops, s.Op) || !m.After(s, membership.Unknown).Tolerates(c.Away...)
	})
	aimed := slices.DeleteFunc(slices.Clone(valid), func(s Step) bool {
		return s.Node != c.Preferred && s.Old != c.Preferred
	})
	if n := m.nodes[c.Preferred]; len(aimed) > 0 && (n.now == n.ever && rng.IntN(6) > 0 || rng.IntN(2) == 0) {
		valid = aimed
	}
	// The operation is chosen first, or those that fit many nodes would crowd out the others.
	var ops []membership.Op
	for _, s := range valid {
		if !slices.Contains(ops, s.Op) {
			ops = append(ops, s.Op)
		}
	}
	// These leave a member that is wrong about its own role, or take several entries, so they come up more often.
	for _, op := range []membership.Op{membership.Promote, membership.Demote, Replace, Replace} {
		if slices.Contains(ops, op) {
			ops = append(ops, op)
		}
	}
	op, _ := pick(rng, ops)
	return pick(rng, slices.DeleteFunc(valid, func(s Step) bool { return s.Op != op }))
}

// steps returns the steps that fit the given nodes. It skips a node whose role is uncertain.
func (m Model) steps(ids []string) (all []Step) {
	fitting := map[roleSet][]membership.Op{
		absent:  {membership.Add, membership.AddLearner},
		learner: {membership.Promote, membership.Remove},
		voter:   {membership.Demote, membership.Remove},
	}
	for _, id := range ids {
		for _, op := range fitting[m.nodes[id].now] {
			all = append(all, Step{Op: op, Node: id})
		}
		for _, old := range ids {
			if m.nodes[id].now == absent && m.nodes[old].now == voter {
				all = append(all, Step{Op: Replace, Node: id, Old: old})
			}
		}
	}
	return all
}

// Removal returns the change that a cluster must be able to make while nodes are down, and false if there is none. It
// removes one of those nodes, as an operator would, or else a learner. It leaves the nodes in kept alone.
func (m Model) Removal(down, kept []string) (Step, bool) {
	for _, id := range slices.Backward(without(down, kept...)) {
		if m.nodes[id].ever == voter {
			return Step{Op: membership.Remove, Node: id}, true
		}
	}
	if learners := without(m.having(learner), slices.Concat(down, kept)...); len(learners) > 0 {
		return Step{Op: membership.Remove, Node: learners[0]}, true
	}
	return Step{}, false
}
