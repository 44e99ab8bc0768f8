package runner

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/txn"
	"coup/cluster"
	"coup/history"
	"coup/internal/format"
	"coup/nemesis"
	"coup/systems"
	"coup/workload"
)

const (
	leaderBound   = 30 * time.Second // from node start until all nodes follow one leader
	quietBound    = 15 * time.Second // from the last heal until the nodes have caught up
	finalBound    = 15 * time.Second // from one successful final read to the next
	floorShare    = 0.1              // fraction of the warm-up's operations that must succeed
	warmUps       = 5                // the warm-up may grow to this multiple of its length to reach floorShare
	pollInterval  = 100 * time.Millisecond
	simulatedPoll = 250 * time.Millisecond // slower, because a Simulation inspects its nodes at every step
	drainSlack    = time.Second            // added to the timeout of operations in flight
	mostLate      = time.Minute            // extra workload time for a fault that was confirmed late
	repairBound   = 90 * time.Second
	progressEvery = 100 * time.Millisecond
)

// recorder stores the run's records. After an error it stores nothing more.
type recorder interface {
	History(*history.Event) error
	Fault(nemesis.Event) error
	Observation(checker.Observation) error
	Look(checker.Look) error
	// Timeline records the start of a phase, and flushes all records.
	Timeline(checker.Timeline) error
}

// A loop executes one run in one World. It uses only the goroutine that calls run.
type loop struct {
	world    World
	options  Options
	workload workload.Workload
	signs    systems.ExitPatterns // classify the exits of the nodes' processes
	traits   cluster.Traits       // of the nodes
	// Canceling stop or kill ends the run at the next event, like a user's first or second interrupt. They are polled
	// because nothing else can interrupt a World that runs in virtual time.
	stop, kill context.Context
	nodes      []string // the nodes that clients use
	recorder   recorder
	observer   Observer

	capabilities workload.Capabilities // of the system's client
	claimants    []string              // the nodes that reported being the leader in the last round of observations
	listener     workload.Listener     // the load, if it adapts to events
	silent       map[string]bool       // nodes whose last status request failed
	largestValue int                   // size in bytes of the largest value written, if sizes vary

	monitor   *monitor
	nemesis   *nemesisScheduler
	generator workload.Generator // the running generator; nil if none
	counts    counts
	inFlight  int
	unused    int           // process numbers from this one up have never been used
	back      *lookBack     // nil unless the run is a window of a soak
	last      time.Duration // time of the latest recorded event
	recorded  history.Event // the latest recorded event
	completed history.Op    // the latest completed operation
	drawn     time.Duration // time of the latest Progress report
	left      time.Duration // when the workload ends; 0 if it is not running
	polling   bool
	polled    time.Duration
	pollEvery time.Duration
	round     Round // the latest round of status responses

	timeline    checker.Timeline
	lives       lives
	dir         string           // the run directory with the nodes' logs; empty in a simulation
	deaths      []ending         // unexpected exits
	dead        bool             // one of the exits ends the run
	deathsSeen  int              // how many of the World's reported exits have been handled
	selfExits   int              // leaders that exited after Options.MaxReign
	clocks      bool             // a clock fault has been injected
	problems    []string         // harness errors
	unavailable []string         // cases in which a healthy cluster made no progress
	excused     []string         // failures during a machine stall, which prove nothing
	rollbacks   []checker.Reason // crashes of the old release during a downgrade
	interrupted bool
	worked      worked
	live        *checker.Live           // checks operations as they are recorded; nil if not needed
	store       *checker.StoreRevisions // checks store revisions in the same way
	stopped     bool                    // a live check found a violation, and StopAtViolation is set
	ended       bool                    // the World has ended
}

