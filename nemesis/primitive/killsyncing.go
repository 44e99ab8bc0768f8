package primitive

import (
	"context"
	"errors"
	"slices"
	"time"

	"coup/cluster"
	"coup/nemesis"
)

// KillAllSyncing finds writes that are acknowledged before they are durable on a majority.
//
// A plain kill-all finds such a write only if no node has synced it yet, or if none of those that have wins the next
// election. This fault arranges both: blocking the fsyncs keeps the write from becoming durable however long the kills
// take, and the former leader, which is the likeliest to have it, takes no part in the election.
var KillAllSyncing = nemesis.Fault{
	Name: "kill-all-syncing", Strategy: "power loss",
	Summary: "block fsyncs for up to 250 ms, sometimes sparing the leader, then kill all nodes; they restart later",
	Details: "A bare majority without the former leader restarts first, and gets time to elect a new leader. A system " +
		"that acknowledges a write before a majority has synced it then loses the write.",
	Class: nemesis.ClassProcess, OnRequest: true, Halts: true, Leaderless: true, Minimum: 1,
	Failpoints: true, Below: cluster.Disk, Uses: []nemesis.Ability{nemesis.ToBreak, nemesis.ToSlowSyncs,
		nemesis.ToKill}, Takes: nemesis.ClaimEverything,
	Proof: nemesis.KillProof,
	Do: func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		sometimes := func() bool { return s.Rand.IntN(2) == 0 }
		return killWhileSyncing(ctx, s, sometimes, 60*time.Millisecond, 250*time.Millisecond)
	},
}

// killWhileSyncing blocks fsyncs for a random time from least to most, and then kills all nodes.
func killWhileSyncing(ctx context.Context, s *nemesis.Scene, sparesLeader func() bool,
	least, most time.Duration) (nemesis.Installed, nemesis.Outcome) {
	m, nodes, breaker := nemesis.Executor{Cluster: s.Cluster}, nemesis.IDs(s.Cluster), s.Cluster.(cluster.Breaker)
	followers := nemesis.Shuffled(nemesis.Without(nodes, s.Leader), s.Rand)
	blocked := nodes
	if sparesLeader() && len(followers) > len(nodes)/2 {
		blocked = followers
	}
	unblocked := m.Each(blocked, func(id string) error {
		_, err := breaker.BreakDisk(ctx, id, cluster.DiskFaults{SyncTakes: time.Hour})
		if state, unknown := m.Process(ctx, id); err != nil && unknown == nil && state.State == "dead" {
			return nil // it has just exited by itself, and so syncs nothing
		}
		return err
	})
	nemesis.Pause(ctx, nemesis.DrawTime(s.Rand, least, most))
	// A kill also repairs the node's disk, so it must happen even if the run has just been interrupted.
	lasting, cancel := m.Healing(ctx)
	defer cancel()
	down, after, err := KillNodes(lasting, s.Cluster, nodes)
	restart := &majorityFirst{DeadNodes: down, view: s.View}
	if majority := len(nodes)/2 + 1; majority < len(nodes) {
		restart.first = followers[:majority]
	}
	return restart, nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: nodes,
		Processes: after}.Unless(errors.Join(unblocked, err))
}

// majorityFirst restarts some of the dead nodes before the others.
type majorityFirst struct {
	*DeadNodes
	view  nemesis.View
	first []string // nil once they have been restarted
}

// Heal implements Installed. Some systems wait for all nodes after a total outage, so the first nodes are not required
// to elect a leader.
func (f *majorityFirst) Heal(ctx context.Context) nemesis.Outcome {
	first := f.first
	f.first = nil
	if len(first) > 0 && f.Each(first, func(id string) error { return f.Revive(ctx, id) }) == nil {
		waiting, cancel := context.WithTimeout(ctx, nemesis.ElectionWait)
		defer cancel()
		_ = nemesis.Eventually(waiting, 2*nemesis.LeaderPollInterval, func() error {
			if !slices.ContainsFunc(f.view.Leaders(waiting), func(id string) bool { return slices.Contains(first, id) }) {
				return nemesis.ErrNoLeader
			}
			return nil
		})
	}
	return f.DeadNodes.Heal(ctx)
}
