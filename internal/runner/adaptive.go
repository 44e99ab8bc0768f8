package runner

import (
	"fmt"
	"slices"
	"time"

	"coup/checker"
	"coup/history"
	"coup/internal/random"
	"coup/internal/report"
	"coup/nemesis"
	"coup/workload"
)

// adaptive decides, while the run goes on, which fault comes next and when it is healed. It feeds the scheduler's only
// lane one entry at a time, so each fault is an ordinary event in faults.jsonl.
//
// With a recorded schedule it keeps the recorded faults and times, but still waits for the cluster to recover.
type adaptive struct {
	loop     *loop
	plans    map[string]checker.Plan
	rotation *rotation
	required []string          // faults that must still be tested
	script   []nemesis.Planned // the rest of a recorded schedule
	drift    time.Duration     // how far the replay is behind the recorded times

	turn         *strategyTurn // the strategy of the current episode; nil for a required or recorded fault
	episodeBegan time.Duration
	rest         episode       // the moves after the current one
	move         move          // the current one
	cued         time.Duration // when the cue of the next move was met; 0 until then
	previous     nemesis.Event // the latest install event
	window       checker.CoverageRow
	met          bool // window has enough operations
	load         loadShape
	progress     progress // since the current hold began to count, or since the last healing

	failover     time.Duration   // from a fault of the leader to the next successful change, as measured
	lastOK       time.Duration   // when an operation last succeeded
	servers      map[string]bool // the nodes that served clients concurrently before the first fault
	reachesShare bool            // the workload reaches leastShare when no fault is injected
	observations []checker.Observation
	targets      map[int][]string // by fault ID
	misses       map[string]int   // attempts in a row that had no proven effect, by fault
	covered      coveredFaults
}

const (
	// retryEvery is how often a fault that found no leader is tried again.
	retryEvery = 50 * time.Millisecond
	// followUpGap is the longest time without a successful operation after which a follow-up fault may still start. It
	// keeps a chain of faults from looking like one long outage.
	followUpGap = 5 * time.Second
	// diskPatience bounds the wait for an optional disk fault to take effect. It never does if nodes do not sync.
	diskPatience = 6 * time.Second
	// mostMisses is how often in a row an optional fault may have no effect before the run stops choosing it.
	mostMisses = 2
)

func newAdaptive(l *loop, faults []nemesis.Fault) *adaptive {
	o := l.options
	a := &adaptive{loop: l, plans: map[string]checker.Plan{}, script: o.Schedule, progress: newProgress(0),
		targets: map[int][]string{}, misses: map[string]int{}}
	for _, p := range plans(o, faults) {
		a.plans[p.Fault] = p
	}
	if o.Schedule == nil {
		a.rotation, a.required = newRotation(random.Stream(o.Seed, "adaptive schedule"), faults), slices.Clone(o.Required)
		if o.Environment == simulatedEnvironment && o.Seed%2 == 0 {
			a.rotation.shuffle()
		}
	}
	return a
}

// completed records a finished operation. Like the other methods that the loop calls, it accepts a nil receiver.
func (a *adaptive) completed(op *history.Op) {
	if a == nil {
		return
	}
	now, writes := a.loop.world.Now(), a.progress.writes
	if op.Outcome == history.OK {
		a.lastOK = now
	}
	a.progress.completed(op)
	a.limitFocus(now)
	active := a.loop.nemesis.lanes[0].current
	if active == nil || active.healing || op.Invoke < active.event.End {
		return
	}
	if h := &a.move.hold; h.backlog > 0 && op.Outcome == history.OK && op.F.Changes() {
		if h.backlog--; h.backlog == 0 {
			h.atLeast, h.writes = 0, 0
			return
		}
	}
	if writes == 0 && a.progress.writes == 1 && a.move.hold.atLeast == 0 && !a.loop.hasBackgroundFaults() &&
		nemesis.RoleOf(active.event).Is == nemesis.RoleLeader {
		a.failover = max((a.failover+now-active.event.End)/2, 500*time.Millisecond)
	}
	if a.move.hold.full && !a.met {
		a.window.Met(op, true)
		plan := checker.Plan{Fault: a.window.Fault, Count: 1, KeepsQuorum: a.window.KeepsQuorum}
		a.met = !checker.Unmet(plan, a.window, checker.Options{Model: a.loop.options.Model(),
			Operations: a.loop.options.operations(a.loop.capabilities)})
	}
}

