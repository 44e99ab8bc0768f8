package player

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/primitive"
	"coup/nemesis/reconfig"
)

// This file has the steps on processes.

// silenceAllowed is how long a node may take to respond once it runs again, in addition to its start time.
const silenceAllowed = time.Second

// A playerProcess is the process of a node.
type playerProcess struct {
	// These belong to the steps.
	crashed  bool                  // by a step, and not started since
	missed   int                   // Watch.Writes at that crash
	paused   *nemesis.ScriptAction // nil unless it is
	armed    *arming               // its latest crash points; nil before the first
	returned time.Duration         // when a step last started, resumed or reconnected it

	// These belong to whoever has entered the gate: a step, or the watch for a crash point.
	gate
	down      *primitive.DeadNodes    // of the latest kill; nil before the first
	kills     []*nemesis.ScriptAction // since it was last seen to run
	unstarted error                   // of the latest attempt to start it
	pending   []nemesis.Installed     // what is still to be undone

	resumed atomic.Int64 // when it was last restarted, or its pause or stall ended
}

// toRestart requires that coup decides when a killed node starts. A supervisor may wait for readiness, which a
// partition prevents.
func toRestart(c cluster.Cluster) error {
	if _, supervised := c.(cluster.Supervised); supervised {
		return errors.New("nodes that coup restarts itself")
	}
	return nemesis.ToKill(c)
}

// isHalted reports whether a step has crashed or paused a node.
func (p *player) isHalted(node string) bool {
	return p.processes[node].crashed || p.processes[node].paused != nil
}

// isAbsent reports whether a node takes no part in the cluster now.
func (p *player) isAbsent(node string) bool {
	return p.isHalted(node) || p.isCutOff(node) || p.removal.has(node)
}

// hasRunSince reports whether a status that a node gave at some time may still be true.
func (p *player) hasRunSince(node string, asked time.Duration) bool {
	return !p.isHalted(node) && asked >= time.Duration(p.processes[node].resumed.Load())
}

// isRunning reports whether a node runs. One that has exited by itself is left to the run, which judges that exit.
func (p *player) isRunning(ctx context.Context, node string) bool {
	state, err := p.By.Process(ctx, node)
	return err == nil && state.State == "running"
}

// mayHang reports whether a node has stopped responding although nothing keeps it from doing so.
func (p *player) mayHang(node string) bool {
	status := p.watcher.Watch().Node(node)
	due := time.Duration(p.processes[node].resumed.Load()) + silenceAllowed + cluster.TraitsOf(p.scene.Cluster).Start
	return len(p.breakages) == 0 && !status.Responded && status.Asked > due &&
		slices.Contains(p.cleanSide(p.members.planned.MayServe), node)
}

// checkStrikable returns an error unless the nodes run and respond. The run must judge one that has exited or hangs,
// before a restart cures it.
func (p *player) checkStrikable(ctx context.Context, nodes []string) error {
	for _, node := range nodes {
		p.disarm(node)
		switch {
		case p.processes[node].crashed:
			return fmt.Errorf("%s has crashed", node)
		case p.processes[node].paused != nil:
			return fmt.Errorf("%s is paused", node)
		case slices.Contains(p.members.leaving, node):
			return fmt.Errorf("%s may exit, because it was removed", node)
		case p.removal.has(node) && reconfig.StopsWhenRemoved(p.scene.Cluster) && !p.removal.expelled[node].isNew:
			return fmt.Errorf("%s may exit, because it was expelled", node)
		case p.builtIn: // it strikes regardless, as a single fault does
		case !p.isRunning(ctx, node):
			return fmt.Errorf("%s has exited", node)
		case p.mayHang(node):
			return fmt.Errorf("%s has stopped responding", node)
		}
	}
	return nil
}

// atOnce calls do for several nodes at the same time, while nothing else uses their processes.
func (p *player) atOnce(nodes []string, do func(node string, process *playerProcess) error) error {
	if len(nodes) == 0 {
		return nil
	}
	p.disturb()
	defer p.disturb()
	return p.By.Each(nodes, func(node string) error {
		defer p.processes[node].enter()()
		return do(node, p.processes[node])
	})
}

// where returns the given nodes whose processes are in some state.
func (p *player) where(nodes []string, is func(*playerProcess) bool) []string {
	return slices.DeleteFunc(slices.Clone(nodes), func(node string) bool { return !is(p.processes[node]) })
}