// newLoop creates a loop. observer may be nil.
func newLoop(world World, o Options, nodes []string, faults []nemesis.Fault, r recorder, observer Observer) *loop {
	l := &loop{world: world, options: o, nodes: nodes, recorder: r, observer: observer, monitor: newMonitor(),
		lives: lives{}.since(time.Time{}), pollEvery: pollInterval,
		traits: cluster.Traits{Leader: true}, stop: context.Background(), kill: context.Background()}
	l.workload, _ = workload.Find(o.Workload) // Validate has rejected unknown names
	if simulated, ok := world.(Simulation); ok {
		l.options.Overtime *= virtually
		l.pollEvery = simulatedPoll
		traits := cluster.TraitsOf(simulated.Cluster())
		l.traits.Scans, l.traits.Leader = traits.Scans, traits.Leader
	}
	if observer == nil {
		l.observer = unwatched{}
	}
	l.nemesis = newNemesisScheduler(world, o, nodes, faults, l)
	if o.Adaptive {
		l.nemesis.adaptive = newAdaptive(l, faults)
	}
	if l.observer != (unwatched{}) || o.StopAtViolation {
		l.store = &checker.StoreRevisions{SkipLeases: true}
		if l.workload != nil && l.workload.Name() == workload.Default {
			l.live = checker.NewLive()
			l.live.SkipLeases = true
		} else if l.workload != nil && l.workload.Model() == checker.Transactions {
			l.live = checker.NewLive()
			l.live.Isolation = cmp.Or(o.Isolation, txn.Strictest)
		}
	}
	return l
}

// run executes all phases of the run, and leaves its findings in the loop's fields.
func (l *loop) run() {
	if l.awaitLeader() {
		load := l.load()
		over := l.world.Now()
		if l.heal() {
			// Only an uninterrupted run gets here: after an interrupt, the cluster is not required to respond.
			l.timeline.Quiet = over
			l.phase()
			l.monitor.forget()
			if l.quiet(load) {
				l.workAgain(load)
				l.timeline.Final = l.world.Now()
				l.phase()
				l.readAll(load)
			}
		}
	}
	l.drain()
	l.timeline.End, l.timeline.Interrupted = l.world.Now(), l.interrupted
	l.phase()
}

// found returns the run's own findings about the cluster.
func (l *loop) found() (found []checker.Reason) {
	add := func(verdict checker.Verdict, texts ...string) {
		for _, text := range texts {
			found = append(found, checker.Reason{Verdict: verdict, Checker: NameRun, Text: text})
		}
	}
	found = append(found, l.rollbacks...)
	add(checker.Unavailable, l.unavailable...)
	add(checker.Inconclusive, l.excused...)
	found = append(found, l.nemesis.adaptive.findings()...)
	if s, ok := l.world.(Simulation); ok && s.Failure() != nil {
		return append(found, s.Failure().reason())
	}
	if l.stopped {
		add(checker.Inconclusive, "Ended early, because "+l.violation())
	}
	if l.interrupted || l.ended {
		add(checker.Inconclusive, fmt.Sprintf("Interrupted after %v.", l.timeline.End.Round(time.Second)))
	}
	return found
}

// troubled reports whether the simulated world injects background faults of its own.
func (l *loop) troubled() bool { return len(l.options.Trouble) > 0 }

// phase records the timeline after a phase has started.
func (l *loop) phase() {
	if err := l.recorder.Timeline(l.timeline); err != nil {
		l.problem("The phases could not be recorded: %v.", err)
	}
}

// interrupt makes the run stop its workload, heal, and end. It is called from Wait.
func (l *loop) interrupt() { l.interrupted = true }

// broken reports whether the run must end early, because it was interrupted, a live check found a violation, the
// harness failed, or a node exited unexpectedly and cannot continue.
func (l *loop) broken() bool {
	return l.ended || l.interrupted || l.stopped || len(l.problems)+len(l.excused) > 0 || l.dead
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
	if !l.polling && now >= l.polled+l.pollEvery {
		l.polling, l.polled = true, now
		l.world.Observe(l.observed)
	}
	if !l.polling {
		until = min(until, l.polled+l.pollEvery)
	}
	if now >= l.drawn+progressEvery {
		l.progress(now)
	}
	if l.stop.Err() != nil {
		l.interrupt()
	}
	if l.kill.Err() != nil || !l.world.Wait(min(until, l.drawn+progressEvery)) {
		l.ended = true
	}
}

// progress reports the state of the run to the observer. The loop wakes up at the same times without an observer, so
// that observing a run does not change it.
func (l *loop) progress(now time.Duration) {
	l.drawn = now
	if l.observer == (unwatched{}) {
		return
	}
	p := Progress{
		Now: now, OK: l.counts.ok, Fail: l.counts.fail, Info: l.counts.info, Rate: l.counts.rate(now),
		Fault: l.nemesis.inForce(),
	}
	p.P50, p.P99 = l.counts.latencies()
	if l.left > now {
		p.Left = l.left - now
	}
	if l.live != nil {
		p.Judged, p.Violation = l.live.Judged(), l.live.Violation()
	}
	if l.store != nil {
		p.WentBack = l.store.Violation()
	}
	p.Leader, p.Term = l.monitor.leader()
	p.Unsaid = p.Leader == "" && !l.traits.Leader
	l.observer.Progress(p)
}

