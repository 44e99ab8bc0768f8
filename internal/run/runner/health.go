package runner

import (
	"slices"
	"time"

	"coup/checker"
	"coup/checker/excuses"
	"coup/checker/model"
	"coup/checker/progress"
	"coup/checker/record"
	"coup/history"
	"coup/internal/judge"
	"coup/internal/run/health"
	"coup/internal/run/schedule"
	"coup/nemesis"
	"coup/workload"
)

const (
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

	wait        *healthWait   // nil unless a fault is waiting
	validUntil  time.Duration // of the latest check since a fault
	afterScript bool          // the latest fault was a script
	lagWaived   bool          // nodes have failed to catch up, and the record shows it
}

// An obligation is something that the cluster has yet to show. Each health.Obligation has a time limit of its own.
type obligation struct {
	health.Obligation
	shortfall
}

// A healthWait is a check that delays a fault.
type healthWait struct {
	limit   *deadline // nil until something is owed
	catchUp *rollCall // nil once the nodes have caught up, or if they need not
}

func (p *prober) completed(request workload.Op, done *history.Op) { p.Observe(request, *done) }

func (p *prober) observed(round []record.Observation) {
	for _, o := range round {
		if o.Error == "" {
			p.Responded(o.Node, o.Asked)
		}
	}
}

func (p *prober) faulted(e nemesis.Event) {
	p.endWait()
	p.validUntil = 0
	p.afterScript = e.Combination != nil
	if e.Phase == nemesis.Install && e.Result != nemesis.ResultSkipped && !judge.Installed(e).Routine {
		p.Injected(e.ID, e.Start)
		if p.afterScript {
			p.RoundBegan(e.ID)
		}
	}
	// An injection that failed has no event for its healing.
	if slices.ContainsFunc(p.injector.lanes, func(l *lane) bool { return l.Active != nil && l.id == e.ID }) {
		return
	}
	if e.Phase == nemesis.Heal && len(e.Actions()) > 0 {
		p.RoundHealed(e.ID, e.End, disturbances(e))
	} else {
		p.Healed(e.ID, e.End)
	}
}

// disturbances returns when the actions of a script excused refusals.
func disturbances(heal nemesis.Event) (all []record.Span) {
	for _, a := range heal.Actions() {
		if a.Operation == "" { // maintenance excuses none
			all = append(all, record.Span{From: a.Install.Start, To: a.Heal.End})
		}
	}
	return all
}

// owed returns the first obligation that the probe has found.
func (p *prober) owed(now time.Duration) obligation {
	owed := obligation{Obligation: p.Owed(now)}
	owed.text = owed.What
	if owed.Duty == health.BeReliable { // suspects come and go, so they share one limit
		owed.Obligation = health.Obligation{Duty: owed.Duty}
	}
	return owed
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
	l.probe.throttles = !model.PropertiesOf(l.options.Model()).Leases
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
		if lane.Active == nil || lane.Busy || now < excuses.FailedOverAt(lane.Active.Fault, l.traits.Failover) {
			continue
		}
		if l.injector.alone(lane) && l.injector.faults[lane.fault].KeepsQuorum {
			return nemesis.Without(excuses.Survivors(l.injector.claims.members, lane.Active.Fault), l.traits.Witnesses...)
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
	if !p.beside && (!p.afterScript || state == schedule.NotAwaited) || l.hasBackgroundFaults() || now < p.validUntil {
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
	p.SetLagging(!lag.none() && !p.afterScript)
	owed := p.owed(now)
	if l.hold.owed = owing(owed, lag); owed.Duty != health.None || !lag.none() {
		if p.wait.limit == nil {
			p.wait.limit = new(l.confirmingDeadline(l.healthBound()))
		}
		if !l.overdue(owed, *p.wait.limit) {
			return false
		}
		l.giveUpOn(owed, *p.wait.limit)
		p.lagWaived = p.lagWaived || !lag.none()
		if !lag.none() && l.lacks(unresponsive).none() { // the checkers find a silent node in its status
			p.wait.limit.miss(progress.GoalSettled, lag)
		}
		if l.stopIfUnavailable() {
			return false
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

// bound returns the time limit of a duty.
func (l *loop) bound(d health.Duty) time.Duration {
	switch d {
	case health.CatchUp:
		return max(l.settleTimeout(), l.excusedFor(l.nodes, nil))
	case health.Resume: // a node may accept connections while it recovers
		return max(finalBound+2*l.traits.Failover, l.traits.Start)
	}
	return l.healthBound()
}

// overdue reports whether to stop waiting for an obligation. A share of failures that may be chance gets more requests.
func (l *loop) overdue(owed obligation, limit deadline) bool {
	if owed.Duty == health.BeReliable && l.probe.Undecided() {
		limit.lasts *= undecidedLimits
	}
	return (owed.Duty != health.Resume || l.excusedFor(owed.nodes, l.successes.first) <= 0) && limit.over()
}

// giveUpOn stops waiting for an overdue obligation, and records the missed goal unless the checkers find it in the
// history.
func (l *loop) giveUpOn(owed obligation, limit deadline) {
	l.probe.Waive(owed.Duty)
	switch owed.Duty {
	case health.CatchUp:
		limit.miss(progress.GoalSettled, owed.shortfall)
	case health.Resume:
		limit.miss(progress.GoalRecovered, owed.shortfall)
	case health.Accept:
		if l.timeline.Again > 0 {
			limit.miss(progress.GoalRepeated, owed.shortfall)
		}
	case health.BeReliable: // only the probe knows which requests it sent at a low rate
		if node, failing := l.probe.Failing(); failing != "" {
			limit.miss(progress.GoalReliable, shortfall{failing, []string{node}})
		}
	}
}

// settleTimeout is how long the nodes may take to catch up after a fault.
func (l *loop) settleTimeout() time.Duration {
	return max(settleBound+2*l.traits.Failover+l.traits.Restart(l.options.Nodes), l.traits.Start)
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
