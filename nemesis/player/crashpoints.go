package player

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/nemesis"
	"coup/nemesis/crashfault"
	"coup/nemesis/script"
)

// This file has the steps that stop a node at a file operation.

const (
	// armedTime is how long a node stays armed at least after its latest event, unless it catches up sooner. armedTail
	// then allows for its cleanup in the background. A named point gets namedTime, since it is known to occur.
	armedTime, armedTail, namedTime = 1500 * time.Millisecond, 300 * time.Millisecond, 4500 * time.Millisecond
	// hitPoll bounds how long before a hit its action is recorded to begin.
	hitPoll = 50 * time.Millisecond
)

// An arming is a step's crash point, with those that follow from it. A goroutine watches for their hits.
type arming struct {
	*player
	node  string
	steps []int // the indexes of those in the script
	rand  nemesis.Rand
	since time.Duration

	open   context.Context // is done once the node is to be disarmed
	close  context.CancelFunc
	hit    atomic.Bool // the first point was hit
	acting atomic.Bool // on a hit
	done   chan struct{}
}

func toSeeCalls(c cluster.Cluster) error {
	disks, seesDisks := c.(crashpoint.Cluster)
	if !seesDisks {
		return errors.New("to see the file operations of the nodes")
	}
	return disks.CrashPointsPossible(crashpoint.Rename)
}

// isWatching reports whether a point is armed, or was hit and is being acted on. a may be nil.
func (a *arming) isWatching() bool {
	if a == nil {
		return false
	}
	select {
	case <-a.done:
		return false
	default:
		return true
	}
}

// arm arms a node, which may be crashed, and returns at once.
func (p *player) arm(ctx context.Context, s selected) error {
	node := s.nodes[0]
	if p.disarm(node); !p.processes[node].crashed {
		if err := p.checkStrikable(ctx, s.nodes); err != nil {
			return err
		}
	}
	a := &arming{player: p, node: node, steps: []int{s.index}, since: p.now(), done: make(chan struct{}),
		rand: p.ownRand()}
	next := s.index + 1
	for ; next < len(p.script.Steps) && p.script.Steps[next].Form == script.CrashAgain; next++ {
		a.steps = append(a.steps, next)
	}
	situation := p.situationBefore(p.script.Steps[next:], node)
	a.open, a.close = context.WithCancel(p.healing)
	p.processes[node].armed = a
	ctx = context.WithoutCancel(ctx)
	p.coverage.CollectIn(crashpoint.Serving, a.replacePlan(ctx, a.plan(s.Step, situation)))
	p.work.Go(func() { a.watchAll(ctx, situation) })
	return nil
}

// crashSynced kills nodes once each has completed an fsync, or the wait for that has given up. They do nothing else in
// between, and stay down.
func (p *player) crashSynced(ctx context.Context, s selected) error {
	if err := p.checkStrikable(ctx, s.nodes); err != nil {
		return err
	}
	ctx = context.WithoutCancel(ctx) // an armed node blocks until it is killed
	var armed []*arming
	for _, node := range s.nodes {
		armed = append(armed, &arming{player: p, node: node})
	}
	replacePlans := func(plan crashpoint.Plan) {
		_ = p.By.Each(s.nodes, func(node string) error { // replacePlan reports a failure
			armed[slices.Index(s.nodes, node)].replacePlan(ctx, plan)
			return nil
		})
	}
	replacePlans(crashpoint.Plan{Pattern: "fsync *", PatternMode: crashpoint.After})
	p.noteOmission(s.Step, p.awaitEvent(s.Within, "a node had not called fsync", func(nemesis.Watch) bool {
		return !slices.ContainsFunc(armed, func(a *arming) bool {
			report, err := a.request(ctx, crashpoint.Request{Wait: hitPoll})
			return err != nil || report.Hit == nil
		})
	}))
	defer replacePlans(crashpoint.Plan{})
	killing, cancel := p.By.Healing(ctx)
	defer cancel()
	return p.killAll(killing, s.nodes)
}

// situationBefore returns the situation that a node is about to be in, given the remaining steps.
func (p *player) situationBefore(steps []script.Step, node string) crashpoint.Situation {
	process := p.processes[node]
	led := slices.ContainsFunc(p.network.cuts, func(c *playerCut) bool {
		return slices.Contains(c.owners, node) && slices.Contains(c.Install.Leaders, node)
	})
	var next script.Form
	if len(steps) > 0 {
		next = steps[0].Form
	}
	switch {
	case process.crashed && p.watcher.Watch().Writes == process.missed:
		return crashpoint.Restarted
	case led && !process.crashed:
		return crashpoint.Deposed
	case p.isAbsent(node):
		return crashpoint.Reconnected
	case next == script.Elect || next == script.Transfer:
		return crashpoint.Electing
	case next == script.Call, next == script.BeginCall, slices.Contains(script.Repetitions, next):
		return crashpoint.Maintaining
	}
	return crashpoint.Serving
}

