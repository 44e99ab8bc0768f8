package nemesis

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
	"coup/cluster/crashpoint"
)

// This file has the actions of a round on processes and their file operations.

const (
	// armedTime is how long a node stays armed after an event, once it responds. armedTail replaces it once the node has
	// caught up, and allows for its cleanup in the background.
	armedTime, armedTail = 1500 * time.Millisecond, 300 * time.Millisecond
	// hitPoll bounds how long before a hit its action is recorded to begin.
	hitPoll = 50 * time.Millisecond
	// silenceAllowed is how long a node may take to respond once it runs again, in addition to its start time.
	silenceAllowed = time.Second
)

// A roundProcess is the process of a node. Only the actor that has entered its gate may kill, pause or arm it.
type roundProcess struct {
	gate
	waiting atomic.Int32   // the actors at the gate, for which one that has no event of its own makes way
	down    *dead          // of the latest kill; nil before the first
	kills   []*RoundAction // since it was last seen to run
	pending []Installed    // what an actor has failed to undo
	resumed atomic.Int64   // when the round last restarted it, or ended its pause or stall
}

// claim enters the gate.
func (p *roundProcess) claim() (leave func()) {
	p.waiting.Add(1)
	defer p.waiting.Add(-1)
	return p.enter()
}

// claimWithin is like claim, but returns nil after a time.
func (p *roundProcess) claimWithin(limit time.Duration) (leave func()) {
	p.waiting.Add(1)
	defer p.waiting.Add(-1)
	select {
	case p.gate <- struct{}{}:
		return func() { <-p.gate }
	case <-time.After(limit):
		return nil
	}
}

// isRunning reports whether a node runs. One that has exited by itself is left to the run, which judges that exit.
func (r *round) isRunning(ctx context.Context, node string) bool {
	state, err := r.By.Process(ctx, node)
	return err == nil && state.State == "running"
}

// mayHang reports whether a node seems to have stopped responding. A restart would cure it before the health probe
// could ask it.
func (r *round) mayHang(node string) bool {
	status := r.watcher.Watch().node(node)
	due := time.Duration(r.processes[node].resumed.Load()) + silenceAllowed + cluster.TraitsOf(r.scene.Cluster).Start
	return !status.Responded && status.Asked > due && !r.isCutOff(node)
}

// killNode kills the target of an action.
func (r *round) killNode(ctx context.Context, a *RoundAction) error {
	p := r.processes[a.Install.Targets[0]]
	down, states, err := KillNodes(ctx, r.scene.Cluster, a.Install.Targets)
	p.down, p.kills = down, append(p.kills, a)
	r.prove(a, Outcome{Processes: states}, err)
	return err
}

// restartNode restarts a killed node, and reports whether it was seen to run. It does not wait for that, because an
// armed node may be dead again at once. Its kills then last until a later restart.
func (r *round) restartNode(ctx context.Context, node string) bool {
	p := r.processes[node]
	for _, a := range p.kills {
		a.Heal.Start = cmp.Or(a.Heal.Start, r.now())
	}
	if r.By.Revive(ctx, node) != nil {
		return false
	}
	p.resumed.Store(int64(r.now()))
	state, err := r.By.Process(ctx, node)
	if err != nil || state.State != "running" || state.PID == p.down.before[node].PID {
		return false
	}
	for _, a := range p.kills {
		r.undo(a, func() Outcome {
			return Outcome{Result: ResultHealed, Processes: map[string]cluster.ProcessState{node: state}}
		})
	}
	p.kills = nil
	return true
}

// An exitTracker is a View that knows the leaders that have exited as planned, and that wait for the active fault.
type exitTracker interface {
	ExitedLeaders() []string
	LeaderRestarted(node string)
}

// RestartExitedLeaders restarts the leaders that have exited as planned, except those in spared. The run leaves them
// down while a fault is busy or has claimed their processes, so a fault that needs a quorum must call it.
func (s *Scene) RestartExitedLeaders(ctx context.Context, spared ...string) error {
	view, tracks := s.View.(exitTracker)
	if !tracks {
		return nil
	}
	for _, node := range Without(view.ExitedLeaders(), spared...) {
		if !slices.Contains(IDs(s.Cluster), node) {
			continue
		}
		if err := (Executor{s.Cluster}).Revive(ctx, node); err != nil {
			return err
		}
	}
	return nil
}

