package roles

import (
	"slices"

	"coup/history/membership"
)

// minVoters is the smallest configuration that survives its leader.
const minVoters = 3

func pick[T any](rng Rand, from []T) (chosen T, ok bool) {
	if len(from) == 0 {
		return chosen, false
	}
	return from[rng.IntN(len(from))], true
}

func without(ids []string, drop ...string) []string {
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return slices.Contains(drop, id) })
}

// Prepare returns the next step toward the members with which an episode begins, and false if none is needed. Those are
// an odd number of voters, so that the largest minority leaves no vote to spare, and a learner if one is wanted.
func (m Model) Prepare(rng Rand, leader string, wantsLearner bool) (Step, bool) {
	voters, learners, spares := m.having(voter), m.having(learner), m.having(absent)
	if len(voters) >= minVoters && len(voters)%2 == 1 {
		id, ok := pick(rng, spares)
		return Step{Op: membership.AddLearner, Node: id}, ok && wantsLearner && m.can.Learners && len(learners) == 0
	}
	leaving, canLeave := pick(rng, without(without(voters, m.fixed...), leader))
	shrink := Step{Op: membership.Remove, Node: leaving}
	canShrink := canLeave && len(voters) > minVoters
	// Another voter would use up the only node that can be the learner.
	if canShrink && wantsLearner && m.can.Learners && m.can.Rejoins && len(learners)+len(spares) == 1 {
		return shrink, true
	}
	if id, ok := pick(rng, learners); ok && m.can.Learners {
		return Step{Op: membership.Promote, Node: id}, true
	}
	if id, ok := pick(rng, spares); ok {
		return Step{Op: membership.Add, Node: id}, true
	}
	return shrink, canShrink
}

// Victim returns the node that will not hear of the episode's steps, or sometimes "". It prefers members.
func (m Model) Victim(rng Rand, leader string) string {
	if rng.IntN(8) == 0 {
		return ""
	}
	if id, ok := pick(rng, m.having(learner)); ok && rng.IntN(5) < 2 {
		return id
	}
	candidates := slices.DeleteFunc(without(m.ids, leader), func(id string) bool { return !m.Tolerates(id) })
	if voters := without(candidates, without(candidates, m.having(voter)...)...); len(voters) > 0 && rng.IntN(3) > 0 {
		candidates = voters
	}
	id, _ := pick(rng, candidates)
	return id
}

// Move returns the step with which a follower returns at another address, and false if there is none.
func (m Model) Move(rng Rand, leader string) (Step, bool) {
	id, ok := pick(rng, without(m.Steady(), leader))
	return Step{Op: membership.Move, Node: id}, ok && m.can.Moves && m.Tolerates(id)
}

// Next returns a step that fits the roles and keeps a quorum without the victim, and false if there is none. It prefers
// steps that concern the victim until its role has changed, and leaves the nodes in busy alone.
func (m Model) Next(rng Rand, leader, victim string, busy ...string) (Step, bool) {
	valid := slices.DeleteFunc(m.steps(leader), func(s Step) bool {
		return slices.Contains(busy, s.Node) || slices.Contains(busy, s.Old) ||
			!m.After(s, membership.Unknown).Tolerates(victim)
	})
	aimed := slices.DeleteFunc(slices.Clone(valid), func(s Step) bool {
		return victim == "" || s.Node != victim && s.Old != victim
	})
	if n := m.nodes[victim]; len(aimed) > 0 && n.now == n.ever && rng.IntN(6) > 0 {
		valid = aimed
	}
	// The operation is chosen first, or those that fit many nodes would crowd out the others.
	var ops []membership.Op
	for _, s := range valid {
		if !slices.Contains(ops, s.Op) {
			ops = append(ops, s.Op)
		}
	}
	// A promotion or a demotion leaves a member that is wrong about its own role, so those come up more often.
	for _, op := range []membership.Op{membership.Promote, membership.Demote} {
		if slices.Contains(ops, op) {
			ops = append(ops, op, op)
		}
	}
	op, _ := pick(rng, ops)
	return pick(rng, slices.DeleteFunc(valid, func(s Step) bool { return s.Op != op }))
}

