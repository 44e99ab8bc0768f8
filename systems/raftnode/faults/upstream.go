package faults

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"coup/cluster"
	"coup/internal/catchup"
	"coup/nemesis"
	"coup/nemesis/primitive"
	"coup/raftnode/api"
	"coup/raftnode/raft/confchange"
)

// switchUpstream adds a read-only peer and repeatedly kills its upstream node or cuts the links
// between the two. The peer must switch to another upstream and keep replicating.
var switchUpstream = nemesis.Fault{
	Name:    "switch-upstream",
	Summary: "add a read-only peer, and repeatedly kill its upstream or partition the two; it must switch upstreams",
	Details: "The peer serves only stale reads, which no workload requests. It redirects clients to the leader.",
	Affects: nemesis.ReadOnlyTargets,
	Class:   nemesis.ClassMembership, Evidence: []nemesis.Evidence{nemesis.OfMembers, nemesis.OfOrders},
	Groups: []string{"membership"}, KeepsQuorum: true,
	Minimum: 3, RealNodes: true,
	Uses:  []nemesis.Ability{nemesis.RoomForOne, nemesis.ToGrow, nemesis.ToKill, nemesis.ToCut, nemesis.ToFeed},
	Takes: nemesis.ClaimEverything, // it may kill any node, or cut any of its links
	Proof: "each time, the peer reports a different upstream and catches up; after healing, the original membership is " +
		"restored",
	Do: func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		a, _, err := newVotersFault(ctx, s)
		if err != nil {
			return nil, nemesis.Skipped(err)
		}
		r := &upstreamFault{memberFault: a, scene: s, kills: s.Rand.IntN(2) == 0}
		f := nemesis.Compose(s.Cluster).Then(func(ctx context.Context, _ *nemesis.Outcome) error { return r.taken.End(ctx) })
		f.Parts = append(f.Parts, a)
		f.Tells(func(healed *nemesis.Outcome) {
			healed.Orders, healed.Changes = r.moves, len(r.moves)
		})
		f.Rests, f.Lasting, f.Step = nemesis.DrawRhythm(s.Rand).Ups, true, r.move
		outcome := nemesis.Outcome{Result: nemesis.ResultInstalled}
		if outcome.Members, err = r.join(ctx); err == nil {
			err = r.move(ctx)
		}
		outcome.Targets, outcome.Orders = a.added, r.moves
		r.moves = nil
		return f, unlessRefused(ctx, f, outcome, err)
	},
}

// upstreamFault is an active switch-upstream fault.
type upstreamFault struct {
	*memberFault
	scene *nemesis.Scene
	peer  string
	taken nemesis.Successive // the active fault on the previous upstream
	kills bool               // kill the next upstream instead of partitioning it; alternates
	moves []nemesis.Order    // the upstream switches after the first
}

// join starts a new node and makes it a read-only peer.
func (r *upstreamFault) join(ctx context.Context) (*cluster.Members, error) {
	n, err := r.Cluster.(cluster.ReadOnlyStarter).AddReadOnly(ctx)
	if err != nil {
		return nil, err
	}
	r.peer, r.added = n.ID, []string{n.ID}
	if err := r.ready(ctx, r.added); err != nil {
		return nil, err
	}
	changes := r.additions(r.added)
	changes[0].Op = confchange.AddReadOnly
	agreed, err := r.change(ctx, changes)
	return recordOf(agreed), err
}

// move takes away the peer's upstream. It verifies that the peer switches to another one and applies everything that
// was committed by then.
func (r *upstreamFault) move(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, orderTime)
	defer cancel()
	if err := r.taken.End(ctx); err != nil {
		return err
	}
	if err := r.scene.RestartExitedLeaders(ctx); err != nil {
		return err
	}
	nodes, err := connect(r.Cluster.Nodes())
	if err != nil {
		return err
	}
	defer nodes.Close()
	before, err := awaitStatus(ctx, nodes, r.peer, func(s api.Status) error {
		if s.Upstream == "" {
			return fmt.Errorf("%s reports no upstream", r.peer)
		}
		return nil
	})
	if err != nil {
		return err
	}
	was := string(before.Upstream)
	if err := r.disableUpstream(ctx, was); err != nil {
		return err
	}
	committed := highestCommit(r.statuses(ctx, nodes))
	after, err := awaitStatus(ctx, nodes, r.peer, func(s api.Status) error {
		if s.Upstream == "" || string(s.Upstream) == was || !catchup.Target(committed).Reached(s.Applied) {
			return fmt.Errorf("%s lost its upstream %s; now its upstream is %q, and it has applied %d of %d", r.peer, was,
				s.Upstream, s.Applied, committed)
		}
		return nil
	})
	if err != nil {
		return err
	}
	r.moves = append(r.moves, nemesis.Order{Node: r.peer, From: was, To: string(after.Upstream), What: "applied",
		Before: before.Applied, After: after.Applied})
	return nil
}

// disableUpstream alternates between killing the upstream and cutting its links to the peer. It kills none while a
// voter is down, because the peer cannot catch up without a quorum.
func (r *upstreamFault) disableUpstream(ctx context.Context, upstream string) error {
	isDown := func(id string) bool {
		process, err := r.Process(ctx, id)
		return err == nil && process.State == "dead"
	}
	kill := r.kills && !slices.ContainsFunc(r.before, isDown)
	r.kills = !kill
	var outcome nemesis.Outcome
	if kill {
		r.taken.Now, outcome = primitive.Killing.Hit(ctx, r.Cluster, []string{upstream})
	} else {
		links := nemesis.Between([]string{upstream}, []string{r.peer})
		r.taken.Now, outcome = nemesis.CutLinks(ctx, r.Cluster, []string{upstream}, links)
	}
	if outcome.Result != nemesis.ResultInstalled {
		return errors.New(outcome.Reason)
	}
	return nil
}
