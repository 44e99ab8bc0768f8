package reconfig

import (
	"context"
	"fmt"
	"math"
	"slices"

	"coup/cluster"
	"coup/nemesis"
)

// TestQuorum verifies the changes by their effect on the quorum, and adds the result to the outcome of their injection.
// A [Confirmer] has its own proof.
func (h *Held) TestQuorum(ctx context.Context, o nemesis.Outcome) nemesis.Outcome {
	if _, confirms := h.r.software.(Confirmer); confirms || o.Result != nemesis.ResultInstalled {
		return o
	}
	test, err := h.proveEffect(ctx)
	return WithQuorum(o, test, err)
}

// proveEffect verifies the change by its effect on the quorum. That takes an odd number of voters, so it may make
// further changes for as long as the proof takes. If it fails to undo them, Heal does.
func (h *Held) proveEffect(ctx context.Context) (test QuorumTest, err error) {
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
func (h *Held) votersToTest(ctx context.Context) ([]string, error) {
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
func (h *Held) borrow(ctx context.Context, voters []string) error {
	r := h.r
	if SameNodes(voters, r.config.Voters) {
		return nil
	}
	leaving := nemesis.Without(r.config.Voters, voters...)
	r.include(leaving...)
	r.spared = slices.Concat(h.removed, leaving)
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
