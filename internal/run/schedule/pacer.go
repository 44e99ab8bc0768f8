package schedule

import (
	"time"

	"coup/checker"
	"coup/checker/progress"
	"coup/checker/record"
	"coup/history"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/player"
	"coup/nemesis/strategy"
	"coup/workload"
)

// A pacer times faults by how the cluster responds: it holds each one until clients have made progress, and knows when
// the cluster has recovered. The adaptive schedule and its replay embed it, and differ in how they choose the faults.
type pacer struct {
	writers writers

	spec   Spec
	run    Run
	faults map[string]nemesis.Fault
	plans  map[string]record.Plan
	lane   *Lane
	load   loadShape
	start  time.Duration // when the workload began
	// reserved is as in Baseline.
	reserved time.Duration

	hold     strategy.Hold // of the current fault
	window   progress.CoverageRow
	tested   bool             // window has enough operations
	previous nemesis.Event    // the latest install event
	targets  map[int][]string // by fault ID
	injected map[string]int   // faults with a proven effect, by name

	status   Status
	progress clientProgress  // since the current hold began to count, or since the last healing
	failover time.Duration   // from a fault of the leader to the next successful write, as measured
	measured bool            // this cluster has measured a failover
	lastOK   time.Duration   // when an operation last succeeded
	ok, all  int             // successful and completed operations
	servers  map[string]bool // the nodes that served clients concurrently before the first fault
}

func newPacer(spec Spec, run Run) pacer {
	p := pacer{spec: spec, run: run, faults: spec.ByName(), plans: map[string]record.Plan{}, lane: new(Lane),
		load: loadShape{notify: run.Notify, mayChangeRate: spec.Bursts}, targets: map[int][]string{},
		injected: map[string]int{}, status: Status{Nodes: run.Nodes}, progress: newProgress(0)}
	for _, plan := range spec.Requirements() {
		p.plans[plan.Fault] = plan
	}
	return p
}

// end returns when the workload's duration is over.
func (p *pacer) end() time.Duration { return p.start + p.spec.Duration - p.reserved }

// Lanes implements Schedule.
func (p *pacer) Lanes() []*Lane { return []*Lane{p.lane} }

// Begin implements Schedule.
func (p *pacer) Begin(b Baseline) {
	if !b.OneServer && !p.spec.Background {
		p.servers = p.progress.served
	}
	p.start, p.failover = b.Start, max(p.run.Traits.Failover, initialFailover)
	p.reserved = b.Reserved
	p.progress.since, p.progress.served = b.Now, map[string]bool{}
}

// enqueue makes an entry the next fault.
func (p *pacer) enqueue(entry nemesis.Planned, hold strategy.Hold) {
	p.lane.plan, p.hold = append(p.lane.plan, entry), hold
}

// next returns the enqueued fault if it is due, and then shapes the load for it. It bounds the wait for an optional
// disk fault, and aims a follow-up at the targets of the fault that it follows.
func (p *pacer) next(now time.Duration) (*Step, time.Duration) {
	entry, at := p.lane.due(p.start, now)
	if entry == nil {
		return nil, at
	}
	f := catalogue.AsRecorded(p.faults[entry.Fault], *entry)
	f = player.Paced(f, p.failover, p.end()-now).AimedAt(entry.Prefer)
	if f.Class == nemesis.ClassDisk && p.plans[f.Name].Optional {
		f = f.Within(diskPatience + p.run.Traits.Restart(p.spec.Nodes) + p.run.Traits.Failover)
	}
	p.load.set(strategy.Load(entry.Load), now+focusFailovers*p.failover)
	return &Step{*entry, f.Following(p.targets[entry.Follows])}, at
}

// Retry implements Schedule. A fault waits for about one election.
func (p *pacer) Retry(l *Lane, since, now time.Duration) bool {
	l.retryAt = now + noLeaderRetry
	return now-since < time.Second+2*p.failover
}