func (p *player) crash(ctx context.Context, s selected) error {
	nodes := p.where(s.nodes, func(process *playerProcess) bool { return !process.crashed })
	if err := p.checkStrikable(ctx, nodes); err != nil {
		return err
	}
	return p.killAll(ctx, nodes)
}

func (p *player) killAll(ctx context.Context, nodes []string) error {
	err := p.atOnce(nodes, func(node string, process *playerProcess) error {
		process.crashed = true
		process.missed = p.watcher.Watch().Writes
		return p.killNode(ctx, p.begin("kill-node", node))
	})
	p.fail(err)
	return err
}

// crashTorn cuts the power of a node during one of its next fsyncs, and waits for that.
func (p *player) crashTorn(ctx context.Context, s selected) error {
	if err := p.checkStrikable(ctx, s.nodes); err != nil {
		return err
	}
	return p.atOnce(s.nodes, func(node string, process *playerProcess) error {
		a := p.begin("torn-write", node)
		disk := &primitive.BrokenDisk{Broken: primitive.BrokenNode(p.scene, node)}
		states, err := disk.Tear(ctx, p.scene.Rand, "")
		if err != nil { // it is still armed
			p.prove(a, nemesis.Outcome{}, err)
			p.undoOrDefer(ctx, a, disk)
			return err
		}
		process.crashed = true
		process.missed = p.watcher.Watch().Writes
		down := &primitive.DeadNodes{Executor: p.By, Before: map[string]cluster.ProcessState{node: disk.Was}}
		down.Include(s.nodes)
		return p.noteExit(a, down, states, nil)
	})
}

func (p *player) terminate(ctx context.Context, s selected) error {
	nodes := p.where(s.nodes, func(process *playerProcess) bool { return !process.crashed })
	if err := p.checkStrikable(ctx, nodes); err != nil {
		return err
	}
	for _, node := range nodes { // the signal would kill a process that has just started, and does not handle it yet
		if err := p.scene.AwaitResponse(ctx, node); err != nil {
			return fmt.Errorf("%s is not responding yet: %w", node, err)
		}
	}
	err := p.atOnce(nodes, func(node string, process *playerProcess) error {
		process.crashed = true
		process.missed = p.watcher.Watch().Writes
		a := p.begin(primitive.RollingRestart, node)
		a.Name = nemesis.Terminate
		down, states, err := primitive.StopNode(ctx, p.scene.Cluster, node)
		return p.noteExit(a, down, states, err)
	})
	p.fail(err)
	return err
}

func (p *player) restart(ctx context.Context, s selected) error {
	nodes := p.where(s.nodes, func(process *playerProcess) bool { return process.crashed })
	if err := p.startExpelled(ctx, nodes); err != nil {
		return err
	}
	defer p.noteReturn(nodes...)
	return p.atOnce(nodes, func(node string, process *playerProcess) error {
		started := p.restartNode(ctx, node)
		hasExited := p.removal.has(node) && process.unstarted == nil // as a removed node may
		// An armed node may be dead again at once, and then its watch restarts it.
		process.crashed = !started && !hasExited && !process.armed.isWatching()
		if process.crashed {
			return fmt.Errorf("%s did not start", node)
		}
		return nil
	})
}

func (p *player) pause(ctx context.Context, s selected) error {
	nodes := p.where(s.nodes, func(process *playerProcess) bool { return process.paused == nil })
	if err := p.checkStrikable(ctx, nodes); err != nil {
		return err
	}
	return p.atOnce(nodes, func(node string, process *playerProcess) error {
		a := p.begin("pause", node)
		paused, o := primitive.Freezing.Hit(ctx, p.scene.Cluster, []string{node})
		p.prove(a, o, nil)
		if paused != nil {
			process.paused = a
			process.pending = []nemesis.Installed{paused}
		}
		if o.Result != nemesis.ResultInstalled {
			return errors.New(o.Reason)
		}
		return nil
	})
}

func (p *player) unpause(ctx context.Context, s selected) error {
	nodes := p.where(s.nodes, func(process *playerProcess) bool { return process.paused != nil })
	defer p.noteReturn(nodes...)
	return p.atOnce(nodes, func(_ string, process *playerProcess) error {
		a, paused := process.paused, process.pending[0]
		process.paused = nil
		process.pending = process.pending[1:]
		p.undoOrDefer(ctx, a, paused)
		return nil
	})
}

