package faults

import (
	"context"
	"fmt"
	"slices"

	"coup/cluster"
	"coup/internal/catchup"
	"coup/nemesis"
	"coup/nemesis/player"
	"coup/nemesis/reconfig"
	"coup/nemesis/script"
	"coup/raftnode/api"
)

// The parts of the script of switch-upstream.
const (
	addPeer         = "start spare node as peer; add peer without vote\n"
	killUpstream    = "choose any as upstream; crash upstream; wait until peer caught up\n"
	cutUpstream     = "choose any as upstream; cut upstream from peer; wait until peer caught up\n"
	restoreUpstream = "wait 300ms to 1500ms; start upstream; heal"
)

var switchUpstream = player.Scripted{
	Inject:  addPeer + killUpstream,
	Held:    restoreUpstream,
	Targets: "peer",
	Vary:    switchForever,
}.On(nemesis.Fault{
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
})

// readOnlyPeer holds the primitives of switch-upstream.
type readOnlyPeer struct {
	raftnodes
	scene   *nemesis.Scene
	held    *reconfig.Held
	id      string
	members *cluster.Members // once it has been added
	kills   bool             // the next upstream is killed instead of partitioned
	before  api.Status       // the peer's, before it lost its upstream
	moves   []nemesis.Order  // the switches that have not been reported
}

func switchForever(ctx context.Context, s *nemesis.Scene, sc *player.Scripted) error {
	held, err := holdMembers(ctx, s)
	if err != nil {
		return err
	}
	p := &readOnlyPeer{raftnodes: raftnodesOf(s.Cluster), scene: s, held: held, kills: s.Rand.IntN(2) == 0}
	sc.Inject = addPeer + p.nextLoss(ctx)
	sc.More = p.nextTurn
	sc.Own = player.Own{
		Primitives: map[script.Form]player.Primitive{script.StartSpare: p.start, script.AddLearner: p.add,
			script.Choose: p.findUpstream, script.AwaitCatchUp: p.awaitSwitch},
		Evidence: func(o *nemesis.Outcome) {
			o.Members = p.members
			o.Orders = p.moves
			p.moves = nil
		},
		Active: nemesis.Compose(s.Cluster, held).Tells(func(healed *nemesis.Outcome) {
			healed.Orders = p.moves
			healed.Changes = len(p.moves)
		}),
	}
	return nil
}

// nextLoss alternates between the two ways to lose the upstream. It kills none while a voter is down, because the peer
// cannot catch up without a quorum.
func (p *readOnlyPeer) nextLoss(ctx context.Context) string {
	isDown := func(id string) bool {
		process, err := p.Process(ctx, id)
		return err == nil && process.State == "dead"
	}
	kill := p.kills && !slices.ContainsFunc(nemesis.IDs(p.Cluster), isDown)
	p.kills = !kill
	if kill {
		return killUpstream
	}
	return cutUpstream
}

func (p *readOnlyPeer) nextTurn(ctx context.Context) ([]script.Step, error) {
	if err := p.scene.RestartExitedLeaders(ctx); err != nil {
		return nil, err
	}
	return script.MustContinue(addPeer, p.nextLoss(ctx)+restoreUpstream), nil
}

func (p *readOnlyPeer) start(ctx context.Context, step *player.Step) (err error) {
	if p.id, err = p.held.StartReadOnly(ctx); p.id != "" {
		step.Nodes = []string{p.id}
	}
	return err
}

func (p *readOnlyPeer) add(ctx context.Context, step *player.Step) (err error) {
	p.members, err = p.held.MakeLearners(ctx, step.Nodes)
	return err
}

// awaitPeer waits until right accepts the peer's status, given the highest commit index at the start.
func (p *readOnlyPeer) awaitPeer(ctx context.Context, right func(api.Status, uint64) error) (last api.Status, _ error) {
	err := p.await(ctx, []string{p.id}, func(s api.Status, committed uint64) error {
		last = s
		return right(s, committed)
	})
	return last, err
}

func (p *readOnlyPeer) findUpstream(ctx context.Context, step *player.Step) (err error) {
	p.before, err = p.awaitPeer(ctx, func(s api.Status, _ uint64) error {
		if s.Upstream == "" {
			return fmt.Errorf("%s reports no upstream", p.id)
		}
		return nil
	})
	if err == nil {
		step.Nodes = []string{string(p.before.Upstream)}
	}
	return err
}

// awaitSwitch verifies that the peer finds another upstream, and applies everything that was committed by then.
func (p *readOnlyPeer) awaitSwitch(ctx context.Context, step *player.Step) error {
	if err := step.Proven(); err != nil {
		return err
	}
	lost := p.before.Upstream
	after, err := p.awaitPeer(ctx, func(s api.Status, committed uint64) error {
		if s.Upstream == "" || s.Upstream == lost || !catchup.Target(committed).Reached(s.Applied) {
			return fmt.Errorf("%s lost its upstream %s; now its upstream is %q, and it has applied %d of %d", p.id, lost,
				s.Upstream, s.Applied, committed)
		}
		return nil
	})
	if err != nil {
		return err
	}
	p.moves = append(p.moves, nemesis.Order{Node: p.id, From: string(lost), To: string(after.Upstream), What: "applied",
		Before: p.before.Applied, After: after.Applied})
	return nil
}