// observed handles a round of status responses from the nodes.
func (l *loop) observed(round Round) {
	l.polling, l.round = false, round
	if round.Present != nil && !slices.Equal(round.Present, l.nodes) {
		l.nodes = round.Present
		if l.generator != nil {
			l.generator.Ask(l.nodes)
		}
	}
	news, leaders := l.monitor.saw(round.Nodes)
	for _, o := range news {
		if err := l.recorder.Observation(o); err != nil {
			l.problem("An observation could not be recorded: %v.", err)
		}
		l.nemesis.overtime.heard(o)
	}
	l.nemesis.adaptive.observed(round.Nodes, news)
	for _, leader := range leaders {
		l.observer.Leader(leader)
	}
	l.notifyLeader(round.Nodes)
	l.notifySilence(round.Nodes)
	l.noteDeaths(round.Deaths)
	for _, o := range round.Nodes {
		if o.Error == "" && (o.Role != "" || o.Term > 0) { // a connection alone may have reached only Docker's proxy
			l.lives.heard(o.Node, o.Asked)
		}
	}
}

// injecting implements witness.
func (l *loop) injecting() {
	if l.dir != "" {
		l.lives.markLogs(l.dir)
	}
}

// fault implements witness.
func (l *loop) fault(e nemesis.Event, class, excuse string) {
	l.clocks = l.clocks || len(e.Clocks) > 0
	l.lives.struck(e, class)
	if e.Result != nemesis.ResultSkipped {
		l.worked.disturb(e.End)
	}
	l.notifyFault(e)
	if e.RollbackExit != nil {
		l.rollbacks = append(l.rollbacks, judgeRollback(*e.RollbackExit, l.signs)...)
	}
	l.observer.Fault(e)
	if err := l.recorder.Fault(e); err != nil {
		l.problem("A fault could not be recorded: %v.", err)
	}
	if e.Result == nemesis.ResultNotHealed && !l.dead {
		l.broke(excuse, "%s could not be healed: %s.", e.Fault, e.Reason)
	}
}

// broke implements witness.
func (l *loop) broke(excuse, format string, args ...any) {
	l.blame(&l.problems, excuse, format, args...)
}

// noteDeaths handles the exits that it has not seen yet. deaths lists all unexpected exits so far.
func (l *loop) noteDeaths(deaths []cluster.Death) {
	for _, death := range deaths[l.deathsSeen:] {
		if exitedAsConfigured(death, l.options, l.signs) && !l.tooEarly(death) {
			l.selfExits++
			l.observer.Note(l.world.Now(), fmt.Sprintf("%s reached its leadership limit and exited", death.Node))
			l.nemesis.restartLater(death.Node, l.selfExits)
			continue
		}
		if death.Stopped {
			l.observer.Note(l.world.Now(), fmt.Sprintf("%s was stopped from outside coup (%s) and is being restarted",
				death.Node, death.Exit))
			l.nemesis.restartLater(death.Node, l.selfExits)
			continue
		}
		e := l.ending(death)
		l.deaths = append(l.deaths, e)
		if failedStarts(l.deaths, death.Node) <= mostStarts { // limit the notes about a node in a restart loop
			l.observer.Note(l.world.Now(), fmt.Sprintf("%s exited unexpectedly: %s", death.Node, death.Exit))
		}
		if l.final(e) {
			l.dead = true
		} else if e.Again == "" {
			l.nemesis.restartLater(death.Node, l.selfExits)
		}
	}
	l.deathsSeen = len(deaths)
	l.lives.forget(l.world.Now())
}

// tooEarly reports whether a node exited before it could have led for Options.MaxReign, because it reported shortly
// before that it was not the leader. After a clock fault it returns false, since the node's clock may have run fast.
func (l *loop) tooEarly(d cluster.Death) bool {
	ended := l.whenEnded(d) // the node may have restarted and responded since
	followed, known := l.monitor.followed[d.Node]
	return known && !l.clocks && followed < ended && ended-followed < l.options.MaxReign*9/10
}

