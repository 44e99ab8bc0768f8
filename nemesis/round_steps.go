package nemesis

import (
	"cmp"
	"context"
	"time"

	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/internal/random"
)

// This file carries out the steps of the scripted actors.

const (
	// turnTime is the timeout of a step, which no wait of its own comes close to.
	turnTime = 2 * time.Minute
	// writePatience, plus a failover, is how long a step waits for the next write.
	writePatience = 800 * time.Millisecond
	// readTime is how long clients get to read from a node that has caught up.
	readTime = 400 * time.Millisecond
)

// A turn is a step in progress. It changes the step to what has happened, which is what a replay repeats.
type turn struct {
	*round
	step  *Step
	own   *Scene // with the step's random choices, and the current leader
	node  string
	chain []Crash // to arm

	announced bool // its event
}

// An Auditor is a View that can ask the clients to read from a node that has just returned.
type Auditor interface {
	Audit(node string)
}

// take takes a step, and reports whether it did anything. A replay omits what its cluster does not support.
func (r *round) take(ctx context.Context, s *Step) bool {
	ctx, cancel := context.WithTimeout(ctx, turnTime)
	defer cancel()
	on, own := r.scene.Cluster, *r.scene
	t := &turn{round: r, step: s, own: &own}
	defer t.announce("")
	own.Rand, own.Leader = t.stream("step"), cmp.Or(r.watcher.Watch().leader(0, ""), own.Leader)
	if t.node = own.Leader; s.Rank >= 0 {
		t.node = r.nodes[s.Rank%len(r.nodes)]
	}
	if Snapshotted.possible(on) == nil && Restarted.possible(on) == nil {
		t.chain = s.Crashes
	}
	kind, known := map[StepKind]struct {
		needs Ability
		take  func(context.Context) bool
	}{
		StepPartition: {Lagging.possible, t.partition}, StepKill: {Restarted.possible, t.kill},
		StepPause: {ToFreeze, t.pause}, StepCrash: {Restarted.possible, t.crash},
		StepDepose: {MidElection.possible, t.depose}, StepElect: {MidElection.possible, t.elect},
		StepRemove: {toRemoveMember, t.remove}, StepHold: {toIntercept, t.intercept},
		StepReset: {toIntercept, t.intercept}, StepMaintain: {toWait, t.maintain},
		StepLoad: {toWait, t.wait}, StepIdle: {toWait, t.idle},
	}[s.Kind]
	if s.Crashes = nil; !known || kind.needs(on) != nil || r.processes[t.node] == nil {
		return false
	}
	return kind.take(ctx)
}

func (t *turn) stream(purpose string) Rand { return random.Stream(t.step.Seed, purpose) }

// watchNow is like Watcher.Watch, but has the current time.
func (r *round) watchNow() Watch {
	w := r.watcher.Watch()
	w.Now = r.now()
	return w
}

// hold waits for as long as the step holds its change. It gives up on writes that other actors keep from succeeding.
func (t *turn) hold() {
	s, began := t.step, t.watchNow()
	progress, stalled := began, false
	t.await(s.Hold, func(w Watch) bool {
		if w.Writes > progress.Writes {
			progress = w
		}
		stalled = s.Writes > 0 && w.Now-progress.Now > writePatience+t.failover()
		return stalled || t.over() || s.Writes > 0 && w.Writes-began.Writes >= s.Writes
	})
	if w := t.watchNow(); stalled || t.over() {
		if s.Writes = min(s.Writes, w.Writes-began.Writes); s.Writes == 0 || stalled {
			s.Writes, s.Hold = 0, min(s.Hold, w.Now-began.Now)
		}
	}
}

// claim enters the gate of the node. ok is false if the node does not run or hangs, or if the round has ended.
func (t *turn) claim(ctx context.Context) (leave func(), ok bool) {
	leave = t.processes[t.node].claim()
	t.recordStart()
	return leave, !t.over() && t.isRunning(ctx, t.node) && !t.mayHang(t.node)
}

// recordStart records that the step begins only now, because other actors have delayed it.
func (t *turn) recordStart() {
	at := t.now() - t.began
	if t.step.After != 0 {
		t.step.Wait += at - t.step.At
	}
	t.step.At = at
}

