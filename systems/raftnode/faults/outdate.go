package faults

import (
	"context"
	"errors"
	"fmt"
	"time"

	"coup/cluster"
	"coup/nemesis"
	"coup/raftnode/api"
	"coup/raftnode/raft"
)

// supersededSnapshot makes the leader take a newer snapshot while it is slowly sending the previous one to a follower.
var supersededSnapshot = nemesis.Fault{
	Name:    "superseded-snapshot",
	Summary: "repeatedly take a newer snapshot while the leader is still sending the previous one to a follower",
	Details: "The follower is partitioned until it needs a snapshot. Its messages are then delayed, up to a random " +
		"limit between 50 and 300 ms, so that it receives the snapshot slowly. It must not mix the two snapshots (Raft " +
		"paper, section 7). A small state is sent in a single chunk; use `--node-flag=--snapshot-chunk-bytes=64` to split " +
		"it into many.",
	Class: nemesis.ClassMessages, Evidence: []nemesis.Evidence{nemesis.OfLinks, nemesis.OfOrders},
	KeepsQuorum: true, Minimum: 3, Failpoints: true,
	Uses: []nemesis.Ability{nemesis.ToBreak, nemesis.ToCut},
	Proof: "the leader reports that it is sending the follower a snapshot both before and after it takes a newer one, " +
		"and the follower has not received the first; after healing, all links work and no message is held",
	Do: func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		c := s.Cluster
		away, err := claimFollower(ctx, c, s.View, s.Rand)
		if err != nil {
			return nil, nemesis.Skipped(err)
		}
		links := nemesis.Between([]string{away}, nemesis.Without(nemesis.IDs(c), away))
		partition, outcome := nemesis.CutLinks(ctx, c, []string{away}, links)
		o := &outdatedSnapshot{Partition: partition, away: away}
		late := cluster.MessageFaults{Late: 1, Longest: nemesis.DrawTime(s.Rand, 50*time.Millisecond, 300*time.Millisecond),
			Seed: uint64(s.Rand.IntN(1 << 30))}
		// Delay the follower's requests for snapshot chunks.
		slow := &messageFault{Cluster: c, breaker: c.(cluster.Breaker), faults: late, only: away}
		// The checkers decide whether the follower catches up afterward.
		f := nemesis.Compose(c, o.Partition, slow)
		if outcome.Result != nemesis.ResultInstalled {
			return f, outcome
		}
		if err = o.Prove(ctx, slow.set); err == nil {
			err = o.ProveWithin(ctx, orderTime, o.turn)
		}
		outcome.Orders = o.done
		f.Rests, f.Lasting = nemesis.Regularly(time.Second), true
		f.Step = func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, 2*commandTimeout)
			defer cancel()
			_ = o.turn(ctx) // after a failure the next turn may succeed
			return nil
		}
		return f.Tells(func(healed *nemesis.Outcome) {
			healed.Orders, healed.Changes = o.done, len(o.done)
		}), outcome.Unless(err)
	},
}

// claimFollower picks an active follower and claims it, together with the links.
func claimFollower(ctx context.Context, c cluster.Cluster, view nemesis.View, rng nemesis.Rand) (string, error) {
	var t nodeReports
	if err := raftnodesOf(c).reached(ctx, leading, func(now nodeReports) error { t = now; return nil }); err != nil {
		return "", err
	}
	err := errors.New("no follower of the leader is available as a target")
	for _, id := range nemesis.Shuffled(nemesis.IDs(c), rng) {
		if _, replies := t.statusOf[id]; replies && id != t.node &&
			t.statusOf[t.node].Progress[raft.NodeID(id)].RecentActive {
			err = nemesis.Claim(view, nemesis.ClaimLinks, nemesis.Resource{Kind: nemesis.TheProcess, Node: id},
				nemesis.Resource{Kind: nemesis.TheMembership, Node: id})
			if err == nil {
				return id, nil
			}
		}
	}
	return "", err
}

// outdatedSnapshot is an active superseded-snapshot fault.
type outdatedSnapshot struct {
	*nemesis.Partition
	away string
	done []nemesis.Order
}

// turn partitions the follower, if necessary, and truncates the leader's log until the follower needs a snapshot. It
// then reconnects the follower, and makes the leader take a newer snapshot during the transfer.
func (o *outdatedSnapshot) turn(ctx context.Context) error {
	if len(o.Left) == 0 {
		if _, err := o.Become(ctx, o.Links); err != nil {
			return err
		}
	}
	return raftnodesOf(o.Cluster).reached(ctx, leading, func(t nodeReports) error {
		leader := t.node
		follower, known := t.statusOf[o.away]
		if !known || leader == o.away {
			return fmt.Errorf("%s does not respond, or is the leader", o.away)
		}
		if err := o.ProveWithin(ctx, commandTimeout, func(ctx context.Context) error {
			before, err := t.Status(ctx, leader)
			if err != nil || before.First > follower.LastIndex+1 {
				return err
			}
			if _, err = snapshotOf(ctx, t, before, leader); err == nil {
				_, err = t.Truncate(ctx, leader)
			}
			return errors.Join(fmt.Errorf("the log of %s begins at %d, and %s has entries up to %d", leader, before.First, o.away,
				follower.LastIndex), err)
		}); err != nil {
			return err
		}
		// The links are not probed, because the transfer would be over by then.
		if err := o.Restore(ctx, o.Left); err != nil {
			return err
		}
		return o.overtake(ctx, t, leader)
	})
}

// sent is the progress state that the leader reports for a follower that is receiving a snapshot.
const sent = "snapshot"

func (o *outdatedSnapshot) overtake(ctx context.Context, nodes operator, leader string) error {
	sending := func(s api.Status) error {
		if state := s.Progress[raft.NodeID(o.away)].State; state != sent {
			return fmt.Errorf("%s is not sending %s a snapshot: its state is %q", leader, o.away, state)
		}
		return nil
	}
	before, err := proveStatus(ctx, nodes, leader, sending)
	if err != nil {
		return err
	}
	order, err := snapshotOf(ctx, nodes, before, leader)
	if err != nil {
		return err
	}
	after, err := nodes.Status(ctx, leader)
	if err == nil {
		err = sending(after)
	}
	if err != nil {
		return err
	}
	follower, err := nodes.Status(ctx, o.away)
	if err == nil && follower.Snapshot >= before.Snapshot {
		err = fmt.Errorf("%s received the whole snapshot up to index %d before a newer one was taken", o.away, follower.Snapshot)
	}
	if err == nil {
		o.done = append(o.done, order)
	}
	return err
}