// Injected implements Schedule.
func (p *pacer) Injected(l *Lane, e nemesis.Event, _ time.Duration) {
	l.advance()
	if e.Result == nemesis.ResultInstalled {
		p.injected[e.Fault]++
	} else {
		p.hold = strategy.Hold{}
		p.load.endBurst()
		p.load.endFocusAt(workload.Never)
	}
	p.previous, p.targets[e.ID], p.progress = e, e.Targets, newProgress(e.End+p.hold.AtLeast)
	p.window, p.tested = progress.CoverageRow{Fault: e.Fault, KeepsQuorum: p.plans[e.Fault].KeepsQuorum, Windows: 1,
		Owed:  1,
		Under: progress.Tries{}}, false
}

// healAt returns when to heal the active fault, which stays until earliest in any case. A fault that leaves a quorum is
// held until clients make progress, or until the availability checker would report that they did not.
func (p *pacer) healAt(earliest, now time.Duration) time.Duration {
	if p.combining(p.lane) {
		p.load.follow(p.lane.Active.Load, now+focusFailovers*p.failover)
		return now + pollInterval
	}
	if active := p.lane.Active; player.RecordsActions(p.faults[active.Install.Fault]) {
		earliest = active.Stepped // its stages decide how long it takes
	}
	satisfied := p.progress.writes >= p.hold.Writes && (p.tested || !p.hold.Tested)
	// A stall that ended with the run would be reported as one that the cluster has waited for.
	cutShort := !p.hold.Tested && now >= p.end() && now < p.progress.since && !p.faults[p.window.Fault].Stalls
	switch {
	case now < earliest || satisfied || cutShort:
		return earliest
	case p.hold.Tested || p.window.KeepsQuorum && p.lane.Active.Fault.Class != nemesis.ClassClock:
		return earliest + p.outage()
	}
	return earliest + holdFailovers*p.failover
}

// combining reports whether the lane's active fault is a combination that has stages left.
func (p *pacer) combining(l *Lane) bool {
	return l.Active.Incomplete && player.RecordsActions(p.faults[l.Active.Install.Fault])
}

// Healing implements Schedule.
func (p *pacer) Healing(*Lane) { p.load.endBurst() }

// Healed implements Schedule.
func (p *pacer) Healed(_ *Lane, _, heal nemesis.Event) {
	if heal.Combination != nil { // a script knows its targets only now
		p.targets[heal.ID] = heal.Targets
	}
	p.progress = newProgress(heal.End)
	p.load.healed(heal.End)
}

// Invoked implements Schedule.
func (p *pacer) Invoked() func(*history.Op, time.Duration) { return p.completed }

// completed counts an operation toward the recovery of the cluster, or toward the hold of the active fault.
func (p *pacer) completed(op *history.Op, now time.Duration) {
	if p.all++; op.Outcome == history.OK {
		p.ok, p.lastOK = p.ok+1, now
	}
	writes := p.progress.writes
	p.progress.completed(op)
	p.progress.noteSilence(op, p.run.OpTimeout)
	p.writers.add(op)
	p.load.endFocusAt(now)
	active := p.lane.Active
	if active == nil || active.Healing || op.Invoke < active.Install.End {
		return
	}
	if h := &p.hold; h.Backlog > 0 && op.Outcome == history.OK && op.F.Changes() {
		if h.Backlog--; h.Backlog == 0 {
			h.AtLeast, h.Writes = 0, 0
			return
		}
	}
	if writes == 0 && p.progress.writes == 1 && p.hold.AtLeast == 0 && !p.spec.Background &&
		catalogue.RoleOf(active.Install).Is == nemesis.RoleLeader && !active.Install.Custom() {
		p.noteFailover(now - active.Install.End)
	}
	if p.hold.Tested && !p.tested {
		p.window.Met(op, true)
		plan := record.Plan{Fault: p.window.Fault, Count: 1, KeepsQuorum: p.window.KeepsQuorum}
		p.tested = !checker.Unmet(plan, p.window, p.run.Coverage)
	}
}

// Polled implements Schedule.
func (p *pacer) Polled(s Status) {
	p.status = s
	p.progress.observe(s.Responses, s.Agreed)
}
