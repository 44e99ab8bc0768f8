package runner

import (
	"slices"
	"time"

	"coup/checker"
	"coup/checker/progress"
	"coup/checker/record"
	"coup/history"
	"coup/internal/judge"
	"coup/internal/judge/duty"
	"coup/internal/run/health"
	"coup/internal/run/schedule"
	"coup/nemesis"
	"coup/workload"
)

const (
	stepHealth = "probe health"
	// finalSuccesses is how often in a row each node must serve each of its operations at the end of a run.
	finalSuccesses = 5
	// aloneTime is how long the final probe runs without the workload, and thus without conflicts.
	aloneTime = time.Second
	// undecidedLimits is how many times its limit a share of failures may be measured.
	undecidedLimits = 4
	// healthyFor is how long the result of a check between two faults stays valid.
	healthyFor = 2 * pollInterval
)

// A prober connects the health probe to the loop. It is a tracker.
type prober struct {
	*health.Probe
	injector *injector
	// beside means that the probe may send requests while the workload runs. A simulated run allows that only at its
	// end, so that its seed keeps its faults and operations.
	beside    bool
	throttles bool // the workload may be slowed down, since it has no leases to renew
	// reconnectClients replaces the connections that the probe shares with the workload. It is nil if they must stay.
	reconnectClients func()

	wait       *healthWait   // nil unless a fault is waiting
	validUntil time.Duration // of the latest check since a fault
	afterRound bool          // the latest fault was a round
	lagWaived  bool          // nodes have failed to catch up, and the record shows it
}

// A healthWait is a check that delays a fault.
type healthWait struct {
	limit   *deadline // nil until something is owed
	catchUp *rollCall // nil once the nodes have caught up, or if they need not
}

func (p *prober) completed(request workload.Op, done *history.Op) { p.Observe(request, *done) }

func (p *prober) observed(round []checker.Observation) {
	for _, o := range round {
		if o.Error == "" {
			p.Responded(o.Node, o.Asked)
		}
	}
}

func (p *prober) faulted(e nemesis.Event) {
	p.endWait()
	p.validUntil = 0
	p.afterRound = e.Combination != nil
	if e.Phase == nemesis.Install && e.Result != nemesis.ResultSkipped && !judge.Installed(e).Routine {
		p.Injected(e.ID, e.Start)
	}
	// An injection that failed has no event for its healing.
	if !slices.ContainsFunc(p.injector.lanes, func(l *lane) bool { return l.Active != nil && l.id == e.ID }) {
		p.Healed(e.ID, e.End)
	}
}

func (p *prober) endWait() {
	p.wait = nil
	p.End()
}

// startProbe makes the probe follow a load. Background faults excuse everything, so it then starts after them.
func (l *loop) startProbe(load workload.Load) {
	_, simulated := l.world.(Simulation)
	l.probe.Follow(load)
	l.probe.beside = !simulated
	l.probe.throttles = !checker.PropertiesOf(l.options.Model()).Leases
	if simulated { // only the probe's own requests could meet these
		l.probe.Waive(health.BeReliable)
		l.probe.Waive(health.Accept)
	} else {
		l.track(&l.responsive)
	}
	if !l.hasBackgroundFaults() {
		l.track(&l.probe)
	}
}

// startProbeAtMembers starts the probe after background faults, which may have changed the membership.
func (l *loop) startProbeAtMembers() {
	members := l.nodes
	if s, changes := l.world.(interface{ FinalMembers() []string }); changes {
		members = s.FinalMembers()
	}
	l.recordIncident(record.Incident{Kind: record.IncidentMembers, At: l.world.Now(), Nodes: members})
	l.probe.SetMembers(members)
	l.track(&l.probe)
}

// sendProbe sends the probe's next request beside the workload, if one is due and no fault excuses its failure.
func (l *loop) sendProbe(now time.Duration) {
	if !l.probe.beside {
		return
	}
	if !l.injector.idle() {
		survivors := l.survivors(now)
		if len(survivors) == 0 {
			return
		}
		l.probe.FailedOver(survivors)
	}
	l.probe.Ask(l.nodes)
	if op, due := l.probe.Due(now); due {
		l.submit(&l.probe, op)
	}
}

// survivors returns the nodes that must serve every key by now although a fault is active, or nil.
func (l *loop) survivors(now time.Duration) []string {
	for _, lane := range l.injector.lanes {
		if lane.Active == nil || lane.Busy || now < duty.FailedOverAt(lane.Active.Fault, l.traits.Failover) {
			continue
		}
		if l.injector.alone(lane) && l.injector.faults[lane.fault].KeepsQuorum {
			return nemesis.Without(duty.Survivors(l.injector.claims.members, lane.Active.Fault), l.traits.Witnesses...)
		}
	}
	return nil
}

// beginCheck starts a check on new connections.
func (l *loop) beginCheck(scope health.Scope) {
	if clients, real := l.world.(interface{ retire(process int) }); real {
		if former, ok := l.probe.Reconnect(); ok {
			clients.retire(former)
		}
	}
	l.probe.Ask(l.nodes)
	l.probe.Begin(l.world.Now(), scope)
}

