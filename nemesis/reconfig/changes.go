package reconfig

import (
	"context"
	"slices"
	"time"

	"coup/history/membership"
	"coup/nemesis"
)

// A request holds the changes that one admin client sends at once.
type request []change

// chooseRequests returns the requests of two or three clients, or none if no node can be changed at the moment. They
// are all random if the members do not allow the aim.
func (r *reconfiguration) chooseRequests(aim aim, leader string) (requests []request) {
	const mostClients = 3
	aimed := r.aimedChanges(aim, leader)
	separate := r.randomChanges(leader)
	if aim == addOne { // a second change to the same node would be refused for another reason
		separate = append(r.aimedChanges(removeOne, leader), separate...)
	}
	if r.features.Replaces && len(aimed) > 0 {
		requests = append(requests, aimed)
	} else {
		separate = append(aimed, separate...)
	}
	for _, c := range separate {
		requests = append(requests, request{c})
	}
	return requests[:min(len(requests), mostClients)]
}

// aimedChanges returns as many of the changes for an aim as are valid. None of them concerns the leader.
func (r *reconfiguration) aimedChanges(goal aim, leader string) (changes []change) {
	if r.features.JoinsOnStart {
		return nil
	}
	wanted := map[aim][]membership.Op{
		addOne:    {membership.Add},
		removeOne: {membership.Remove},
		removeTwo: {membership.Remove, membership.Remove},
	}[goal]
	candidates := nemesis.Without(nemesis.Without(r.movable, leader), r.config.Learners...)
	for _, id := range nemesis.Shuffled(candidates, r.scene.Rand) {
		valid := func(op membership.Op) bool { return slices.Contains(r.validChanges(id, leader), change{op, id}) }
		if i := slices.IndexFunc(wanted, valid); i >= 0 {
			changes = append(changes, change{wanted[i], id})
			wanted = slices.Delete(wanted, i, i+1)
		}
	}
	return changes
}

// splitVoters is the fewest voters of which a minority is a majority once two are removed.
const splitVoters = 5

// prepareVoters tries to leave the cluster with splitVoters voters, or its original number, and no learner. It skips
// systems in which each addition needs a new process, because that takes seconds.
func (r *reconfiguration) prepareVoters(ctx context.Context, leader string) error {
	if r.stopsWhenRemoved() {
		return nil
	}
	var preferred []string
	for _, id := range slices.Concat(r.permanent, []string{leader}, r.config.Voters, r.config.Learners, r.movable) {
		if !slices.Contains(preferred, id) {
			preferred = append(preferred, id)
		}
	}
	voters := preferred[:min(len(preferred), max(splitVoters, len(r.original)))]
	for range r.movable {
		c := r.nextChangeToward(voters)
		if c == (change{}) || r.violation != nil {
			break
		}
		if err := r.finishChange(ctx, c, voters); err != nil {
			return err
		}
	}
	return nil
}

// finishChange repeats a change toward the given voters until it has taken effect. Nothing competes with it, so a
// healthy cluster has no reason to refuse it for long. An error ends the races, since their next leader failure could
// cure the cluster before Heal gives it the full time.
func (r *reconfiguration) finishChange(ctx context.Context, c change, voters []string) error {
	giveUpAt := time.Now().Add(PendingTime + changeTimeout + r.failover)
	for {
		failure := r.sendToVoters(ctx, c)
		if err := r.settle(ctx); err != nil {
			return err
		}
		if failure == nil || r.violation != nil || r.nextChangeToward(voters) != c {
			return nil
		}
		if time.Now().After(giveUpAt) || !nemesis.Pause(ctx, restorePause) {
			return failure
		}
	}
}

// randomChanges returns two or three changes, or none if no node can be changed at the moment. Each change after the
// first either targets the same node as the first or, more often, another one.
func (r *reconfiguration) randomChanges(leader string) (changes []change) {
	rng := r.scene.Rand
	var candidates [][]change // by node
	for _, id := range nemesis.Shuffled(r.movable, rng) {
		if sensible := r.validChanges(id, leader); len(sensible) > 0 {
			candidates = append(candidates, sensible)
		}
	}
	if len(candidates) == 0 {
		return nil
	}
	if r.features.JoinsOnStart {
		// The system moves its data by itself, and may need each removal to finish before the next one begins.
		candidates = candidates[:1]
	}
	pick := func(from []change) change { return from[rng.IntN(len(from))] }
	changes = append(changes, pick(candidates[0]))
	for i := range 1 + rng.IntN(2) {
		first := changes[0]
		_, offline := r.offline[first.member]
		switch {
		case i+1 < len(candidates) && rng.IntN(4) > 0:
			changes = append(changes, pick(candidates[i+1]))
		case r.stopsWhenRemoved() && !offline: // adding and removing it at once could leave a member that has exited
			changes = append(changes, pick(candidates[0]))
		case first.op == membership.Remove:
			changes = append(changes, change{membership.Add, first.member})
		default:
			changes = append(changes, change{membership.Remove, first.member})
		}
	}
	return changes
}

// validChanges returns the changes that fit a node's current role.
func (r *reconfiguration) validChanges(id, leader string) (changes []change) {
	_, offline := r.offline[id]
	if !r.config.Contains(id) {
		if r.features.JoinsOnStart {
			return nil
		}
		if changes = []change{{membership.Add, id}, {membership.Add, id}}; r.features.Learners {
			changes = append(changes, change{membership.AddLearner, id})
		}
		return changes
	}
	if slices.Contains(r.config.Learners, id) && r.features.Learners {
		changes = append(changes, change{membership.Promote, id})
	}
	// A node that stops when it is removed must not be the leader, which would exit before the others learn of the
	// change, and must not have a pending addition, which would bring it back as a dead member.
	if !r.stopsWhenRemoved() || offline || id != leader && !r.additionPending(id) {
		changes = append(changes, change{membership.Remove, id})
	}
	return changes
}

func (r *reconfiguration) additionPending(id string) bool {
	return r.mayStillChange() && slices.ContainsFunc(r.history.Requests, func(q membership.Request) bool {
		return q.Member == id && q.Op.Changes() && q.Op != membership.Remove && q.Op != membership.Join &&
			q.Result == membership.Unknown && r.now() < q.Return+2*PendingTime
	})
}
