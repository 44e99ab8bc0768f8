package reconfig

import (
	"context"
	"time"

	"coup/history/membership"
	"coup/nemesis"
	"coup/nemesis/liveness"
	"coup/nemesis/primitive"
)

const (
	// One episode in interruptsEvery is an interrupted transfer.
	interruptsEvery = 8
	// backoffTime is how long the target of that transfer has been dead. Leaders then seldom try to reach it.
	backoffTime = 5500 * time.Millisecond
)

// interruptTransfer takes the place of play. It deposes the leader while that keeps trying to transfer its leadership
// to a dead node, and then gives the leadership back to it without a restart.
func (e *episode) interruptTransfer(ctx context.Context) error {
	leader, err := e.leader(ctx)
	if err != nil {
		return err
	}
	step, ok := e.roles.Handover(e.rng, leader, "")
	if !ok || !e.roles.Tolerates(step.Node) {
		return nil
	}
	failure := membership.Failure{Kind: leaderKilled, Node: step.Node, Follower: true, Start: e.now()}
	if _, err := e.halt(ctx, primitive.Killing, []string{step.Node}); err != nil {
		return err
	}
	failure.End = e.now()
	e.recordFailure(failure)
	nemesis.Pause(ctx, backoffTime)
	_ = e.send(ctx, 1, leader, requestFor(step)...) // the history has the outcome
	e.racing.Go(func() { _ = e.send(ctx, 1, leader, requestFor(step)...) })
	failure = membership.Failure{Kind: LeaderPartitioned, Node: leader, Start: e.now()}
	if err := e.cutOff(ctx, []string{leader}); err != nil {
		return err
	}
	failure.End = e.now()
	e.recordFailure(failure)
	nemesis.Pause(ctx, time.Second+e.failover)
	e.deposed = leader
	return nil
}

// reinstate makes the deposed leader lead again, and requires a write.
func (e *episode) reinstate(ctx context.Context, test liveness.Test) error {
	leader, _ := nemesis.CurrentLeader(ctx, e.scene.View)
	if leader == "" || leader == e.deposed {
		return nil
	}
	_ = e.send(ctx, 1, leader, change{membership.Transfer, e.deposed}) // the history has the outcome
	e.scene.AwaitLeaderOtherThan(ctx, time.Second+e.failover, leader)
	test.Situation = e.deposed + " had been deposed during a transfer, and was asked to lead again"
	return test.Require(ctx, liveness.Write, liveness.Written(e.scene, test.Connected))
}