func (p *player) awaitHit(_ context.Context, s selected) error {
	a := p.processes[s.nodes[0]].armed
	if a == nil {
		return errors.New("no crash point is armed there")
	}
	return p.awaitEvent(s.Within, "no armed call was reached", func(nemesis.Watch) bool { return a.hit.Load() })
}

// disarm ends the watch at a node. If a point was hit, the node has been restarted or released when it returns.
func (p *player) disarm(node string) {
	process := p.processes[node]
	a := process.armed
	if a == nil {
		return
	}
	a.close()
	<-a.done
	process.armed = nil
	if a.hit.Load() {
		p.disturb()
		process.crashed = len(process.kills) > 0
	}
}

// disarmAll disarms each node once it has had time to reach its point, and lets stalls take their time.
func (p *player) disarmAll() {
	for _, node := range p.nodes {
		if a := p.processes[node].armed; a.isWatching() && !p.isHalted(node) {
			p.await(StepTimeout/2, a.hasHadItsTime())
		}
		p.disarm(node)
	}
}

// hasHadItsTime returns a function that reports whether the node is unlikely to reach its point any more.
func (a *arming) hasHadItsTime() func(nemesis.Watch) bool {
	process := a.processes[a.node]
	named := slices.ContainsFunc(a.steps, func(i int) bool { return crashpoint.OpOf(a.script.Steps[i].Point) != "" })
	began := a.watch()
	var caughtUp time.Duration
	return func(w nemesis.Watch) bool {
		event := max(a.since, process.returned, time.Duration(process.resumed.Load()))
		if caughtUp < event && w.Node(a.node).Asked > event && w.CaughtUp(a.node, began) {
			caughtUp = w.Now
		}
		switch {
		case !a.isWatching():
			return true
		case a.acting.Load():
			return false
		case named:
			return w.Now > event+namedTime
		}
		return w.Now > event+armedTime || caughtUp > event && w.Now > caughtUp+armedTail
	}
}

func (a *arming) plan(s script.Step, situation crashpoint.Situation) (plan crashpoint.Plan) {
	modes := crashpoint.PowerModes()
	if s.Form == script.StallAt {
		modes = []crashpoint.Mode{crashpoint.Stall}
	} else if s.Mode != "" {
		modes = []crashpoint.Mode{s.Mode}
	}
	mode := modes[a.rand.IntN(len(modes))]
	switch {
	case s.Point == script.RareCall && s.Form == script.StallAt: // it should last, wherever the rare state begins
		return a.coverage.NextUncommonCall(s.Skip, mode)
	case s.Point == script.AnyCall, s.Point == script.RareCall && s.Skip > 0:
		plan = a.coverage.NextCall(s.Skip, mode)
	case strings.Contains(s.Point, "*"):
		plan = crashpoint.Plan{Pattern: s.Point, PatternMode: mode, Skip: s.Skip}
	case s.Point != script.RareCall:
		plan = crashpoint.Plan{Points: map[string]crashpoint.Mode{s.Point: mode}, Skip: s.Skip}
	}
	if s.Point == script.RareCall {
		plan.Points = a.coverage.RareIn(situation, modes, a.rand).Points
	}
	plan.Seed = uint64(a.rand.IntN(1 << 30))
	return plan
}

// replacePlan returns what the node reports about the previous plan.
func (a *arming) replacePlan(ctx context.Context, plan crashpoint.Plan) crashpoint.Report {
	report, err := a.request(ctx, crashpoint.Request{Arm: &plan})
	if err != nil {
		a.fail(fmt.Errorf("arm %s: %w", a.node, err))
		a.work.Go(func() {
			process := a.processes[a.node]
			defer process.enter()()
			process.pending = append(process.pending, a.disarming())
		})
	}
	return report
}

func (a *arming) request(ctx context.Context, r crashpoint.Request) (crashpoint.Report, error) {
	ctx, cancel := context.WithTimeout(ctx, StepTimeout)
	defer cancel()
	return a.scene.Cluster.(crashpoint.Cluster).CrashPoints(ctx, a.node, r)
}

// disarming returns a fault whose healing disarms the node, and releases a stalled call.
func (a *arming) disarming() nemesis.Installed {
	return nemesis.Cleanup{By: a.By, Undo: func(ctx context.Context, _ *nemesis.Outcome) error {
		_, err := a.request(ctx, crashpoint.Request{Arm: &crashpoint.Plan{}, Release: true})
		return err
	}}
}