// awaitLeader waits until all nodes follow one leader.
func (l *loop) awaitLeader() bool {
	begun := l.begin("wait for a leader")
	patience := max(leaderBound, l.traits.Start)
	allowed := l.allow(patience)
	if l.options.MaxReign > 0 {
		// A leader that exited near the end of the last window is still down.
		l.nemesis.repair(nil)
	}
	for !l.broken() {
		if why := l.lacks(discord); why == "" {
			node, term := l.monitor.leader()
			l.done("wait for a leader", leadership(node, term), begun)
			return true
		}
		if allowed.over() && l.troubled() {
			l.done("wait for a leader", "none yet, because of background faults", begun)
			return true
		}
		if allowed.over() {
			missing := "No leader"
			if !l.traits.Leader {
				missing = "Not all nodes served at their addresses"
			}
			allowed.accuse("%s within %v of the start: %s.", missing, patience, l.lacks(discord))
			break
		}
		l.step(min(allowed.end(), l.nemesis.act(l.world.Now())))
	}
	l.failed("wait for a leader", l.lacks(discord), begun)
	return false
}

// lacks returns why the nodes are not yet in the state that why checks for, or "" if they are. If the nodes do not
// report a leader, it only checks that they all respond.
func (l *loop) lacks(why func([]checker.Observation) string) string {
	if !l.traits.Leader {
		why = silence
	}
	return why(l.round.Nodes)
}

func leadership(node string, term uint64) string {
	if node == "" {
		return "all nodes respond; they do not report a leader"
	}
	if term == 0 {
		return node + " leads"
	}
	return fmt.Sprintf("%s in term %d", node, term)
}

func calm(round []checker.Observation) string {
	if round[0].Applied == 0 {
		return format.Of(len(round), "node") + " responding"
	}
	return fmt.Sprintf("%s applied index %d", format.Of(len(round), "node"), round[0].Applied)
}

// load runs the workload: first the warm-up without faults, then with the fault schedule.
func (l *loop) load() workload.Load {
	o := l.options
	begun := l.begin("warm up")
	l.timeline.Load = begun
	l.phase()
	l.left = begun + o.Duration
	g := l.workload.Load(workload.Options{
		Seed: o.Seed, Nodes: l.nodes, Rate: o.Rate, Concurrency: o.Concurrency, Keys: o.Keys, KeyPrefix: o.KeyPrefix,
		Until:      workload.Never, // the loop ends it
		LeaseReads: o.leaseReads(), LocalReads: o.followerReads(), Scans: l.traits.Scans, Capabilities: l.capabilities,
		Varied: o.Mix == FullMix, ValueSize: o.variedSizes(l.capabilities), Readers: o.readers(),
		MovesOn: !l.traits.AdminAPI(), // keeps the simulator's seeds reproducible; it runs only raftnode
	})
	l.listener, _ = g.(workload.Listener)
	warm := l.allow(o.WarmUp)
	for warm.drive(g); !l.serves() && !l.troubled() && !l.broken() && warm.lasts < warmUps*o.WarmUp; warm.drive(g) {
		warm.lasts += o.WarmUp
		l.left += o.WarmUp
	}
	begun = warm.end() - o.WarmUp
	l.left = begun + o.Duration
	for until := l.world.Now(); o.Overtime > 0 && l.counts.ok < checker.MinBefore && until < l.left && !l.broken(); {
		until += pollInterval
		l.drive(g, until)
	}
	if l.warm(warm) {
		l.nemesis.begin(begun)
		l.drive(g, l.left)
	}
	l.nemesis.finish()
	l.drain()
	l.left = 0
	return g
}

// serves reports whether at least a tenth of the warm-up's operations succeeded. Clients of some systems take seconds
// to start.
func (l *loop) serves() bool {
	return float64(l.counts.ok) >= max(1, floorShare*l.options.Rate*l.options.WarmUp.Seconds())
}

// warm reports whether the cluster serves after the warm-up.
func (l *loop) warm(allowed allowance) bool {
	begun := allowed.begun
	if l.broken() {
		return false
	}
	text := fmt.Sprintf("%d operations took effect in %v, out of %.0f requested",
		l.counts.ok, allowed.lasts, l.options.Rate*allowed.lasts.Seconds())
	if !l.troubled() && !l.serves() {
		allowed.accuse("Without a fault, only %s.", text)
		l.failed("warm up", text, begun)
		return false
	}
	l.done("warm up", text, begun)
	return true
}

