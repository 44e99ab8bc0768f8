package catalogue

import (
	"context"
	"errors"
	"fmt"
	"time"

	"coup/nemesis"
	"coup/nemesis/liveness"
	"coup/nemesis/player"
)

// This file has the built-in scripts that require progress of a majority before the other nodes return.

// The names of those faults.
const (
	IsolateMinority = "isolate-minority"
	FloodLeader     = "flood-leader" // makes a leader's log diverge past its successor's snapshot
)

// testingPartition fills in f as such a fault.
func testingPartition(f nemesis.Fault) nemesis.Fault {
	f.KeepsQuorum = true
	f.Takes = nemesis.ClaimEverything
	return awaitingElections(f)
}

// checkControl returns an error unless the undisturbed cluster makes the progress that a script will require.
func checkControl(ctx context.Context, s *nemesis.Scene) error {
	if !liveness.CanTest(s) {
		return errors.New("coup cannot watch the clients")
	}
	if err := liveness.ExpectProgress(ctx, s, nemesis.IDs(s.Cluster)); err != nil {
		return fmt.Errorf("the cluster has not recovered: %w", err)
	}
	return nil
}

// longestLag is shorter than the time after which systems that reconfigure themselves expel a member.
const longestLag = 800 * time.Millisecond

var isolateMinority = player.Scripted{
	Inject:  minorityScript(longestLag / 2),
	Targets: "down",
	Vary: func(ctx context.Context, s *nemesis.Scene, sc *player.Scripted) error {
		if sc.Inject = minorityScript(0); liveness.UsesConsensus(ctx, s) {
			sc.Inject = minorityScript(nemesis.DrawTime(s.Rand, longestLag/4, longestLag))
		}
		return checkControl(ctx, s)
	},
}.On(testingPartition(nemesis.Fault{
	Name: IsolateMinority, Strategy: "bare majority",
	Summary: "let a follower lag, then reconnect it and partition the largest minority that includes the leader",
	Details: "Before the partition ends, the majority must acknowledge a write, and all of its nodes must catch up.",
}))

// minorityScript returns the script in which a follower lags for a time, which may be 0.
func minorityScript(lag time.Duration) string {
	partition := "partition leader+minority as down"
	if lag > 0 {
		partition = fmt.Sprintf("isolate follower as lagging; wait %v; %s; heal lagging", lag, partition)
	}
	return fmt.Sprintf("%s; require catch-up; at %v; require write", partition, lag+liveness.SilenceTime)
}

var floodLeader = player.Scripted{
	Inject: `
isolate leader as old
flood old
wait until leader other than old within $election as new
stop clients # or the successor's log could outgrow the flooded one
fill new
wait 4s      # many systems take their snapshots on a timer
start clients
partition minority except old as down
heal old
require catch-up`,
	Targets: "down",
	Vary: func(ctx context.Context, s *nemesis.Scene, _ *player.Scripted) error {
		if _, err := liveness.WriterOf(s); err != nil {
			return err
		}
		if !liveness.UsesConsensus(ctx, s) {
			return errors.New("the nodes report no term, or depend on a coordinator")
		}
		return checkControl(ctx, s)
	},
}.On(testingPartition(nemesis.Fault{
	Name: FloodLeader, Strategy: "divergent log",
	Summary: "partition the leader and send it hundreds of writes, then reconnect it and partition a minority of the others",
	Details: "Its successor first gets enough writes for a snapshot. The majority, which then needs the former leader, must " +
		"acknowledge a write and catch up.",
}))
