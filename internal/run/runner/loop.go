package runner

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/checker/startup"
	"coup/cluster"
	"coup/history"
	"coup/internal/judge/exits"
	"coup/internal/run/health"
	"coup/internal/run/schedule"
	"coup/nemesis"
	"coup/nemesis/maintenance"
	"coup/nemesis/strategy"
	"coup/workload"
)

const (
	leaderBound     = 30 * time.Second // from node start until all nodes follow one leader
	settleBound     = 15 * time.Second // from the last heal until the nodes have caught up
	finalBound      = 15 * time.Second // from one successful final read to the next
	floorShare      = 0.1              // fraction of the warm-up's operations that must succeed
	warmUps         = 5                // the warm-up may grow to this multiple of its length to reach floorShare
	warmUpBound     = 15 * time.Second // a short warm-up may grow to this length instead
	pollInterval    = 100 * time.Millisecond
	simulatedPoll   = 250 * time.Millisecond // slower, because a Simulation inspects its nodes at every step
	drainSlack      = time.Second            // added to the timeout of operations in flight
	virtualOvertime = 4                      // the factor by which overtime is extended in virtual time
	repairBound     = 90 * time.Second
	progressEvery   = 100 * time.Millisecond
	calmProgress    = 500 * time.Millisecond // replaces progressEvery while the cluster is calm
)

// recorder stores the run's records. After an error it stores nothing more.
type recorder interface {
	History(*history.Event) error
	Fault(nemesis.Event) error
	Observation(record.Observation) error
	Look(record.Look) error
	Incident(record.Incident) error
	// Timeline records the start of a phase, and flushes all records.
	Timeline(record.Timeline) error
}

// hooks let the owner of a real cluster take part in the loop. All but announce may be nil.
type hooks struct {
	announce        func(record.Reason)  // reports a finding at once
	crashFirstStart func() bool          // crashes the first start, and reports whether a cluster is left
	formed          func() bool          // is called before the warm-up, and reports whether the run can go on
	warmedUp        func()               // if not nil, is called between the warm-up and the first fault
	usesDisks       func() bool          // reports whether the warm-up has written to a data directory
	duration        func() time.Duration // of the workload, if that can be less than in the options; it may grow
}

// A loop executes one run in one World. It uses only the goroutine that calls its phases.
type loop struct {
	hooks
	world    World
	options  Options
	workload workload.Workload
	traits   cluster.Traits // of the nodes
	// Canceling stop or kill ends the run at the next event, like a user's first or second interrupt. They are polled
	// because nothing else can interrupt a World that runs in virtual time.
	stop, kill context.Context
	nodes      []string // the nodes that clients use
	recorder   recorder
	observer   Observer

	capabilities workload.Capabilities // of the system's client
	trackers     []tracker
	probe        prober
	responsive   responsiveness
	notifier     notifier
	sizes        valueSizes

	monitor   *monitor
	injector  *injector
	generator workload.Generator // the running generator; nil if none
	counts    counts
	inFlight  int
	changing  int  // those in flight that may change data
	idle      bool // a fault has stopped the clients
	recent    recentOps
	unused    int           // process numbers from this one up have never been used
	earlier   Rereader      // nil unless the run is part of a Session
	recorded  history.Event // the latest recorded event
	completed history.Op    // the latest completed operation
	drawn     time.Duration // time of the latest Progress report
	left      time.Duration // when the workload ends; 0 if it is not running
	poller    poller
	round     Round // the latest round of status responses

	timeline     record.Timeline
	exits        exitTracker
	logs         *logWatch // nil if the nodes have no logs
	lastID       int       // of the faults in the first start
	warmth       warmUpResult
	reserved     time.Duration // the part of the duration that is not for the workload
	ranFor       time.Duration // the last result of hooks.duration
	loaded       workload.Load // the generator of the workload
	problems     []string      // harness errors
	missed       []string      // the goals whose deadlines have passed
	uncompared   []string      // the nodes whose hashes the last comparison has left out
	unhealed     bool          // a membership change could not be undone
	inconclusive []string      // failures during a machine stall, which prove nothing
	starvation   starvationWatch
	overruns     map[time.Duration]overrun // by the start of the wait
	interrupted  bool
	successes    successes
	maintenance  *maintenance.State // nil in a Simulation
	writers      writers
	start        *startWatch    // nil if a failure to start is a finding
	setupError   *startup.Facts // set if the cluster never worked
	live         liveCheck
	hang         hangWatch
	hold         holdback
	rateFactor   float64 // see workload.Options
	relief       *relief // nil unless the rate follows the machine's CPU time
	ended        bool    // the World has ended
}