// Race returns a step that the cluster survives if the leader fails during it, and false if there is none. It prefers
// replacements, which take several entries of the log.
func (m Model) Race(rng Rand, leader, victim string) (Step, bool) {
	replacements := slices.DeleteFunc(m.steps(leader), func(s Step) bool {
		after := m.After(s, membership.Unknown)
		return s.Op != Replace || s.Node == victim || !after.Tolerates(victim) || !after.Tolerates(leader)
	})
	if len(replacements) > 0 && rng.IntN(3) > 0 {
		return pick(rng, replacements)
	}
	step, ok := m.Next(rng, leader, victim)
	return step, ok && m.After(step, membership.Unknown).Tolerates(leader)
}

// steps returns the steps that the system has, and that fit a role that is certain.
func (m Model) steps(leader string) (all []Step) {
	offer := func(able bool, op membership.Op, ids []string) {
		for _, id := range ids {
			if able {
				all = append(all, Step{Op: op, Node: id})
			}
		}
	}
	movable := without(m.having(voter), m.fixed...)
	offer(m.can.Rejoins, membership.Add, m.having(absent))
	offer(m.can.Rejoins && m.can.Learners, membership.AddLearner, m.having(absent))
	offer(m.can.Learners, membership.Promote, m.having(learner))
	offer(m.can.Demotes, membership.Demote, movable)
	offer(m.can.Rejoins, membership.Remove, slices.Concat(movable, m.having(learner)))
	offer(m.can.Transfers, membership.Transfer, without(m.having(voter), leader))
	if !m.can.Rejoins || !m.can.Replaces {
		return all
	}
	for _, spare := range m.having(absent) {
		for _, old := range movable {
			all = append(all, Step{Op: Replace, Node: spare, Old: old})
		}
	}
	return all
}

// Handover returns a transfer that the victim does not hear of, and false if there is none.
func (m Model) Handover(rng Rand, leader, victim string) (Step, bool) {
	id, ok := pick(rng, without(m.having(voter), leader, victim))
	return Step{Op: membership.Transfer, Node: id}, ok && m.can.Transfers
}

// Minority returns as many voters as may be down, starting with the leader. It spares the victim, whose vote is then
// needed if it has one. It often adds the learners, which the leader must not count toward a quorum. It returns none if
// the cluster cannot do without its leader.
func (m Model) Minority(rng Rand, leader, victim string) []string {
	if leader == victim || !m.Tolerates(leader) {
		return nil
	}
	followers := without(m.Steady(), leader, victim)
	rng.Shuffle(len(followers), func(i, j int) { followers[i], followers[j] = followers[j], followers[i] })
	movable := without(followers, m.fixed...) // first, so that Removal has a choice
	down := []string{leader}
	for _, id := range slices.Concat(movable, without(followers, movable...)) {
		if m.Tolerates(append(slices.Clone(down), id)...) {
			down = append(down, id)
		}
	}
	if learners := without(m.having(learner), leader, victim); len(learners) > 0 && rng.IntN(3) > 0 {
		down = append(down, learners...)
	}
	return down
}

// Removal returns the change that a cluster must be able to make while nodes are down, and false if there is none. It
// removes one of those nodes, as an operator would, or else a learner.
func (m Model) Removal(down []string) (Step, bool) {
	for _, id := range slices.Backward(without(down, m.fixed...)) {
		if m.nodes[id].ever == voter {
			return Step{Op: membership.Remove, Node: id}, true
		}
	}
	if learners := without(m.having(learner), down...); len(learners) > 0 {
		return Step{Op: membership.Remove, Node: learners[0]}, true
	}
	return Step{}, false
}
