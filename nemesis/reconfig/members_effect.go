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

// proveEffect verifies an installed change by its effect on the quorum. That takes an odd number of voters, so it may
// make further changes for as long as the proof takes.
func (r *activeChange) proveEffect(ctx context.Context) (test QuorumTest, err error) {
	s := r.scene
	release, err := exclude(ctx, s)
	if err != nil {
		return test, err
	}
	defer release()
	if err := canIsolate(s); err != nil {
		return test, err
	}
	most := math.MaxInt
	if b, bounded := r.Cluster.(cluster.Bounded); bounded && len(r.before)+len(r.added) >= b.Most() {
		most = len(r.members)
	}
	if Features(s.Cluster).JoinsOnStart { // such a system may use a new member only once an old one is gone
		most = min(most, len(r.before))
	}
	var undos []func(context.Context) error
	for len(r.members)%2 == 0 || len(r.members) > most {
		further := r.removeFollower
		if len(r.members) < most && len(undos) == 0 {
			further = r.addSpare
		}
		undo, err := further(ctx)
		if errors.Is(err, errNotObservable) {
			break // ProveQuorum does what it can with the present voters
		} else if err != nil {
			return test, fmt.Errorf("make a further change to test the first: %w", err)
		}
		undos = append(undos, undo)
	}
	test, err = ProveQuorum(ctx, s, r.before, r.members, &r.partition)
	for _, undo := range undos {
		if err := undo(ctx); err != nil {
			return test, fmt.Errorf("undo the change that tested the first: %w", err)
		}
	}
	return test, err
}

// addSpare adds a new node as a voter. Heal removes it if undo does not.
func (r *activeChange) addSpare(ctx context.Context) (undo func(context.Context) error, err error) {
	spare, err := r.nodes.Add(ctx, "")
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context) error {
		if err := r.setMember(ctx, spare.ID, false); err != nil {
			return err
		}
		return r.dismiss(ctx, spare.ID)
	}, r.setMember(ctx, spare.ID, true)
}

// removeFollower removes one of the original members. Heal adds it again if undo does not.
func (r *activeChange) removeFollower(ctx context.Context) (undo func(context.Context) error, err error) {
	leader, _ := nemesis.CurrentLeader(ctx, r.scene.View)
	// The membership may have a leader of its own, which may be unable to remove itself.
	i := slices.IndexFunc(r.before, func(id string) bool {
		return id != leader && id != r.lister && slices.Contains(r.members, id)
	})
	if i < 0 {
		return nil, errNotObservable
	}
	id, stops := r.before[i], RejoinsEmpty(r.api)
	if err = r.setMember(ctx, id, false); err == nil && stops {
		err = r.dismiss(ctx, id)
	}
	return func(ctx context.Context) error {
		if stops {
			if _, err := r.nodes.Add(ctx, id); err != nil {
				return err
			}
		}
		return r.setMember(ctx, id, true)
	}, err
}
