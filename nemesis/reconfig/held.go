package reconfig

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"coup/cluster"
	"coup/nemesis"
)

// A heldChange is an active fault that makes the driver apply a [Change], one member at a time, and holds it until it
// is healed. Unlike a single request, it may overlap other faults, and may remove all voters but one.
type heldChange struct {
	Change
	r     *reconfiguration
	added []string
}

// MemberList keeps two faults from changing the members at once, since the requests of each are checked by themselves.
var MemberList = nemesis.Resource{Kind: nemesis.TheMembership}

func changeMembers(ctx context.Context, s *nemesis.Scene, draw DrawChange) (nemesis.Installed, nemesis.Outcome) {
	if API(s.Cluster) == nil || len(nemesis.Serving(s.View, s.Cluster)) == 0 {
		return nil, nemesis.Skipped(errors.New("no majority is left to agree on a change"))
	}
	nemesis.Pause(ctx, StragglerWait(s))
	h := newHeldChange(s)
	h.Change = draw(Removable(s), s.Leader, s.Rand)
	if b, bounded := s.Cluster.(cluster.Bounded); bounded {
		h.Add = min(h.Add, b.Most()-len(h.r.original))
	}
	claims := claimsOf(h.Remove, h.r.stopsWhenRemoved())
	if h.Add > 0 {
		claims = append(claims, nemesis.Resource{Kind: nemesis.Newcomers})
	}
	if err := nemesis.Claim(s.View, claims...); err != nil {
		return nil, nemesis.Skipped(err)
	}
	if err := h.begin(ctx); err != nil {
		return nil, nemesis.Skipped(err)
	}
	err := h.install(ctx)
	outcome := nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: slices.Concat(h.added, h.Remove),
		Members: &cluster.Members{Voters: h.r.config.Voters}}
	if err != nil && h.isDecided() {
		if undone := h.Heal(ctx); undone.Result == nemesis.ResultHealed {
			return nil, h.withRequests(nemesis.Skipped(err))
		}
	}
	return h, outcome.Unless(err)
}

func newHeldChange(s *nemesis.Scene) *heldChange {
	return &heldChange{r: newReconfiguration(s).assumeOriginal(besideFaults)}
}

// isDecided reports whether no request can still take effect, and all have had the right one.
func (h *heldChange) isDecided() bool { return h.r.pendingUntil.IsZero() && h.r.violation == nil }

// begin returns an error unless all nodes are voters.
func (h *heldChange) begin(ctx context.Context) error {
	r := h.r
	r.leaderLists = !r.features.LinearizableList && r.onlyLeaderLists(ctx, r.scene)
	return r.ProveWithin(ctx, nemesis.ProofTime+listTimeout, func(ctx context.Context) error {
		listing, err := r.listAnyMajority(ctx)
		if err == nil && !listing.Listed.Equal(r.config) {
			err = fmt.Errorf("%s lists %s, but %w %v", listing.Node, listing.Listed, errOtherVoters, r.original)
		}
		return err
	})
}

// install adds the new nodes, and then removes the others.
func (h *heldChange) install(ctx context.Context) (err error) {
	r := h.r
	r.spared = h.Remove
	r.movable = slices.Clone(h.Remove)
	if h.added, err = r.prepareSpares(ctx, h.Add); err != nil {
		return err
	}
	return r.reach(ctx, nemesis.Without(slices.Concat(r.original, h.added), h.Remove...))
}

// proveEffect verifies the change by its effect on the quorum. That takes an odd number of voters, so it may make
// further changes for as long as the proof takes. If it fails to undo them, Heal does.
func (h *heldChange) proveEffect(ctx context.Context) (test QuorumTest, err error) {
	r := h.r
	release, err := exclude(ctx, r.scene)
	if err != nil {
		return test, err
	}
	defer release()
	if err := canIsolate(r.scene); err != nil {
		return test, err
	}
	held, movable := r.config.Voters, slices.Clone(r.movable)
	voters, err := h.votersToTest(ctx)
	if err == nil {
		err = h.borrow(ctx, voters)
	}
	if err != nil {
		return test, fmt.Errorf("make a further change to test the first: %w", err)
	}
	test, err = ProveQuorum(ctx, r.scene, r.original, r.config.Voters, &r.failure)
	if err := h.borrow(ctx, held); err != nil {
		return test, fmt.Errorf("undo the change that tested the first: %w", err)
	}
	r.movable = movable // other faults may hit the borrowed nodes again
	return test, err
}