// restartExited restarts the leaders that have exited as planned, unless an actor is using their processes. The run
// cannot tell that, so it leaves them to the round.
func (r *round) restartExited(ctx context.Context) {
	view, tracks := r.scene.View.(exitTracker)
	if !tracks {
		return
	}
	for _, node := range view.ExitedLeaders() {
		p := r.processes[node]
		if p == nil {
			continue
		}
		select {
		case p.gate <- struct{}{}:
			if len(p.kills)+len(p.pending) == 0 && r.By.Revive(ctx, node) == nil {
				view.LeaderRestarted(node)
			}
			<-p.gate
		default:
		}
	}
}

// undoOrDefer undoes an action on a node. If that fails, it ends the round, whose healing tries again.
func (r *round) undoOrDefer(ctx context.Context, a *RoundAction, fault Installed) {
	p := r.processes[a.Install.Targets[0]]
	o := r.undo(a, func() Outcome { return fault.Heal(ctx) })
	p.resumed.Store(int64(r.now()))
	if o.Result != ResultHealed {
		p.pending = append(p.pending, fault)
		r.fail(errors.New(o.Reason))
	}
}

func (r *round) healProcesses(ctx context.Context, healed *Outcome) (failed error) {
	healed.Processes = map[string]cluster.ProcessState{}
	for _, node := range r.nodes {
		p := r.processes[node]
		o := Compose(r.scene.Cluster, p.pending...).Heal(ctx)
		if o.Result == ResultHealed && p.down != nil {
			o = p.down.Heal(ctx)
		}
		if maps.Copy(healed.Processes, o.Processes); o.Result != ResultHealed {
			failed = cmp.Or(failed, errors.New(o.Reason))
		}
	}
	return failed
}

// crashAfter causes an event at the node of a step, with the step's crashes armed. The caller has entered its gate.
func (t *turn) crashAfter(ctx context.Context, situation crashpoint.Situation, event func()) {
	for _, c := range t.chain {
		if t.overBy(armedTime) {
			break
		}
		a := t.awaitHit(ctx, situation, c, event)
		if a == nil || a.Install.CrashPoint.Hit.Mode == crashpoint.Stall {
			return
		}
		situation, event = crashpoint.Recovering, func() { t.restartNode(ctx, t.node) }
	}
	event()
}

func (t *turn) planOf(situation crashpoint.Situation, c Crash) (plan crashpoint.Plan) {
	coverage, modes := t.options.coverage, []crashpoint.Mode{c.Mode}
	if c.Mode.Kills() {
		modes = crashpoint.PowerModes()
	}
	if c.Point != "" {
		plan = crashpoint.Plan{Points: map[string]crashpoint.Mode{c.Point: c.Mode}, Skip: c.Skip}
	} else if plan = coverage.NextCall(c.Skip, c.Mode); c.Rare {
		plan.Points = coverage.RareIn(situation, modes, t.own.Rand).Points
	}
	plan.Seed = t.step.Seed
	return plan
}

// arm replaces the plan of the node, and returns what it reports about the previous one.
func (t *turn) arm(ctx context.Context, plan crashpoint.Plan) crashpoint.Report {
	report, err := t.request(ctx, crashpoint.Request{Arm: &plan})
	if p := t.processes[t.node]; err != nil {
		p.pending = append(p.pending, t.disarming())
		t.fail(fmt.Errorf("arm %s: %w", t.node, err))
	}
	return report
}

func (t *turn) request(ctx context.Context, r crashpoint.Request) (crashpoint.Report, error) {
	return t.scene.Cluster.(crashpoint.Cluster).CrashPoints(ctx, t.node, r)
}

// disarming returns a fault whose healing disarms the node, and releases a stalled call.
func (t *turn) disarming() Installed {
	return Cleanup{t.By, func(ctx context.Context, _ *Outcome) error {
		_, err := t.request(ctx, crashpoint.Request{Arm: &crashpoint.Plan{}, Release: true})
		return err
	}}
}