// observed records a round of observations. news is the subset that reports a change.
func (a *adaptive) observed(round, news []checker.Observation) {
	if a == nil {
		return
	}
	a.progress.observe(round, a.loop.lacks(disagreement) == "")
	if len(a.required) > 0 {
		a.observations = append(a.observations, news...)
	}
}

// begin records the cluster's baseline behavior at the end of the warm-up.
func (a *adaptive) begin(now time.Duration) {
	if a == nil {
		return
	}
	l := a.loop
	if !l.successes.before.Alone() && !l.hasBackgroundFaults() {
		a.servers = a.progress.served
	}
	a.reachesShare = l.hasBackgroundFaults() || float64(l.counts.ok) > leastShare*float64(l.counts.ok+l.counts.fail+l.counts.info)
	a.failover, a.episodeBegan = max(l.traits.Failover, time.Second), now
	a.progress.since, a.progress.served = now, map[string]bool{}
}

func (a *adaptive) end() time.Duration { return a.loop.nemesis.offset + a.loop.options.Duration }

// unfinished reports whether the workload must go on although its duration is over.
func (a *adaptive) unfinished(now time.Duration) bool {
	s := a.loop.nemesis
	l := s.lanes[0]
	replaying := len(a.script) > 0 || a.script != nil && l.next < len(l.plan)
	return s.running && (!l.idle() || replaying || len(a.required) > 0 && now < a.end()+a.loop.options.Overtime)
}

// extend appends the next fault to the lane if it is due. Otherwise it returns the latest time at which to call it
// again; the loop also calls it after every event.
func (a *adaptive) extend(l *lane, now time.Duration) (wake time.Duration) {
	if a.script != nil {
		return a.extendFromScript(l, now)
	}
	if len(a.rest) > 0 && (now >= a.end() || now-a.lastOK > followUpGap) {
		a.rest, a.cued = nil, 0
	}
	if len(a.rest) == 0 {
		a.setLull(false)
		if !a.nextEpisode(now) {
			return now + pollInterval
		}
	}
	next := a.rest[0]
	if a.cued == 0 {
		if next.after == whenServing && !a.serving(now, a.previous.Targets) {
			if now-a.progress.since > followUpGap {
				a.rest = nil
			}
			return now + pollInterval
		}
		a.cued = now
	}
	if now < a.cued+next.delay {
		return a.cued + next.delay
	}
	a.move, a.rest, a.cued = next, a.rest[1:], 0
	at := now - a.loop.nemesis.offset
	planned := nemesis.Planned{ID: len(l.plan) + 1, Seed: a.loop.options.Seed, Fault: next.fault, At: at, HealAt: at,
		Brief: !next.hold.full}
	if next.after != whenRecovered {
		planned.Follows = a.previous.ID
	}
	l.plan = append(l.plan, planned)
	return now
}

// nextEpisode chooses the next episode if the cluster is ready for one.
func (a *adaptive) nextEpisode(now time.Duration) bool {
	o, elapsed := a.loop.options, now-a.loop.nemesis.offset
	first := a.previous.ID == 0
	switch {
	case now >= a.end() && len(a.required) == 0, !first && (!a.recovered(now) || a.starved(now)):
		return false
	case o.MaxReign > 0 && a.loop.selfExits == 0 && elapsed < min(o.WarmUp+o.MaxReign, o.Duration/2):
		return false // faults come so often that no later leader may last until it exits by itself
	}
	if a.turn != nil {
		a.turn.spent += (now - a.episodeBegan).Seconds() / a.turn.share
	}
	a.turn, a.episodeBegan = nil, now
	d := dice{Rand: random.Stream(o.Seed, fmt.Sprint("episode ", len(a.loop.nemesis.lanes[0].plan))), failover: a.failover,
		elapsed: elapsed}
	// A required fault that keeps missing alternates with the other faults, so that it does not take all the time.
	if len(a.required) > 0 && (a.move.fault != a.required[0] || now >= a.end()) {
		fault := a.required[0]
		a.required = append(a.required[1:], fault)
		a.rest = episode{{fault: fault, hold: hold{atLeast: time.Duration(a.misses[fault]) * a.failover, full: true}}}
		return true
	}
	turn, fault := a.rotation.next(elapsed, o.Duration-elapsed)
	if turn == nil {
		return false
	}
	d.earlier = turn.episodes - 1
	a.turn, a.rest = turn, turn.plan(d, fault)
	if i := slices.IndexFunc(a.rest, func(m move) bool { return a.plans[m.fault].Fault == "" }); i >= 0 {
		a.rest = a.rest[:i]
	}
	return true
}

