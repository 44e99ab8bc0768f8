package reconfig

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"coup/history/membership"
	"coup/nemesis"
)

// proveEffect shows that membership changes affect the quorum, before the rounds rely on what the system lists. It
// replaces a voter with a spare node, or adds two, and lets the cluster serve with only a majority of the new voters.
// It comes first, because no request can still be pending then.
func (r *injection) proveEffect(ctx context.Context) (*nemesis.QuorumProof, error) {
	spares := nemesis.Without(r.movable, r.original...)
	// Removing the leader would cost an election, and some systems refuse it.
	removable := nemesis.Without(r.movable, append(spares, r.scene.Leader)...)
	borrowed := len(removable) == 0 && !r.stopsWhenRemoved()
	if borrowed {
		removable = nemesis.Without(r.original, r.scene.Leader)
	}
	voters := slices.Concat(r.original, spares)
	if len(removable) > 0 {
		voters = append(nemesis.Without(r.original, removable[0]), spares[0])
	}
	if err := r.scene.CanProveQuorum(r.original, voters); err != nil {
		return nil, err
	}
	if err := r.moveTo(ctx, voters); err != nil {
		return nil, err
	}
	proof, err := r.scene.ProveQuorum(ctx, r.original, voters, &r.failure)
	if borrowed { // the rounds rely on every node that is not movable being a voter
		if unrestored := r.moveTo(ctx, r.original); unrestored != nil {
			return nil, unrestored
		}
	}
	return proof, err
}

// moveTo changes one member at a time until the given nodes are the voters, and all of them run.
func (r *injection) moveTo(ctx context.Context, voters []string) error {
	ctx, cancel := context.WithTimeout(ctx, nemesis.StartTime+2*r.failover)
	defer cancel()
	err := nemesis.Eventually(ctx, nemesis.ProofPause, func() error {
		for {
			if err := r.recoverCluster(ctx); err != nil || r.violation != nil {
				return err
			}
			c := r.nextChangeToward(voters)
			switch starting := nemesis.Without(r.config.Voters, nemesis.IDs(r.Cluster)...); {
			case len(starting) > 0:
				return fmt.Errorf("%s has not started yet", starting[0])
			case c.op == "" && r.mayStillChange():
				return errors.New("a request with an unknown outcome may still take effect")
			case c.op == "":
				return nil
			}
			if err := r.sendToVoters(ctx, c); err != nil {
				return err
			}
			if err := r.settle(ctx); err != nil {
				return err
			}
			if r.nextChangeToward(voters) == c {
				return fmt.Errorf("%s %s was acknowledged, but is not listed yet", c.op, c.member)
			}
		}
	})
	if err != nil {
		return fmt.Errorf("the cluster could not be given the %s: %w", membership.Config{Voters: voters}, err)
	}
	return r.violation
}