// An Auditor is a View that can ask the clients to read from a node that has just returned.
type Auditor interface {
	Audit(node string)
}

// noteReturn makes clients read from nodes that a step has brought back, before a later step repairs them.
func (p *player) noteReturn(nodes ...string) {
	for _, node := range nodes {
		if process := p.processes[node]; process != nil { // a simulation adds nodes of its own
			process.returned = p.now()
		}
		if p.auditor != nil {
			p.auditor.Audit(node)
		}
	}
}

// killNode kills the target of an action.
func (p *player) killNode(ctx context.Context, a *nemesis.ScriptAction) error {
	down, states, err := primitive.KillNodes(ctx, p.scene.Cluster, a.Install.Targets)
	return p.noteExit(a, down, states, err)
}

// noteExit records the result of ending the process of an action's target, and returns its error.
func (p *player) noteExit(a *nemesis.ScriptAction, down *primitive.DeadNodes, states map[string]cluster.ProcessState,
	err error) error {
	process := p.processes[a.Install.Targets[0]]
	if err == nil || process.down == nil { // healing restarts the node in either case
		process.down = down
	}
	process.kills = append(process.kills, a)
	p.prove(a, nemesis.Outcome{Processes: states}, err)
	return err
}

// restartNode restarts a killed node, and reports whether it was seen to run. It does not wait for that, because an
// armed node may be dead again at once. Its kills then last until a later restart.
func (p *player) restartNode(ctx context.Context, node string) bool {
	process := p.processes[node]
	for _, a := range process.kills {
		a.Heal.Start = cmp.Or(a.Heal.Start, p.now())
	}
	if process.unstarted = p.By.Revive(ctx, node); process.unstarted != nil {
		return false
	}
	process.resumed.Store(int64(p.now()))
	state, err := p.By.Process(ctx, node)
	if err != nil || state.State != "running" || state.PID == process.down.Before[node].PID {
		return false
	}
	for _, a := range process.kills {
		p.undo(a, func() nemesis.Outcome {
			return nemesis.Outcome{Result: nemesis.ResultHealed, Processes: map[string]cluster.ProcessState{node: state}}
		})
	}
	process.kills = nil
	return true
}

// restartExited restarts the leaders that have exited as planned, unless the script is using their processes. The run
// cannot tell that, so it leaves them to the player.
func (p *player) restartExited(ctx context.Context) {
	view, tracks := p.scene.View.(nemesis.ExitTracker)
	if !tracks {
		return
	}
	for _, node := range view.ExitedLeaders() {
		p.mu.Lock() // a step may be adding a spare node
		process := p.processes[node]
		p.mu.Unlock()
		if process == nil {
			continue
		}
		select {
		case process.gate <- struct{}{}:
			if len(process.kills)+len(process.pending) == 0 && p.By.Revive(ctx, node) == nil {
				view.LeaderRestarted(node)
			}
			<-process.gate
		default:
		}
	}
}

// undoOrDefer undoes an action on a node. If that fails, it ends the script, whose healing tries again.
func (p *player) undoOrDefer(ctx context.Context, a *nemesis.ScriptAction, fault nemesis.Installed) {
	process := p.processes[a.Install.Targets[0]]
	o := p.undo(a, func() nemesis.Outcome { return fault.Heal(ctx) })
	process.resumed.Store(int64(p.now()))
	if o.Result != nemesis.ResultHealed {
		process.pending = append(process.pending, fault)
		p.fail(errors.New(o.Reason))
	}
}

func (p *player) healProcesses(ctx context.Context, healed *nemesis.Outcome) (failed error) {
	healed.Processes = map[string]cluster.ProcessState{}
	for _, node := range slices.Sorted(maps.Keys(p.processes)) {
		process := p.processes[node]
		o := nemesis.Compose(p.scene.Cluster, process.pending...).Heal(ctx)
		if o.Result == nemesis.ResultHealed && process.down != nil && !p.removal.has(node) {
			o = process.down.Heal(ctx)
		}
		maps.Copy(healed.Processes, o.Processes)
		if o.Result != nemesis.ResultHealed {
			failed = cmp.Or(failed, errors.New(o.Reason))
		}
	}
	return failed
}