// votersToTest returns an odd number of voters if it can: the present ones with a new spare node, or without followers
// if there is no room for one.
func (h *heldChange) votersToTest(ctx context.Context) ([]string, error) {
	r := h.r
	voters, most := r.config.Voters, math.MaxInt
	if b, bounded := r.Cluster.(cluster.Bounded); bounded && len(r.original)+len(h.added) >= b.Most() {
		most = len(voters)
	}
	if r.features.JoinsOnStart { // such a system may use a new member only once an old one is gone
		most = min(most, len(r.original))
	}
	fits := func() bool { return len(voters)%2 == 1 && len(voters) <= most }
	if fits() {
		return voters, nil
	}
	if len(voters) < most {
		spares, err := r.prepareSpares(ctx, 1)
		return slices.Concat(voters, spares), err
	}
	leader, _ := nemesis.CurrentLeader(ctx, r.scene.View)
	// The membership may have a leader of its own, which lists it and may be unable to remove itself.
	listing, _ := r.listAnyMajority(ctx)
	for _, id := range nemesis.Without(r.original, leader, listing.Node) {
		if !fits() {
			voters = nemesis.Without(voters, id)
		}
	}
	return voters, nil
}

// borrow makes the given nodes the voters, and wipes the spare nodes that this removes.
func (h *heldChange) borrow(ctx context.Context, voters []string) error {
	r := h.r
	if SameNodes(voters, r.config.Voters) {
		return nil
	}
	leaving := nemesis.Without(r.config.Voters, voters...)
	r.movable = append(nemesis.Without(r.movable, leaving...), leaving...)
	r.spared = slices.Concat(h.Remove, leaving)
	if err := r.reach(ctx, voters); err != nil {
		return err
	}
	for _, id := range nemesis.Without(leaving, r.original...) {
		if err := r.wipe(ctx, id); err != nil {
			return err
		}
	}
	return nil
}

// Violation returns the violation that the fault has found in its own requests so far, or nil.
func (h *heldChange) Violation() error { return h.r.Violation() }

// Heal implements Installed. It verifies that a majority lists the original members, that the removed nodes are running
// again, and that no additional node is running.
func (h *heldChange) Heal(ctx context.Context) nemesis.Outcome {
	r := h.r
	ctx, cancel := r.Healing(ctx)
	defer cancel()
	r.movable = append(nemesis.Without(r.movable, h.Remove...), h.Remove...)
	r.spared = nil
	outcome := nemesis.Outcome{Result: nemesis.ResultHealed, Targets: slices.Concat(h.added, h.Remove)}
	err := r.untilStalled(ctx, h.restoreStep)
	if err == nil {
		outcome.Members = &cluster.Members{Voters: r.config.Voters}
		outcome.Processes, err = r.InState(ctx, h.Remove, "running")
	}
	return h.withRequests(outcome.Unless(err))
}

// restoreStep first restarts the removed nodes that keep their data, because a system may add only a node that runs.
func (h *heldChange) restoreStep(ctx context.Context) error {
	r := h.r
	for _, id := range h.Remove {
		if _, present := r.runningNode(id); present && !(r.stopsWhenRemoved() && r.removeSent[id]) {
			if err := r.Revive(ctx, id); err != nil {
				return err
			}
		}
	}
	return r.restoreStep(ctx)
}

// withRequests adds the whole history to the last outcome of the fault. In that of an injection, a history would mean
// that the members keep changing, which excuses more.
func (h *heldChange) withRequests(o nemesis.Outcome) nemesis.Outcome {
	o.DroppedChanges = slices.Clone(h.r.dropped)
	history := h.r.outcome(o.Result).Membership
	if history.Stats().Listings > 0 || o.Result == nemesis.ResultNotHealed { // otherwise nothing could be checked
		o.Membership = history
	}
	return o
}