// A subject describes the system that a loop tests. Only nodes is required.
type subject struct {
	nodes        []string
	traits       *cluster.Traits // nil for nodes that report a leader and need no extra time
	capabilities workload.Capabilities
	strategies   []strategy.Strategy
	team         schedule.Team
	floods       bool // see flooder
}

// newLoop creates a loop. observer may be nil.
func newLoop(world World, o Options, s subject, faults []nemesis.Fault, r recorder, observer Observer) *loop {
	l := &loop{world: world, options: o, nodes: s.nodes, capabilities: s.capabilities, recorder: r, observer: observer,
		monitor: newMonitor(), poller: poller{every: pollInterval}, announce: func(record.Reason) {},
		traits: *cmp.Or(s.traits, &cluster.Traits{Leader: true}), stop: context.Background(), kill: context.Background(),
		exits: exitTracker{rules: exits.Rules{Leadership: o.MaxReign}, feed: &exitFeed{}, responses: responses{}}}
	l.workload, _ = workload.Find(o.Workload) // Validate has rejected unknown names
	if simulated, ok := world.(Simulation); ok {
		l.options.Overtime *= virtualOvertime
		l.poller.every = simulatedPoll
		traits := cluster.TraitsOf(simulated.Cluster())
		l.traits.Scans, l.traits.Leader = traits.Scans, traits.Leader
	}
	l.rateFactor, l.hold.noted = 1, map[string]bool{}
	l.omitWitnesses()
	l.responsive = newResponsiveness(o.OpTimeout)
	l.writers = newWriters(l.traits)
	if observer == nil {
		l.observer = Silent{}
	}
	spec := l.options.Spec(faults)
	spec.Floods = s.floods
	l.injector = newInjector(world, spec, schedule.Run{
		Nodes: s.nodes, Traits: l.traits, Strategies: s.strategies, Team: s.team,
		Coverage:  checker.Options{Model: o.Model(), Operations: o.operations(s.capabilities)},
		OpTimeout: o.OpTimeout, SettleTimeout: l.settleTimeout(),
		Notify: func(kind workload.NoticeKind) { l.notify(kind) }, Fail: l.problem, Healthy: l.healthy,
		Stalled: l.stalled,
	}, l)
	l.live = newLiveCheck(o, l.observer != Silent{})
	l.live.sparing = s.team.Additional
	l.notifier.now, l.successes.background = world.Now, l.hasBackgroundFaults()
	l.sizes.size = o.variedSizes(l.capabilities, l.traits)
	l.probe = prober{Probe: health.New(o.Model(), l.traits.ExpectedErrors), injector: l.injector}
	l.trackers = []tracker{&l.exits, &l.recent, &l.sizes, &l.writers, &l.injector.watch, &l.successes, &l.notifier,
		&l.hang, &l.poller}
	return l
}

// track passes the run's events to t, which must be a pointer, until stop is called.
func (l *loop) track(t tracker) (stop func()) {
	l.trackers = append(l.trackers, t)
	return func() { l.trackers = slices.DeleteFunc(l.trackers, func(other tracker) bool { return other == t }) }
}

// notify passes an event to the workload, if it adapts to events.
func (l *loop) notify(kind workload.NoticeKind, nodes ...string) { l.notifier.notify(kind, nodes...) }

// found returns the run's own findings about the cluster.
func (l *loop) found() (found []record.Reason) {
	add := func(verdict record.Verdict, texts ...string) {
		for _, text := range texts {
			found = append(found, record.Reason{Verdict: verdict, Checker: NameRun, Text: text})
		}
	}
	for _, text := range l.inconclusive {
		found = append(found, stalledFailure(text))
	}
	found = append(found, l.overrunFindings()...)
	found = append(found, l.comparisonFindings()...)
	add(record.Inconclusive, l.summary().Gaps...)
	if s, ok := l.world.(Simulation); ok && s.Failure() != nil {
		return append(found, s.Failure().reason())
	}
	if l.live.stopped() {
		add(record.Inconclusive, "Ended early, because "+l.live.found+".")
	}
	if l.interrupted || l.ended {
		found = append(found, interruption(fmt.Sprintf("after %v", l.timeline.End.Round(time.Second))))
	}
	return found
}