// A LogSearcher is a View that can search the nodes' logs at once, so that a later action does not excuse their lines.
type LogSearcher interface {
	SearchLogs()
}

// awaitHit arms the node, causes an event, and acts on a hit. It returns that action, or nil if there was no hit.
func (t *turn) awaitHit(ctx context.Context, situation crashpoint.Situation, c Crash, event func()) *RoundAction {
	coverage, since := t.options.coverage, t.now()
	coverage.CollectIn(crashpoint.Serving, t.arm(ctx, t.planOf(situation, c)))
	caused := make(chan struct{})
	go func() { // a start may block at the armed call
		defer close(caused)
		if event(); situation != crashpoint.Serving {
			t.announceReturn()
		}
	}()
	for open := t.window(situation); open(); {
		asked := t.now()
		if report, err := t.request(ctx, crashpoint.Request{Wait: hitPoll}); err != nil || report.Hit != nil {
			break
		}
		since = asked
	}
	var intactUntil time.Duration
	if c.Mode == crashpoint.Fail { // disarming fails the call
		if logs, can := t.scene.View.(LogSearcher); can {
			logs.SearchLogs()
		}
		intactUntil = t.now()
		if exits, explains := t.scene.Cluster.(cluster.ExitExplainer); explains {
			exits.ExpectExit(t.node, cluster.AnyExit)
			defer exits.ExpectExit(t.node, "")
		}
	}
	report := t.arm(ctx, crashpoint.Plan{})
	coverage.CollectIn(situation, report)
	hit := report.Hit
	if hit == nil {
		<-caused
		return nil
	}
	t.step.Crashes = append(t.step.Crashes, Crash{Point: hit.Point, Mode: hit.Mode, Skip: hit.Earlier})
	a := t.begin(t.step.Actor, CrashPointSearch, t.node)
	a.Install.Start, a.Install.IntactUntil = since, intactUntil
	a.Install.CrashPoint = &CrashPoint{Node: t.node, Trigger: triggerFor[situation], Situation: situation, Hit: hit}
	reaction := DrawTime(t.stream("reaction"), 100*time.Millisecond, 1200*time.Millisecond)
	switch hit.Mode {
	case crashpoint.Stall:
		a.Install.Fault, a.Heal.Fault = "stall-point", "stall-point"
		t.prove(a, Outcome{}, nil)
		t.await(reaction, nil)
		t.undoOrDefer(ctx, a, t.disarming())
		<-caused
		return a
	case crashpoint.Fail:
		t.await(reaction, func(Watch) bool { return !t.isRunning(ctx, t.node) })
	}
	<-caused
	t.fail(t.killNode(ctx, a))
	return a
}

// triggerFor has the trigger with which a single fault comes closest to a situation.
var triggerFor = map[crashpoint.Situation]crashpoint.Trigger{
	crashpoint.Serving: crashpoint.Load, crashpoint.Maintaining: crashpoint.Load, crashpoint.Reconnected: crashpoint.Lag,
	crashpoint.Restarted: crashpoint.Restart, crashpoint.Recovering: crashpoint.Restart,
	crashpoint.Deposed: crashpoint.Election, crashpoint.Electing: crashpoint.Election,
}

// window returns a function that reports whether the node is still in a situation that begins now.
func (t *turn) window(situation crashpoint.Situation) (open func() bool) {
	began := t.watchNow()
	catchesUp := triggerFor[situation] != crashpoint.Load && situation != crashpoint.Electing
	end := began.Now + 3*armedTime
	return func() bool {
		if situation == crashpoint.Serving && t.processes[t.node].waiting.Load() > 0 {
			return false
		}
		w := t.watchNow()
		if n := w.node(t.node); catchesUp && w.caughtUp(t.node, began) {
			end = min(end, w.Now+armedTail)
		} else if n.Responded && n.Asked > began.Now && t.options.script.Length > 0 { // a replay waits longer
			end = min(end, w.Now+armedTime)
		}
		return w.Now < end && t.healing.Err() == nil && (catchesUp || !t.over())
	}
}
