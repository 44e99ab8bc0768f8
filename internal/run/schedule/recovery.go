package schedule

import (
	"slices"
	"time"

	"coup/checker"
	"coup/history"
	"coup/internal/judge/requests"
)

// A service is a set of kinds of operations.
type service uint8

const (
	reads service = 1 << iota
	changes
)

// progress records the activity of clients and nodes since a point in time.
type progress struct {
	since  time.Duration
	ok     int
	writes int
	served map[string]service // what has succeeded at each node
	// applied is the highest applied index in the first round of observations, which all nodes must reach.
	applied  uint64
	observed bool // there was such a round
	caughtUp bool // in the latest round all nodes answered, agreed on a leader and had reached applied
}

func newProgress(since time.Duration) progress {
	return progress{since: since, served: map[string]service{}}
}

func (p *progress) completed(op *history.Op) {
	if op.Invoke < p.since || op.Outcome != history.OK {
		return
	}
	p.ok++
	if op.F.Changes() {
		p.writes++
	}
	if requests.Changes(op) { // unlike a transaction that only reads
		p.served[op.Asked] |= changes
	} else {
		p.served[op.Asked] |= reads
	}
}

// observe records a round of observations. agreed means that all nodes responded and follow one leader.
func (p *progress) observe(round []checker.Observation, agreed bool) {
	if len(round) == 0 || round[0].Asked < p.since {
		return
	}
	if !p.observed {
		for _, o := range round {
			p.applied = max(p.applied, o.Applied)
		}
	}
	p.observed = true
	p.caughtUp = agreed && !slices.ContainsFunc(round, func(o checker.Observation) bool { return o.Applied < p.applied })
}

// recovered reports whether the cluster is ready for the next episode. If clients make no progress, it waits until the
// availability checker would report that, so that a new fault never hides an outage.
func (p *pacer) recovered(now time.Duration) bool {
	waited, working := now-p.progress.since, p.progress.ok >= minOK && p.progress.writes >= minWrites
	switch {
	case p.spec.Background: // background faults may keep some node down at all times
		return working || waited > p.outage()
	case !p.calm.over(p.progress, now):
		return false
	case !working:
		return waited > p.outage()+max(p.run.Traits.Restart(p.spec.Nodes), p.run.Traits.Start)
	case !p.progress.caughtUp:
		return waited > p.run.SettleTimeout
	}
	return p.serving(now, p.status.Nodes)
}

// serving reports whether the nodes serve clients again. It waits only for nodes that served before the first fault,
// and only for a while.
func (p *pacer) serving(now time.Duration, nodes []string) bool {
	if !p.spec.Background && !p.calm.over(p.progress, now) {
		return false
	}
	if len(p.servers) == 0 || now-p.progress.since > servingPatience+p.failover {
		return p.progress.writes > 0 && (p.progress.caughtUp || p.spec.Background)
	}
	return !slices.ContainsFunc(nodes, func(n string) bool { return p.servers[n] != 0 && p.progress.served[n] == 0 })
}

// outage is slightly longer than the time without progress that the availability checker allows.
func (p *pacer) outage() time.Duration {
	return checker.MaxGap + 2*p.run.Traits.Failover + 2*p.run.OpTimeout
}

// outageAfterRound is like outage, but includes the time that is excused for the recovery from a round.
func (p *pacer) outageAfterRound() time.Duration {
	return p.outage() + p.run.SettleTimeout + max(p.run.Traits.Restart(p.spec.Nodes), p.run.Traits.Start)
}