// watchAll acts on the hit of each point, and arms the next one before it restarts the node.
func (a *arming) watchAll(ctx context.Context, situation crashpoint.Situation) {
	process := a.processes[a.node]
	restarted := make(chan struct{})
	close(restarted)
	defer func() {
		<-restarted
		close(a.done)
	}()
	for i, index := range a.steps {
		leave := a.strike(ctx, index, situation)
		if leave == nil {
			return
		}
		situation = crashpoint.Recovering
		goesOn := i+1 < len(a.steps) && a.open.Err() == nil
		if goesOn {
			a.replacePlan(ctx, a.plan(a.script.Steps[a.steps[i+1]], situation))
		}
		ended := make(chan struct{})
		restarted = ended
		go func() { // a start may block at the armed call
			defer close(ended)
			defer leave()
			ctx, cancel := context.WithTimeout(ctx, StepTimeout)
			defer cancel()
			a.restartNode(ctx, a.node)
		}()
		if !goesOn {
			return
		}
		process.resumed.Store(int64(a.now()))
		a.acting.Store(false)
	}
}

// A LogSearcher is a View that can search the nodes' logs at once, so that a later action does not excuse their lines.
type LogSearcher interface {
	SearchLogs()
}

// strike waits for the armed point, disarms the node, and acts on a hit. If that has killed the node, it has entered
// its gate, and returns the function that leaves it. Otherwise it returns nil.
func (a *arming) strike(ctx context.Context, index int, situation crashpoint.Situation) (leave func()) {
	step := a.script.Steps[index]
	since := a.pollForHit(ctx)
	ctx, cancel := context.WithTimeout(ctx, StepTimeout+step.Time)
	defer cancel()
	var intactUntil time.Duration
	if step.Mode == crashpoint.Fail { // disarming fails the call
		if logs, can := a.scene.View.(LogSearcher); can {
			logs.SearchLogs()
		}
		intactUntil = a.now()
		if exits, explains := a.scene.Cluster.(cluster.ExitExplainer); explains {
			exits.ExpectExit(a.node, cluster.AnyExit)
			defer exits.ExpectExit(a.node, "")
		}
	}
	report := a.replacePlan(ctx, crashpoint.Plan{})
	a.coverage.CollectIn(situation, report)
	hit := report.Hit
	if hit == nil {
		return nil
	}
	a.acting.Store(true)
	a.hit.Store(true)
	a.recordStep(index, repeating(step, hit))
	action := a.begin(crashfault.SearchName, a.node)
	action.Install.Start = since
	action.Install.IntactUntil = intactUntil
	action.Install.CrashPoint = &nemesis.CrashPoint{Node: a.node, Trigger: triggerFor[situation], Situation: situation,
		Hit: hit}
	if hit.Mode == crashpoint.Stall {
		a.stall(ctx, action, step.Time)
		return nil
	}
	if hit.Mode == crashpoint.Fail {
		reaction := nemesis.DrawTime(a.rand, 100*time.Millisecond, 1200*time.Millisecond)
		a.await(reaction, func(nemesis.Watch) bool { return !a.isRunning(ctx, a.node) })
	}
	leave = a.processes[a.node].enter()
	a.fail(a.killNode(ctx, action))
	return leave
}

// pollForHit waits until the node is hit or is to be disarmed. It returns a time by which there had been no hit.
func (a *arming) pollForHit(ctx context.Context) (since time.Duration) {
	for since = max(a.since, a.now()-hitPoll); a.open.Err() == nil; {
		asked := a.now()
		if report, err := a.request(ctx, crashpoint.Request{Wait: hitPoll}); err != nil || report.Hit != nil {
			break
		}
		since = asked
	}
	return since
}

// stall keeps the call of an action blocked for a time, or until the node is to be disarmed.
func (a *arming) stall(ctx context.Context, action *nemesis.ScriptAction, length time.Duration) {
	action.Install.Fault = "stall-point"
	action.Heal.Fault = "stall-point"
	a.prove(action, nemesis.Outcome{}, nil)
	nemesis.Pause(a.open, length)
	process := a.processes[a.node]
	o := a.undo(action, func() nemesis.Outcome { return a.disarming().Heal(ctx) }) // a start may be waiting for this call
	process.resumed.Store(int64(a.now()))
	if o.Result != nemesis.ResultHealed {
		a.fail(errors.New(o.Reason))
		defer process.enter()()
		process.pending = append(process.pending, a.disarming())
	}
}

// repeating returns the step that aims at a hit of s.
func repeating(s script.Step, hit *crashpoint.Hit) script.Step {
	s.Point = cmp.Or(hit.Point, s.Point)
	s.Skip = hit.Earlier
	if s.Form != script.StallAt {
		s.Mode = hit.Mode
	}
	return s
}

// triggerFor has the trigger with which a single fault comes closest to a situation.
var triggerFor = map[crashpoint.Situation]crashpoint.Trigger{
	crashpoint.Serving: crashpoint.Load, crashpoint.Maintaining: crashpoint.Load, crashpoint.Reconnected: crashpoint.Lag,
	crashpoint.Restarted: crashpoint.Restart, crashpoint.Recovering: crashpoint.Restart,
	crashpoint.Deposed: crashpoint.Election, crashpoint.Electing: crashpoint.Election,
}
