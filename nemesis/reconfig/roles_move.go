package reconfig

import (
	"context"
	"errors"
	"fmt"
	"time"

	"coup/cluster"
	"coup/history/membership"
	"coup/nemesis"
	"coup/nemesis/liveness"
	"coup/nemesis/primitive"
)

// moveMember makes a follower return at another address, and requires that it catches up. No other node fails
// meanwhile, because a majority that has not applied the new address cannot reach that follower.
func (r *reconfiguration) moveMember(ctx context.Context, rng nemesis.Rand) error {
	leader, _ := nemesis.CurrentLeader(ctx, r.scene.View)
	step, ok := r.model().Move(rng, leader)
	if !ok {
		return nil
	}
	begun := time.Now()
	failure := membership.Failure{Kind: leaderKilled, Node: step.Node, Follower: true, Start: r.now()}
	killed, outcome := primitive.Killing.Hit(ctx, r.Cluster, []string{step.Node})
	r.failure.Now = killed
	if outcome.Result != nemesis.ResultInstalled {
		return errors.New(outcome.Reason)
	}
	failure.End = r.now()
	r.recordFailure(failure)
	r.unannounced = step.Node
	if err := r.Cluster.(cluster.Mover).Move(ctx, step.Node); err != nil {
		return err
	}
	if err := r.recoverCluster(ctx); err != nil || r.violation != nil {
		return err
	}
	nemesis.Pause(ctx, time.Until(r.pendingUntil)) // a late request could add the member again after its removal
	test := liveness.Test{Scene: r.scene, Connected: r.members(), Situation: step.Node + " had returned at another address",
		Grace: time.Since(begun) + cluster.TraitsOf(r.Cluster).Start}
	return test.RequireProgress(ctx, r.replicas(r.model()))
}

// announceMove sends the new address of a member that has moved, until the cluster acknowledges it. Before that, a
// listing may name the member by an address that no node has.
func (r *reconfiguration) announceMove(ctx context.Context) error {
	if r.unannounced == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, listingWait+2*r.failover)
	defer cancel()
	move := change{membership.Move, r.unannounced}
	err := nemesis.Eventually(ctx, restorePause, func() error { return r.sendToVoters(ctx, move) })
	if err != nil {
		return fmt.Errorf("announce the new address of %s: %w", r.unannounced, err)
	}
	r.unannounced = ""
	return nil
}