// summary returns what the schedule covered. It is empty if the run was cut short.
func (l *loop) summary() schedule.Summary {
	if !l.injector.begun || l.broken() {
		return schedule.Summary{}
	}
	return l.injector.planned.Summary()
}

// hasBackgroundFaults reports whether the simulated world injects background faults of its own.
func (l *loop) hasBackgroundFaults() bool { return len(l.options.Trouble) > 0 }

// interrupt makes the run stop its workload, heal, and end. It is called from Wait.
func (l *loop) interrupt() { l.interrupted = true }

// broken reports whether the run must end early, because it was interrupted, a live check found a violation, the
// harness failed, or a node exited unexpectedly and cannot continue.
func (l *loop) broken() bool {
	return l.ended || l.interrupted || l.live.stopped() || len(l.problems)+len(l.inconclusive) > 0 || l.exits.dead ||
		l.unhealed || l.setupError != nil
}

// discards reports whether the cluster will be removed without final checks, so that it need not recover. Nodes that
// outlive the run must be restored in any case.
func (l *loop) discards() bool {
	_, simulated := l.world.(Simulation)
	outlives := l.traits.Preexisting() || l.earlier != nil
	return (l.interrupted || l.live.stopped()) && !outlives && !simulated
}

// problem records a harness error. It drops duplicates, since many clients can fail with the same error.
func (l *loop) problem(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(l.problems, text) {
		l.problems = append(l.problems, text)
	}
}

// step waits for the next event, at most until the given time. Meanwhile it polls the nodes.
func (l *loop) step(until time.Duration) {
	now := l.world.Now()
	l.poll(now)
	until = min(until, l.poller.due())
	redraw := progressEvery
	if l.poller.calm {
		redraw = calmProgress
	}
	if now >= l.drawn+redraw {
		l.progress(now)
	}
	if l.stop.Err() != nil {
		l.interrupt()
	}
	l.live.enforceCutoff(now)
	if l.discards() {
		l.injector.discarded.Raise()
	}
	if l.kill.Err() != nil || !l.world.Wait(min(until, l.drawn+redraw)) {
		l.ended = true
	}
}

// progress reports the state of the run to the observer. The loop wakes up at the same times without an observer, so
// that observing a run does not change it.
func (l *loop) progress(now time.Duration) {
	l.drawn = now
	if l.observer == (Silent{}) {
		return
	}
	l.showHint()
	p := Progress{
		Now: now, OK: l.counts.ok, Fail: l.counts.fail, Info: l.counts.info, Rate: l.counts.rate(now),
		Fault: l.injector.active(), Stalled: l.stalled(), Starved: l.starvation.total(),
		Load:     l.options.Rate,
		Reserved: l.reserved,
		Overtime: l.overtimePurpose(now),
		Waiting:  l.reportHold(now),
	}
	p.Stopping = l.reportsStop(now)
	p.P50, p.P99 = l.counts.latencies()
	if l.left > now {
		p.Left = l.left - now
	}
	l.live.describe(&p)
	p.Leader, p.Term = l.monitor.leader()
	p.Unsaid = p.Leader == "" && !l.traits.Leader
	l.observer.Progress(p)
}

// fault implements faultListener.
func (l *loop) fault(e nemesis.Event, class, excuse string) {
	l.recordFault(e)
	for _, t := range l.trackers {
		t.faulted(e)
	}
	if e.Abandoned {
		return
	}
	if e.Result == nemesis.ResultNotHealed &&
		(e.Combination == nil && class == nemesis.ClassMembership || e.Combination != nil && e.Combination.Unrestored) {
		l.unhealed = true // only the system can undo it, so the checkers decide who is to blame
	} else if e.Result == nemesis.ResultNotHealed && !l.exits.dead {
		l.broke(excuse, "%s could not be healed: %s.", e.Fault, e.Reason)
	}
}

// recordFault adds an event to the run's record.
func (l *loop) recordFault(e nemesis.Event) {
	l.observer.Fault(e)
	if err := l.recorder.Fault(e); err != nil {
		l.problem("A fault could not be recorded: %v.", err)
	}
}

// recordIncident adds an incident to the run's record.
func (l *loop) recordIncident(incident record.Incident) {
	l.exits.incidents = append(l.exits.incidents, incident)
	if err := l.recorder.Incident(incident); err != nil {
		l.problem("An incident could not be recorded: %v.", err)
	}
}

// broke implements faultListener.
func (l *loop) broke(excuse, format string, args ...any) {
	l.addFinding(&l.problems, excuse, format, args...)
}
