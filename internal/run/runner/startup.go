package runner

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"coup/checker/record"
	"coup/checker/startup"
	"coup/cluster"
	"coup/history"
	"coup/nemesis"
	"coup/systems"
	"coup/workload"
)

const (
	inspectAfter = 2 * time.Second  // most clusters work by then, and are never inspected
	hintAfter    = 10 * time.Second // when the user learns what the run is waiting for
)

// A startWatch records the facts about a cluster until it works, which is usually when its first operation succeeds. It
// is safe for concurrent use.
type startWatch struct {
	nopTracker
	clock   func() time.Duration // the run's time without stalls
	inspect func(*startup.Facts) // adds the nodes' sockets to the facts; it may take seconds
	hints   chan string          // for the observer, which only the loop may call; nil in virtual time
	// skipped is the time that does not count, in nanoseconds.
	skipped atomic.Int64
	pending *startup.Facts // on which the loop gives up once it has polled the nodes; only the loop uses it

	mu       sync.Mutex
	facts    startup.Facts             // without Nodes and Error
	statuses map[string]*startup.Tally // by node: the errors since its last response
	errors   startup.Tally             // of operations
	advanced time.Duration             // when a node last began to respond, or the cluster formed
	worked   bool
	paused   bool // see pause
	// needsWrite means that a read does not count as work. Many nodes answer reads without having formed a cluster.
	needsWrite bool
}

func newStartWatch(traits cluster.Traits, clock func() time.Duration) *startWatch {
	w := &startWatch{statuses: map[string]*startup.Tally{}, facts: startup.Facts{Ready: traits.Start,
		Limit: cmp.Or(traits.Start, leaderBound), Failover: traits.Failover, Port: traits.ServingPort(),
		Attached: traits.Attached != nil}}
	w.clock = func() time.Duration { return clock() - time.Duration(w.skipped.Load()) }
	return w
}

// watchStart makes the loop end with a setup error if the cluster never works. The context is canceled if it does so
// early. The caller must call stop once the loop has ended.
func (r *running) watchStart(ctx context.Context, world *realtime, l *loop) (_ context.Context, stop func()) {
	if r.info.Check.Continued || l.traits.AdminAPI { // coup sets raftnode up by itself, so any failure is raftnode's
		return ctx, func() {}
	}
	w := newStartWatch(l.traits, func() time.Duration { return world.Now() - world.Stalled() })
	w.needsWrite = r.needsFirstWrite() && !l.hasBackgroundFaults()
	if s, ok := r.System.(interface{ ReadyTime() time.Duration }); ok {
		w.facts.Ready = s.ReadyTime()
	}
	if running := l.traits.Attached; l.traits.Start == 0 && (running == nil || running.Compose != "") {
		w.facts.Grace = w.facts.Limit
	}
	if s, ok := r.System.(systems.Declarer); ok {
		w.facts.ReadyRequest = slices.Contains(s.DeclaredOperations(), "ready")
	}
	observe, nodes := world.observe, &inspector{run: r, nodes: map[string]inspection{}}
	world.observe = func(ctx context.Context, node cluster.Node) record.Observation {
		o := observe(ctx, node)
		w.status(node.ID, o.Error)
		return o
	}
	w.inspect, l.start = func(f *startup.Facts) { nodes.inspect(ctx, f) }, w
	l.track(w)
	if r.Options.Environment == simulatedEnvironment { // waiting costs nothing in virtual time
		return ctx, func() {}
	}
	w.hints = make(chan string, 1)
	watching, cancel := context.WithCancel(ctx)
	world.workers.Go(func() {
		for pause, hinted := inspectAfter, false; nemesis.Pause(watching, pause); pause = time.Second {
			if w.isPaused() {
				continue
			}
			switch f, waiting := w.snapshot(); {
			case !waiting:
				return
			case f.Hopeless():
				cancel()
				world.Wake(func() { l.giveUp(f) })
			case f.Waited >= hintAfter && !hinted && !f.Crashed:
				hinted = true
				w.hints <- "still waiting: " + f.Symptom()
			}
		}
	})
	return watching, cancel
}

// needsFirstWrite reports whether only the setup explains a cluster that accepts no write from the start. Endpoints
// have been set up by somebody else, and a system may refuse all values of a fixed size.
func (r *running) needsFirstWrite() bool {
	own, is := r.System.(systems.OwnClient)
	return is && own.OwnClient() != "" && workload.TraitsOf(r.Options.Workload).PlainRegisters &&
		r.Options.ValueSize == 0 && traits(r.System).Endpoints() == nil
}