// cause is like crashAfter for a step that has not claimed the node. It hardly delays the event for another actor,
// which is about to crash that node anyway.
func (t *turn) cause(ctx context.Context, situation crashpoint.Situation, event func()) {
	leave := t.processes[t.node].claimWithin(3 * hitPoll)
	if leave == nil {
		event()
		t.announceReturn()
		return
	}
	defer leave()
	if len(t.chain) > 0 && (!t.isRunning(ctx, t.node) || t.mayHang(t.node)) {
		t.chain = nil
	}
	t.crashAfter(ctx, situation, event)
	t.audit()
}

// audit makes clients read from the node, and waits for that if the step says so.
func (t *turn) audit() {
	t.announceReturn()
	began := t.watchNow()
	waits := t.step.Audit && t.await(rejoinWait, func(w Watch) bool { return t.over() || w.caughtUp(t.node, began) })
	if clients, can := t.scene.View.(Auditor); can {
		clients.Audit(t.node)
	}
	if waits {
		t.await(readTime, func(Watch) bool { return t.over() })
	}
}

// cutOff partitions some nodes from the others.
func (t *turn) cutOff(ctx context.Context, side ...string) *roundCut {
	others := Without(t.nodes, side...)
	_, links := extendToServices(t.scene.Cluster, side, Between(side, others))
	if t.step.OneWay {
		links = towards(side, others)
	}
	return t.cutLinks(ctx, t.step.Actor, side, links)
}

func (t *turn) partition(ctx context.Context) bool {
	t.step.Restart = t.step.Restart && !t.mayHang(t.node)
	cut := t.cutOff(ctx, t.node)
	t.hold()
	<-cut.proven
	if t.step.Restart {
		t.step.Restart = t.restartAlone(ctx)
	}
	t.cause(ctx, crashpoint.Reconnected, func() { t.restoreLinks(ctx, cut) })
	return true
}

// restartAlone makes a partitioned node recover without its peers, and reports whether it did.
func (t *turn) restartAlone(ctx context.Context) bool {
	leave := t.processes[t.node].claim()
	defer leave()
	if t.healing.Err() != nil || Restarted.possible(t.scene.Cluster) != nil || !t.isRunning(ctx, t.node) {
		return false
	}
	t.fail(t.killNode(ctx, t.begin(t.step.Actor, "kill-node", t.node)))
	t.restartNode(ctx, t.node)
	t.await(readTime, nil)
	return true
}

func (t *turn) kill(ctx context.Context) bool {
	leave, ok := t.claim(ctx)
	defer leave()
	if !ok {
		return false
	}
	t.fail(t.killNode(ctx, t.begin(t.step.Actor, "kill-node", t.node)))
	situation := crashpoint.Restarted
	if t.hold(); t.step.Writes > 0 {
		situation = crashpoint.Reconnected
	}
	t.crashAfter(ctx, situation, func() { t.restartNode(ctx, t.node) })
	t.audit()
	return true
}

func (t *turn) pause(ctx context.Context) bool {
	leave, ok := t.claim(ctx)
	defer leave()
	if !ok {
		return false
	}
	a := t.begin(t.step.Actor, "pause", t.node)
	paused, o := Freezing.Hit(ctx, t.scene.Cluster, a.Install.Targets)
	if t.prove(a, o, nil); paused == nil {
		return false
	}
	t.hold()
	t.undoOrDefer(ctx, a, paused)
	t.crashAfter(ctx, crashpoint.Reconnected, func() {})
	t.audit()
	return true
}

func (t *turn) crash(ctx context.Context) bool {
	leave, ok := t.claim(ctx)
	defer leave()
	if !ok {
		return false
	}
	if t.crashAfter(ctx, crashpoint.Serving, func() {}); len(t.step.Crashes) == 0 {
		return false
	}
	t.audit()
	return true
}