// drive runs a generator and the fault schedule until the given time, or until the generator is done.
func (l *loop) drive(g workload.Generator, until time.Duration) {
	l.generator = g
	defer func() { l.generator = nil }()
	for !l.broken() {
		now := l.world.Now()
		if now >= until && !l.nemesis.late(now) || l.nemesis.done(now) {
			return
		}
		if l.options.StopAtViolation && l.nemesis.violation != nil {
			l.stopped = true
			return
		}
		wake := l.nemesis.act(now)
		if now < until {
			wake = min(wake, until)
		}
		next := g.Next(now)
		switch next.Kind {
		case workload.Done:
			return
		case workload.Wait:
			l.step(min(wake, next.At))
		case workload.Invoke:
			l.submit(g, next.Op)
		}
	}
}

// submit records an operation's invocation, then starts it.
func (l *loop) submit(g workload.Generator, op workload.Op) {
	began := l.world.Now()
	_, later := g.(*laterReads)
	if !later {
		l.record(op.Invocation(began))
	}
	l.inFlight++
	l.worked.before.Expect(op.Class)
	l.unused = max(l.unused, op.Process+1)
	completed := l.nemesis.invoked()
	l.world.Submit(op, func(c Completion) {
		l.inFlight--
		if c.Broken != nil {
			l.problem("%v.", c.Broken)
		}
		if !later {
			l.record(c.Event)
		}
		l.counts.add(c.Type, c.Time, c.Time-began)
		if c.Type == history.OK {
			l.lives.heard(c.Node, began)
		}
		l.completed = history.Op{
			F: op.F, In: op.Value, Asked: op.Node, Invoke: began, Outcome: c.Type, Out: c.Value, Revision: c.Revision,
			Error: c.Error, Class: op.Class, Node: c.Node, Return: c.Time,
		}
		l.measure(&l.completed)
		l.worked.countOp(&l.completed, l.troubled())
		completed(&l.completed)
		l.nemesis.adaptive.completed(&l.completed)
		g.Completed(c.Event)
	})
}

// record appends an event to the history. Completions are recorded when the loop notices them, so an event may be
// slightly older than the previous one. It then gets the previous event's time, which can only lengthen its operation
// and is therefore safe for the checkers.
func (l *loop) record(e history.Event) {
	l.last = max(l.last, e.Time)
	l.recorded = e
	l.recorded.Time = l.last
	l.judge(&l.recorded)
}

// judge writes an event to the history and passes it to the live checkers.
func (l *loop) judge(e *history.Event) {
	if err := l.recorder.History(e); err != nil {
		l.problem("An operation could not be recorded: %v.", err)
		l.live, l.store = nil, nil
	}
	if l.store != nil && l.store.Take(e) != nil {
		l.stopped = l.options.StopAtViolation
	}
	if l.live == nil {
		return
	}
	if err := l.live.Take(e); err != nil {
		l.problem("The history is malformed at event %d: %v.", e.Index, err)
		l.live = nil
		return
	}
	l.stopped = l.stopped || l.options.StopAtViolation && l.live.Violation() != nil
}

// violation describes the violation that the live checkers found, or returns "" if there is none.
func (l *loop) violation() string {
	if l.live != nil && l.live.Violation() != nil {
		return l.live.Violation().String() + "."
	}
	if l.nemesis.violation != nil {
		return "the membership is not linearizable."
	}
	if l.store != nil && l.store.Violation() != nil {
		return "the" + strings.TrimPrefix(l.store.Violation().String(), "The")
	}
	return ""
}

// drain waits for operations in flight. Those that do not complete in time stay open in the history.
func (l *loop) drain() {
	for allowed := l.allow(workload.Op{Patient: true}.Timeout(l.options.OpTimeout) + drainSlack); l.inFlight > 0 &&
		!l.ended && !allowed.over(); {
		l.step(allowed.end())
	}
}