func (w *startWatch) status(node, failure string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.worked || w.paused {
		return
	}
	if errors := w.statuses[node]; failure == "" && (errors == nil || errors.MostFrequent().Count > 0) {
		w.advanced = w.clock()
	}
	if w.statuses[node] == nil || failure == "" {
		w.statuses[node] = &startup.Tally{}
	}
	if failure != "" {
		w.statuses[node].Add(failure, w.clock())
	}
}

// formed records that the workload is about to begin. w may be nil.
func (w *startWatch) formed() {
	if w != nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.facts.Formed, w.advanced = true, w.clock()
	}
}

// pause keeps the time until resume is called from counting as a wait for the cluster. w may be nil.
func (w *startWatch) pause() (resume func()) {
	if w == nil {
		return func() {}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.paused = true
	begun := w.clock()
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.skipped.Add(int64(w.clock() - begun))
		w.paused = false
	}
}

func (w *startWatch) isPaused() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.paused
}

// completed records the outcome of an operation.
func (w *startWatch) completed(_ workload.Op, done *history.Op) {
	w.mu.Lock()
	defer w.mu.Unlock()
	isRead := w.needsWrite && !done.F.Changes()
	switch {
	case w.worked:
	case done.Outcome == history.OK && !isRead:
		w.worked = true
	case done.Outcome == history.OK && !w.facts.ServesReads:
		w.facts.ServesReads = true
		w.facts.Operations = 0
		w.errors = startup.Tally{}
	case w.facts.ServesReads && done.F != history.Write: // a cas may merely mismatch
	default:
		w.facts.Operations++
		w.errors.Add(done.Error, w.clock())
	}
}

// servesOnlyReads reports whether the cluster does not work yet, although reads have succeeded. w may be nil.
func (w *startWatch) servesOnlyReads() bool {
	if w == nil {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.facts.ServesReads && !w.worked
}

// worked reports whether the cluster has begun to work.
func (l *loop) worked() bool { return l.counts.ok > 0 && !l.start.servesOnlyReads() }

// crashing records that faults are about to hit the first start. w may be nil.
func (w *startWatch) crashing() {
	if w != nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.facts.Crashed = true
		w.needsWrite = false // refused writes may then be the system's failure
	}
}

// snapshot returns the current facts. waiting is false once the cluster works.
func (w *startWatch) snapshot() (f startup.Facts, waiting bool) {
	w.mu.Lock()
	f, waiting = w.facts, !w.worked
	f.Waited, f.Error = w.clock(), w.errors.Main()
	f.Unchanged = f.Waited - w.advanced
	for _, node := range slices.Sorted(maps.Keys(w.statuses)) {
		f.Nodes = append(f.Nodes, startup.Node{ID: node, Error: w.statuses[node].Main()})
	}
	w.mu.Unlock()
	if waiting && !f.Crashed {
		w.inspect(&f)
	}
	return f, waiting
}

// showHint passes a pending hint to the observer.
func (l *loop) showHint() {
	if l.start != nil && len(l.start.hints) > 0 {
		l.observer.Note(l.world.Now(), <-l.start.hints)
	}
}

// showingHint calls wait, which blocks the loop, and passes a hint to the observer if one arrives meanwhile.
func (l *loop) showingHint(wait func() error) error {
	if l.start == nil || l.start.hints == nil {
		return wait()
	}
	done := make(chan error)
	go func() { done <- wait() }()
	select {
	case hint := <-l.start.hints:
		l.observer.Note(l.world.Now(), hint)
		return <-done
	case err := <-done:
		return err
	}
}

// starting reports whether the cluster does not work yet, and the nodes still have time to start.
func (l *loop) starting() bool {
	return l.start != nil && !l.worked() && l.start.clock() < l.timeline.Formed+max(leaderBound, l.traits.Start)
}

// neverWorked is called when a deadline for the start has passed. If that is a setup error, it ends the run and
// returns true.
func (l *loop) neverWorked(limit deadline) bool {
	if l.start != nil && !l.hasBackgroundFaults() && limit.excuse() == "" {
		if f, _ := l.start.snapshot(); f.IsSetupError() {
			l.giveUp(f)
		}
	}
	return l.setupError != nil
}

// giveUp ends the run with a setup error, unless the cluster has worked or the run is ending anyway. It first lets
// the loop poll the nodes once, to say what they lack.
func (l *loop) giveUp(f startup.Facts) {
	if len(l.round.Nodes) == 0 && l.start.pending == nil { // the loop does not poll during the first start
		l.start.pending = &f
		return
	}
	if !l.worked() && !l.broken() {
		f.Lack, l.setupError = l.lacks(disagreement).text, &f
	}
}