// healthy reports whether the next fault may begin. That would excuse a failure, and a restart might cure it, so it
// waits until the cluster has met its obligations or they are overdue.
func (l *loop) healthy(now time.Duration, state schedule.Recovery) bool {
	p := &l.probe
	if !p.beside && (!p.afterRound || state == schedule.NotAwaited) || l.hasBackgroundFaults() || now < p.validUntil {
		return true
	}
	if p.wait == nil {
		l.beginWait(state)
	}
	var lag shortfall
	if p.wait.catchUp != nil && state == schedule.CatchingUp {
		lag = p.wait.catchUp.take(l.writers.required(l.round.Nodes))
	}
	if lag.none() {
		p.wait.catchUp = nil
	}
	if owed := p.Owed(now); owed.Duty != health.None || !lag.none() {
		if p.wait.limit == nil {
			p.wait.limit = new(l.deadline(l.healthBound()))
		}
		if !l.overdue(owed, *p.wait.limit) {
			return false
		}
		l.giveUpOn(owed, *p.wait.limit)
		p.lagWaived = p.lagWaived || !lag.none()
		if !lag.none() && l.lacks(unresponsive).none() { // the checkers find a silent node in its status
			p.wait.limit.miss(progress.GoalSettled, lag)
		}
	}
	p.endWait()
	p.validUntil = now + healthyFor
	return true
}

func (l *loop) beginWait(state schedule.Recovery) {
	l.probe.wait = new(healthWait)
	if !l.probe.lagWaived {
		l.probe.wait.catchUp = &rollCall{roles: l.traits.Leader, catchUp: true, present: map[string]bool{}}
	}
	l.beginCheck(health.Scope{Recovered: state != schedule.NotAwaited, Servers: l.servers()})
}

// overdue reports whether to stop waiting for an obligation. A share of failures that may be chance gets more requests.
func (l *loop) overdue(owed health.Obligation, limit deadline) bool {
	if owed.Duty == health.BeReliable && l.probe.Undecided() {
		limit.lasts *= undecidedLimits
	}
	return limit.over()
}

// giveUpOn stops waiting for an overdue obligation. The checkers find an outage in the history, but only the probe
// knows which requests it sent at a low rate.
func (l *loop) giveUpOn(owed health.Obligation, limit deadline) {
	l.probe.Waive(owed.Duty)
	if node, failing := l.probe.Failing(); owed.Duty == health.BeReliable && failing != "" {
		limit.miss(progress.GoalReliable, shortfall{failing, []string{node}})
	}
}

// checkHealth ends the recovery check. It probes until the cluster has met all obligations, or one is overdue.
func (l *loop) checkHealth(load workload.Load) {
	if len(l.missed) > 0 || l.broken() {
		return
	}
	p := &l.probe
	scope := health.Scope{Final: true}
	if p.beside {
		scope.Successes = finalSuccesses
	}
	l.beginCheck(scope)
	defer p.End()
	p.beside = false
	if p.Owed(l.world.Now()).Duty == health.None && !confirming(load) {
		return
	}
	begun := l.begin(stepHealth)
	l.drive(p, begun+aloneTime)
	if overdue := l.awaitObligations(load); overdue.Duty != health.None {
		l.failed(stepHealth, overdue.What+" keeps failing", begun)
		return
	}
	l.drive(p, l.world.Now()+aloneTime) // for the refusals of this step
	l.drain()
	l.done(stepHealth, "", begun)
}

// awaitObligations probes beside the workload, which shows which nodes serve. It returns the obligation that was
// missed, if any.
func (l *loop) awaitObligations(load workload.Load) health.Obligation {
	p := &l.probe
	p.beside = true
	defer func() {
		p.beside = false
		load.Ask(l.nodes)
		l.drain()
	}()
	limits := map[health.Obligation]deadline{}
	for !l.broken() {
		owed := p.Owed(l.world.Now())
		if owed.Duty == health.None && !confirming(load) {
			break
		}
		key := owed
		if owed.Duty == health.BeReliable { // suspects come and go, so they share one limit
			key = health.Obligation{Duty: owed.Duty}
		}
		limit, known := limits[key]
		if !known {
			limit = l.deadline(l.healthBound())
			limits[key] = limit
		}
		if owed.Duty == health.Accept && limit.over() {
			limit.miss(progress.GoalRepeated, shortfall{text: owed.What})
		} else if l.overdue(owed, limit) {
			l.giveUpOn(owed, limit)
		}
		if len(l.missed) > 0 {
			return owed
		}
		load.Ask(p.LoadNodes(l.world.Now()))
		l.drive(load, l.world.Now()+pollInterval)
	}
	return health.Obligation{}
}

// confirming reports whether a load needs more time to confirm a suspicion of its own.
func confirming(load workload.Load) bool {
	c, can := load.(workload.Confirmer)
	return can && c.Confirming()
}

// healthBound returns how long a request must fail from now on until that is an outage.
func (l *loop) healthBound() time.Duration {
	o := l.requirements()
	o.Restart = l.traits.Restart(l.options.Nodes)
	recovered := progress.RecoveredAt(l.pastFaults(), o)
	if recovered > 0 {
		recovered += l.traits.Start
	}
	recovery := max(0, recovered-l.world.Now(), l.excusedFor(l.nodes, l.successes.first))
	return recovery + checker.MaxGap + 2*l.traits.Failover + 2*(health.UnknownPause+l.options.OpTimeout)
}
