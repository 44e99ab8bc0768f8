package runner

import (
	"fmt"
	"slices"
	"time"

	"coup/checker/progress"
	"coup/internal/format"
	"coup/internal/run/health"
	"coup/workload"
)

const (
	stepCatchUp = "wait to settle"
	stepResume  = "check recovery"
	stepHealth  = "probe health"
	// nudgeEvery is how often clients work for a moment while only the applied indexes differ.
	nudgeEvery = 3 * time.Second
	// finalSuccesses is how often in a row each node must serve each of its operations at the end of a run.
	finalSuccesses = 5
	// aloneTime is how long the final probe runs without the workload, and thus without conflicts.
	aloneTime = time.Second
)

// finalWork is the phase in which clients and the health probe show that the cluster serves requests again.
func (l *loop) finalWork(load workload.Load) {
	l.checkResumption(load)
	l.checkHealth(load)
	// Agreement before a new write proves little: after a restart, the nodes may share an old index until the leader
	// commits an entry.
	if _, simulated := l.world.(Simulation); !simulated && l.monitor.committed > 0 && len(l.missed) == 0 {
		begun := l.world.Now()
		if left := l.awaitCatchUp(load); !left.none() && !l.broken() {
			l.begin(stepCatchUp)
			l.failed(stepCatchUp, left.text, begun)
		}
	}
}

// await calls ask until owed returns no obligation, a goal is missed, or the run is broken. It returns what is left.
func (l *loop) await(owed func() obligation, ask func(obligation, deadline)) obligation {
	limits := map[health.Obligation]deadline{}
	missed := len(l.missed)
	for {
		o := owed()
		if o.none() || l.broken() {
			return o
		}
		limit, known := limits[o.Obligation]
		if !known {
			limit = l.confirmingDeadline(l.bound(o.Duty))
			limits[o.Obligation] = limit
		}
		if l.overdue(o, limit) {
			l.giveUpOn(o, limit)
		}
		if len(l.missed) > missed {
			return o
		}
		ask(o, limit)
	}
}

// catchUp is the phase in which the healed nodes converge. It reports whether they did.
func (l *loop) catchUp(load workload.Load) bool {
	if s, simulated := l.world.(Simulation); simulated {
		return l.settle(s)
	}
	begun := l.begin(stepCatchUp)
	if left := l.awaitCatchUp(load); !left.none() {
		l.failed(stepCatchUp, left.text, begun)
		return false
	}
	state := "responding"
	if applied := l.round.Nodes[0].Applied; applied > 0 {
		state = fmt.Sprint("applied index ", applied)
	}
	l.done(stepCatchUp, format.Of(len(l.round.Nodes), "node")+" "+state, begun)
	return true
}

// awaitCatchUp records the status of the nodes until they have caught up.
//
// Some systems update the index that they report only with the next write, as etcd does after it installs a snapshot.
// So the load continues now and then, except for raftnode, which must catch up without it.
func (l *loop) awaitCatchUp(load workload.Load) obligation {
	begun := l.world.Now()
	nudged := begun
	lag := l.agreement(true)
	left := l.await(func() obligation {
		owed := obligation{health.Obligation{Duty: health.CatchUp}, unresponsive(nil)}
		if round := l.round.Nodes; len(round) > 0 && round[0].Asked >= begun {
			owed.shortfall = lag()
		}
		return owed
	}, func(_ obligation, limit deadline) {
		if now := l.world.Now(); now >= nudged+nudgeEvery && l.lacks(disagreement).none() && !l.traits.AdminAPI {
			l.drive(load, now+pollInterval)
			l.drain()
			nudged = l.world.Now()
		}
		l.monitor.forget() // record what each node has applied now
		l.step(min(limit.end(), l.injector.act(l.world.Now())))
	})
	if left.none() {
		l.awaitComparison()
	}
	return left
}

// checkResumption runs the workload until every operation type has succeeded again, and every node that served before
// serves again. If something never succeeds, the checker decides what that means.
func (l *loop) checkResumption(load workload.Load) {
	l.timeline.Again = l.world.Now()
	l.phase()
	l.successes.disturb(l.timeline.Again)
	l.notify(workload.Recovered)
	if l.probe.reconnectClients != nil { // old connections would hide a node that accepts no new ones
		l.probe.reconnectClients()
	}
	if l.hasBackgroundFaults() { // they have excused everything so far
		l.startProbeAtMembers()
	}
	begun := l.begin(stepResume)
	var missing []progress.Lack
	l.await(func() obligation {
		missing = l.missing()
		return resumption(missing)
	}, func(owed obligation, _ deadline) {
		nodes := owed.nodes
		if slices.ContainsFunc(missing, func(lack progress.Lack) bool { return lack.Node == "" }) {
			nodes = l.nodes
		}
		load.Ask(nodes)
		l.drive(load, l.world.Now()+pollInterval)
	})
	load.Ask(l.nodes)
	l.drain()
	if len(missing) > 0 {
		l.failed(stepResume, fmt.Sprintf("%s did not succeed", missing[0]), begun)
		return
	}
	l.done(stepResume, "every operation type succeeded", begun)
}

// resumption returns the obligation to make up for some lacks. Each success makes it a new one, so that slow progress
// extends its limit.
func resumption(missing []progress.Lack) obligation {
	if len(missing) == 0 {
		return obligation{}
	}
	successes := 0
	for _, lack := range missing {
		successes += lack.Owed
	}
	return obligation{health.Obligation{Duty: health.Resume, What: fmt.Sprint(successes, missing)},
		shortfall{fmt.Sprint(missing), idleNodes(missing)}}
}

// checkHealth probes until the cluster has met the obligations of single requests, or one is overdue.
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
	owed := func() obligation {
		owed := p.owed(l.world.Now())
		if c, can := load.(workload.Confirmer); owed.none() && can && c.Confirming() {
			owed.text = "a suspicion of the workload"
		}
		return owed
	}
	p.beside = false
	if owed().none() {
		return
	}
	begun := l.begin(stepHealth)
	l.drive(p, begun+aloneTime)
	p.beside = true // the workload shows which nodes serve
	left := l.await(owed, func(obligation, deadline) {
		load.Ask(p.LoadNodes(l.world.Now()))
		l.drive(load, l.world.Now()+pollInterval)
	})
	p.beside = false
	load.Ask(l.nodes)
	l.drain()
	if len(l.missed) > 0 {
		l.failed(stepHealth, left.text+" keeps failing", begun)
		return
	}
	l.drive(p, l.world.Now()+aloneTime) // for the refusals of this step
	l.drain()
	l.done(stepHealth, "", begun)
}
