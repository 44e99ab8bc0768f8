package catalogue

import (
	"context"
	"fmt"

	"coup/nemesis"
	"coup/nemesis/player"
	"coup/nemesis/primitive"
	"coup/nemesis/script"
)

// This file has the built-in scripts that restart nodes repeatedly.

var rollingRestart = player.Scripted{
	Inject: "choose all as nodes; terminate any as first",
	Held: `
wait 50ms to 400ms
start first
wait until first caught up
wait 300ms to 1500ms
terminate any except first`,
	Targets: "nodes",
	Vary:    restartInTurn,
}.On(primitive.Stopping(nemesis.Fault{
	Name:    primitive.RollingRestart,
	Summary: "stop and restart the nodes in turn with SIGTERM; each catches up before the next is stopped",
}))

// restartInTurn goes through the nodes for as long as each catches up.
func restartInTurn(ctx context.Context, s *nemesis.Scene, sc *player.Scripted) error {
	nodes := nemesis.Shuffled(nemesis.IDs(s.Cluster), s.Rand)
	rhythm, turn := nemesis.DrawRhythm(s.Rand), 0
	restart := func() script.Step {
		return script.Step{After: rhythm.Downs(turn), Form: script.Start, Nodes: script.Selector{nodes[turn%len(nodes)]}}
	}
	sc.Cast = map[string][]string{"nodes": nodes, "first": nodes[:1]}
	sc.Held = fmt.Sprintf("after %v: start first", rhythm.Downs(0))
	sc.More = func(ctx context.Context) ([]script.Step, error) {
		if err := s.AwaitCaughtUp(ctx, nodes[turn%len(nodes)]); err != nil {
			return nil, err
		}
		up := rhythm.Ups(turn)
		turn++
		return []script.Step{{After: up, Form: script.Terminate, Nodes: restart().Nodes}, restart()}, nil
	}
	return primitive.ClaimStop(ctx, s, nodes)
}

// killAtStart restarts the victim of kill-starting, and kills it again.
const killAtStart = `
start victim
wait 1ms to 300ms
crash victim`

var killStarting = player.Scripted{
	Inject:  "crash any as victim" + killAtStart,
	Held:    "wait 50ms to 300ms" + killAtStart,
	Targets: "victim",
	CatchUp: true,
	Vary:    chooseStarter,
	Repeats: true,
}.On(nemesis.Fault{
	Name: "kill-starting", Summary: "kill one node, and kill it again within 300 ms of each restart, repeatedly",
	Class: nemesis.ClassProcess, Groups: []string{"process", "kill"}, KeepsQuorum: true, Minimum: 1, RealNodes: true,
	Uses: []nemesis.Ability{nemesis.ToOrder, nemesis.ToKill, primitive.ToRestartAtOnce},
	Proof: "the process has a new PID after each restart and is dead after each kill; after healing, it runs with a new " +
		"PID and has caught up",
})

// chooseStarter picks the leader as often as a follower.
func chooseStarter(_ context.Context, s *nemesis.Scene, sc *player.Scripted) error {
	node := s.Leader
	if s.Rand.IntN(2) == 0 && len(s.Others()) > 0 {
		node = nemesis.AFollower(s)[0]
	}
	sc.Cast = map[string][]string{"victim": {node}}
	return nemesis.Claim(s.View, nemesis.Resource{Kind: nemesis.TheProcess, Node: node})
}
