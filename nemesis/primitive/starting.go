package primitive

import (
	"context"
	"fmt"
	"time"

	"coup/cluster"
	"coup/nemesis"
)

// KillStarting kills one node, and kills it again shortly after each restart.
var KillStarting = nemesis.Fault{
	Name: "kill-starting", Summary: "kill one node, and kill it again within 300 ms of each restart, repeatedly",
	Class: nemesis.ClassProcess, Groups: []string{"process", "kill"}, KeepsQuorum: true, Minimum: 1, RealNodes: true,
	Uses: []nemesis.Ability{nemesis.ToOrder, nemesis.ToKill, toRestartAtOnce},
	Proof: "the process has a new PID after each restart and is dead after each kill; after healing, it runs with a new " +
		"PID and has caught up",
	Do: func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		node := s.Leader
		if s.Rand.IntN(2) == 0 && len(s.Others()) > 0 {
			node = nemesis.AFollower(s)[0]
		}
		if err := nemesis.Claim(s.View, nemesis.Resource{Kind: nemesis.TheProcess, Node: node}); err != nil {
			return nil, nemesis.Skipped(err)
		}
		var rests, lives [64]time.Duration // the downtime before, and the uptime after, each restart
		for i := range rests {
			rests[i] = nemesis.DrawTime(s.Rand, 50*time.Millisecond, 300*time.Millisecond)
			lives[i] = nemesis.DrawTime(s.Rand, 0, 300*time.Millisecond)
		}
		m, processes := nemesis.Executor{Cluster: s.Cluster}, s.Cluster.(cluster.Killer)
		down, after, err := KillNodes(ctx, s.Cluster, []string{node})
		pid, crashes := 0, 0 // pid identifies the latest process
		f := nemesis.Compose(s.Cluster)
		f.Rests = func(turn int) time.Duration { return rests[turn%len(rests)] }
		f.Step = func(ctx context.Context) error { // each step starts the node, verifies its new PID, and kills it
			if err := processes.Restart(ctx, node); err != nil {
				return err
			}
			state, err := processes.Process(ctx, node)
			if err != nil {
				return err
			}
			if state.State != "running" || state.PID == pid {
				return fmt.Errorf("%s was restarted, but is %s with pid %d (before: %d)", node, state.State, state.PID, pid)
			}
			pid = state.PID
			nemesis.Pause(ctx, lives[f.Turn%len(lives)])
			if err := ensureDead(ctx, processes, node); err != nil {
				return err
			}
			if _, err := m.InState(ctx, down.targets, "dead"); err != nil {
				return err
			}
			crashes++
			return nil
		}
		if err == nil {
			crashes++
			err = f.Step(ctx)
		}
		f.Failure = err
		return f.Then(func(ctx context.Context, healed *nemesis.Outcome) error {
			*healed = down.Heal(ctx)
			if healed.Crashes = crashes; healed.Result != nemesis.ResultHealed {
				return nil
			}
			err := s.AwaitCaughtUp(ctx, node)
			if now := healed.Processes[node]; err == nil && f.Failure == nil && now.PID == pid {
				err = fmt.Errorf("%s still has pid %d: it was never killed", node, now.PID)
			}
			return err
		}), nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: down.targets, Processes: after}.Unless(err)
	},
}