// extendFromScript is extend for a recorded schedule.
func (a *adaptive) extendFromScript(l *lane, now time.Duration) (wake time.Duration) {
	if len(a.script) == 0 || a.script[0].Follows != a.previous.ID {
		a.setLull(false)
	}
	if len(a.script) == 0 {
		return workload.Never
	}
	next := a.script[0]
	if at := a.loop.nemesis.offset + next.At + a.drift; now < at {
		return at
	}
	followsUp := next.Follows != 0 && next.Follows == a.previous.ID && now-a.lastOK <= followUpGap
	if a.previous.ID != 0 && !followsUp && !a.recovered(now) {
		return now + pollInterval
	}
	a.move, a.script = move{fault: next.Fault, hold: hold{full: !next.Brief}}, a.script[1:]
	l.plan = append(l.plan, next)
	return now
}

// prepare adjusts a fault for one schedule entry: it bounds the wait for an optional disk fault, and aims a follow-up
// at the targets of the fault that it follows.
func (a *adaptive) prepare(f nemesis.Fault, p nemesis.Planned) nemesis.Fault {
	if a == nil {
		return f
	}
	if f.Class == nemesis.ClassDisk && a.plans[f.Name].Optional {
		f = f.Within(diskPatience + a.loop.traits.Restart(a.loop.options.Nodes) + a.loop.traits.Failover)
	}
	return f.Following(a.targets[p.Follows])
}

// retry returns whether and when to try a skipped fault again that was first tried at since.
func (a *adaptive) retry(since, now time.Duration) (at time.Duration, ok bool) {
	return now + retryEvery, now-since < time.Second+2*a.failover
}

// recorded updates the schedule's state with an event that the scheduler is about to record.
func (a *adaptive) recorded(e nemesis.Event, p nemesis.Planned) {
	if a == nil {
		return
	}
	if e.Phase == nemesis.Heal {
		a.healed(e)
		return
	}
	a.previous, a.targets[e.ID], a.progress = e, e.Targets, newProgress(e.End+a.move.hold.atLeast)
	a.window, a.met = checker.CoverageRow{Fault: e.Fault, KeepsQuorum: a.plans[e.Fault].KeepsQuorum, Windows: 1, Owed: 1,
		Under: checker.Tries{}}, false
	if a.script != nil {
		a.drift = max(a.drift, e.Start-a.loop.nemesis.offset-p.At)
	}
	if e.Result == nemesis.ResultInstalled {
		a.covered.add(e)
		if a.plans[e.Fault].Optional {
			a.misses[e.Fault] = 0
		}
		return
	}
	a.setBurst(false)
	a.limitFocus(workload.Never)
	a.rest, a.move.hold, a.progress = nil, hold{}, newProgress(e.End)
	if e.Reason == nemesis.ErrNoLeader.Error() {
		return
	}
	if a.misses[e.Fault]++; a.rotation != nil && (a.misses[e.Fault] >= mostMisses || e.End-e.Start >= diskPatience) {
		a.rotation.drop(e.Fault)
	}
}

func (a *adaptive) healed(e nemesis.Event) {
	a.progress, a.load.focusUntil = newProgress(e.End), min(a.load.focusUntil, e.End+focusAfterHealing)
	plan, installed := a.plans[e.Fault], a.previous
	if !a.move.hold.full || !slices.Contains(a.required, e.Fault) {
		return
	}
	joint := !plan.Joint || e.Joint != nil && e.Joint.Killed+e.Joint.Cut > 0
	if installed.Result == nemesis.ResultInstalled && joint && !report.Missed(installed, a.observations) {
		a.required = nemesis.Without(a.required, e.Fault)
	} else {
		a.misses[e.Fault]++
	}
}

// healAt returns when to heal the active fault, given the progress so far. A fault that leaves a quorum is held until
// clients make progress, or until the availability checker would report that they did not.
func (a *adaptive) healAt(active *activeFault, now time.Duration) time.Duration {
	h, installed := a.move.hold, active.event
	earliest := min(installed.End+h.atLeast, max(a.end(), installed.End))
	if a.script != nil {
		earliest = installed.Start + active.recorded
	}
	satisfied := a.progress.writes >= h.writes && (a.met || !h.full)
	cutShort := !h.full && now >= a.end() && now < a.progress.since
	switch {
	case now < earliest || satisfied || cutShort:
		return earliest
	case h.full || a.window.KeepsQuorum && active.fault.Class != nemesis.ClassClock:
		return earliest + a.outage()
	}
	return earliest + 3*a.failover
}