// awaitLeader waits until a node other than former has claimed to lead since a time, and then holds the step's change.
func (t *turn) awaitLeader(since time.Duration, former string) {
	if t.await(electionWait*2/3+t.failover(), func(w Watch) bool { return t.over() || w.leader(since, former) != "" }) {
		t.announce(t.watcher.Watch().leader(since, former))
		t.hold()
	}
}

func (t *turn) depose(ctx context.Context) bool {
	side := []string{t.node}
	if t.step.Minority {
		side = append(side, Without(t.nodes, t.node)[:(len(t.nodes)-3)/2]...)
	}
	restore := func() {}
	if t.step.Load != "" {
		restore = t.shapeLoad(t.step.Load)
	}
	cut := t.cutOff(ctx, side...)
	t.awaitLeader(t.now(), t.node)
	restore()
	<-cut.proven
	t.cause(ctx, crashpoint.Deposed, func() { t.restoreLinks(ctx, cut) })
	return true
}

func (t *turn) elect(ctx context.Context) bool {
	// A node that lags cannot win. One that has only just caught up is the most interesting leader.
	began := t.watchNow()
	t.await(rejoinWait*2, func(w Watch) bool { return t.over() || w.caughtUp(t.node, began) && !t.isCutOff(t.node) })
	if t.over() {
		return false
	}
	former := cmp.Or(t.watcher.Watch().leader(0, ""), t.own.Leader)
	if t.node == former {
		t.step.Kind, t.step.Rank = StepDepose, RankLeader
		return t.depose(ctx)
	}
	voters := Without(t.nodes, t.node, former) // the last ranks are the least likely to be down
	voters = voters[len(voters)-len(t.nodes)/2:]
	rest := Without(Without(t.nodes, t.node), voters...)
	// The voters lose the leader first, so that the candidate's log is at least as long as theirs.
	drain := t.cutLinks(ctx, t.step.Actor, voters, append(Between(voters, rest), allLinks(voters)...))
	t.await(drainTime, nil)
	cut, since := t.cutLinks(ctx, t.step.Actor, rest, Between([]string{t.node}, rest)), t.now()
	t.cause(ctx, crashpoint.Electing, func() {})
	t.awaitLeader(since, former)
	t.restoreLinks(ctx, cut)
	t.restoreLinks(ctx, drain)
	return true
}

func (t *turn) intercept(ctx context.Context) bool {
	if t.holding != nil && t.holding.Heal.Result != ResultHealed {
		return false
	}
	traps := trapsAround(t.own, t.node)
	if t.step.Kind == StepReset {
		traps = clientTraps(t.own, cluster.LoseResponse, t.node)
	}
	t.fail(t.setTraps(ctx, t.step.Actor, t.node, traps))
	t.hold()
	t.await(turnTime/2, func(Watch) bool { return t.releaseConnected(ctx) })
	return true
}

func (t *turn) maintain(ctx context.Context) bool {
	operation := t.options.operation(t.step.Operation)
	if operation == nil {
		return false
	}
	var calls *roundMaintenance
	t.cause(ctx, crashpoint.Maintaining, func() {
		calls = t.startMaintenance(ctx, t.step.Actor, t.own, operation, t.node)
	})
	t.hold()
	calls.stop()
	t.await(turnTime/2, func(Watch) bool { return t.over() || calls.returned.Err() != nil })
	return true
}

func (t *turn) wait(context.Context) bool {
	defer t.shapeLoad(t.step.Load)()
	t.hold()
	return true
}

func (t *turn) idle(ctx context.Context) bool {
	resume := t.suspendClients(ctx, t.step.Actor)
	if resume == nil {
		return false
	}
	t.hold()
	resume()
	return true
}

// suspendClients stops the clients until resume is called. It returns nil if they cannot be stopped.
func (r *round) suspendClients(ctx context.Context, actor string) (resume func()) {
	clients, directs := r.scene.View.(WorkloadController)
	if !directs {
		return nil
	}
	a := r.begin(actor, CombinationFault)
	restart := clients.StopClients(ctx)
	if restart == nil {
		a.Install.Result = ResultSkipped
		return nil
	}
	return func() {
		r.undo(a, func() Outcome {
			restart()
			return Outcome{Result: ResultHealed}
		})
	}
}
