package catalogue

import (
	"context"
	"fmt"

	"coup/nemesis"
	"coup/nemesis/player"
	"coup/nemesis/primitive"
	"coup/nemesis/script"
)

// This file has the built-in script that restarts the nodes gracefully.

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
