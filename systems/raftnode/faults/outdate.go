package faults

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/player"
	"coup/nemesis/script"
	"coup/raftnode/api"
	"coup/raftnode/raft"
)

// supersedingTurn makes the leader take a newer snapshot while it is slowly sending the previous one to a follower.
const supersedingTurn = `
isolate lagging
call compact-log on leader
heal lagging
begin compact-log on leader`

const chooseLagging = "choose follower as lagging"

var supersededSnapshot = player.Scripted{
	Inject:  chooseLagging + supersedingTurn,
	Held:    "wait 1s",
	Targets: "lagging",
	Vary:    supersedeForever,
}.On(nemesis.Fault{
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
})

// supersedeForever leaves it to the checkers whether the follower catches up afterward.
func supersedeForever(ctx context.Context, s *nemesis.Scene, sc *player.Scripted) error {
	c := s.Cluster
	away, err := claimFollower(ctx, c, s.View, s.Rand)
	if err != nil {
		return err
	}
	late := cluster.MessageFaults{Late: 1, Longest: nemesis.DrawTime(s.Rand, 50*time.Millisecond, 300*time.Millisecond),
		Seed: uint64(s.Rand.IntN(1 << 30))}
	o := &outdatedSnapshot{raftnodes: raftnodesOf(c), away: away,
		slow: &messageFault{Cluster: c, breaker: c.(cluster.Breaker), faults: late, only: away}}
	sc.Cast = map[string][]string{"lagging": {away}}
	sc.Held = ""
	turn := script.MustContinue(chooseLagging, "wait 1s"+supersedingTurn)
	sc.More = func(context.Context) ([]script.Step, error) { return slices.Clone(turn), nil }
	sc.Own = player.Own{
		Primitives: map[script.Form]player.Primitive{script.Call: giveUpUnless(o.truncate),
			script.BeginCall: giveUpUnless(o.supersede)},
		Retry:    orderTime,
		Evidence: func(installed *nemesis.Outcome) { installed.Orders = o.done },
		Active: nemesis.Compose(c, o.slow).Tells(func(healed *nemesis.Outcome) {
			healed.Orders = o.done
			healed.Changes = len(o.done)
		}),
	}
	return nil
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

// outdatedSnapshot holds the primitives of superseded-snapshot.
type outdatedSnapshot struct {
	raftnodes
	away   string
	slow   *messageFault // delays its requests for the chunks of a snapshot
	leader string        // that has truncated its log last
	done   []nemesis.Order
}

// giveUpUnless returns a primitive whose failure ends only the current turn, since the next may succeed.
func giveUpUnless(do func(context.Context) error) player.Primitive {
	return func(ctx context.Context, _ *player.Step) error {
		if err := do(ctx); err != nil {
			return fmt.Errorf("%w: %w", player.ErrGiveUp, err)
		}
		return nil
	}
}

// truncate shortens the leader's log until the follower needs a snapshot.
func (o *outdatedSnapshot) truncate(ctx context.Context) error {
	if err := o.Prove(ctx, o.slow.set); err != nil {
		return err
	}
	return o.reached(ctx, leading, func(t nodeReports) error {
		o.leader = t.node
		follower, known := t.statusOf[o.away]
		if !known || o.leader == o.away {
			return fmt.Errorf("%s does not respond, or is the leader", o.away)
		}
		return o.ProveWithin(ctx, commandTimeout, func(ctx context.Context) error {
			before, err := t.Status(ctx, o.leader)
			if err != nil || before.First > follower.LastIndex+1 {
				return err
			}
			if _, err = snapshotOf(ctx, t, before, o.leader); err == nil {
				_, err = t.Truncate(ctx, o.leader)
			}
			return errors.Join(fmt.Errorf("the log of %s begins at %d, and %s has entries up to %d", o.leader,
				before.First, o.away, follower.LastIndex), err)
		})
	})
}

// supersede makes the leader take a newer snapshot during the transfer.
func (o *outdatedSnapshot) supersede(ctx context.Context) error {
	return o.with(func(nodes operator) error { return o.overtake(ctx, nodes, o.leader) })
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