// heal heals all faults and restarts dead nodes, even after an interrupt. It reports whether the
// final reads can follow.
func (l *loop) heal() bool {
	begun := l.begin("heal")
	bound := repairBound
	for _, f := range l.nemesis.faults {
		bound = max(bound, f.Patience+repairBound)
	}
	allowed := l.allow(bound)
	l.nemesis.finish()
	for !l.ended && !l.nemesis.idle() {
		if allowed.over() {
			l.blame(&l.problems, allowed.excuse(), "Healing did not finish within %v.", bound)
			break
		}
		// Nodes that outlive the run must be left without faults, so keep retrying for them.
		l.nemesis.noRetries = (l.dead || l.stopped) && l.traits.Attached == nil
		l.step(min(allowed.end(), l.nemesis.act(l.world.Now())))
	}
	// A Simulation restarts dead nodes itself.
	if _, settles := l.world.(Simulation); !settles && !l.ended && !l.dead && len(l.problems) == 0 {
		l.nemesis.repair(nil)
		for !l.ended && !l.nemesis.idle() && !allowed.over() {
			l.step(allowed.end())
		}
	}
	if l.ended || len(l.problems)+len(l.excused) > 0 {
		l.failed("heal", "", begun)
		return false
	}
	l.done("heal", "", begun)
	return !l.broken()
}

// quietPatience is how long the nodes may take to catch up after a fault.
func (l *loop) quietPatience() time.Duration {
	return max(quietBound+2*l.traits.Failover+l.traits.Restart(l.options.Nodes), l.traits.Start)
}

// nudgeEvery is how often clients work for a moment while only the applied indexes keep the cluster from settling.
const nudgeEvery = 3 * time.Second

// quiet waits until the nodes agree on a leader and have applied the same index, and reports whether they did.
//
// Some systems update the index that they report only with the next write, as etcd does after it installs a snapshot.
// So the load continues now and then, except for raftnode, which must catch up without it.
func (l *loop) quiet(load workload.Load) bool {
	if s, ok := l.world.(Simulation); ok {
		return l.settle(s)
	}
	begun := l.begin("wait to settle")
	why := "no node has been queried yet"
	patience, nudged := l.quietPatience(), begun
	for allowed := l.allow(patience); !l.broken(); l.step(min(allowed.end(), l.nemesis.act(l.world.Now()))) {
		if asked := l.round.Nodes; len(asked) > 0 && asked[0].Asked >= begun {
			if why = l.lacks(unrest); why == "" {
				l.done("wait to settle", calm(asked), begun)
				return true
			}
			if now := l.world.Now(); now >= nudged+nudgeEvery && l.lacks(discord) == "" && !l.traits.AdminAPI() {
				l.drive(load, now+pollInterval)
				l.drain()
				nudged = l.world.Now()
			}
		}
		l.monitor.forget() // record what each node has applied now
		if allowed.over() {
			allowed.accuse("The cluster did not settle within %v of healing: %s.", patience, why)
			break
		}
	}
	l.failed("wait to settle", why, begun)
	return false
}

// finalReads repeats reads until all succeeded, and reports whether they did.
func (l *loop) finalReads(step string, g workload.Final) bool {
	begun := l.begin(step)
	// A removed node may keep a client with a long timeout waiting, and a lease may last as long as a failover.
	bound := max(finalBound, 3*l.options.OpTimeout) + 2*l.traits.Failover
	allowed := l.allow(bound)
	allowed.drive(g)
	// slow progress extends the deadline
	for left := g.Wanted(); len(g.Missing()) > 0 && len(g.Missing()) < left && !l.broken(); {
		left, allowed = len(g.Missing()), l.allow(bound)
		allowed.drive(g)
	}
	l.drain()
	missing := g.Missing()
	if l.broken() || len(missing) > 0 {
		if !l.broken() {
			which := "The final reads"
			if _, later := g.(*laterReads); later {
				which = "The reads of earlier windows"
			}
			allowed.accuse("%s of %d of %d keys did not all succeed within %v of the cluster settling, including those of %s.", which,
				len(missing), g.Wanted(), (allowed.end() - begun).Round(time.Second), missing[0])
		}
		l.failed(step, fmt.Sprintf("%d of %d keys", g.Wanted()-len(missing), g.Wanted()), begun)
		return false
	}
	l.done(step, format.Of(g.Wanted(), "key"), begun)
	return true
}

func (l *loop) begin(step string) time.Duration {
	l.observer.Step(Step{Name: step, State: StepBegan})
	return l.world.Now()
}

func (l *loop) done(step, detail string, begun time.Duration) {
	l.observer.Step(Step{Name: step, Detail: detail, State: StepDone, Took: l.world.Now() - begun})
}

func (l *loop) failed(step, detail string, begun time.Duration) {
	l.observer.Step(Step{Name: step, Detail: detail, State: StepFailed, Took: l.world.Now() - begun})
}
