package runner

import (
	"slices"
	"time"

	"coup/checker"
	"coup/history"
)

// progress records the activity of clients and nodes since a point in time.
type progress struct {
	since  time.Duration
	ok     int
	writes int
	served map[string]bool // the nodes at which an operation succeeded
	// applied is the highest applied index in the first round of observations, which all nodes must reach.
	applied  uint64
	observed bool // there was such a round
	caughtUp bool // in the latest round all nodes answered, agreed on a leader and had reached applied
}

func newProgress(since time.Duration) progress {
	return progress{since: since, served: map[string]bool{}}
}

func (p *progress) completed(op *history.Op) {
	if op.Invoke < p.since || op.Outcome != history.OK {
		return
	}
	p.ok++
	p.served[op.Asked] = true
	if op.F.Changes() {
		p.writes++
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

// leastOK and leastWrites are how many operations, and how many writes among them, must succeed between two episodes.
const (
	leastOK     = 10
	leastWrites = 3
)

// recovered reports whether the cluster is ready for the next episode. If clients make no progress, it waits until the
// availability checker would report that, so that a new fault never hides an outage.
func (a *adaptive) recovered(now time.Duration) bool {
	l, p := a.loop, &a.progress
	waited, working := now-p.since, p.ok >= leastOK && p.writes >= leastWrites
	switch {
	case l.hasBackgroundFaults(): // background faults may keep some node down at all times
		return working || waited > a.outage()
	case !working:
		return waited > a.outage()+l.traits.Restart(l.options.Nodes)
	case !p.caughtUp:
		return waited > l.settleTimeout()
	}
	return a.serving(now, l.nodes)
}

// serving reports whether the nodes serve clients again. It waits only for nodes that served before the first fault,
// and only for a while, since a system may choose where it serves.
func (a *adaptive) serving(now time.Duration, nodes []string) bool {
	p := &a.progress
	if len(a.servers) == 0 || now-p.since > 2*time.Second+a.failover {
		return p.writes > 0 && (p.caughtUp || a.loop.hasBackgroundFaults())
	}
	return !slices.ContainsFunc(nodes, func(node string) bool { return a.servers[node] && !p.served[node] })
}

// leastShare is the share of all operations that should take effect in a run.
const leastShare = 0.6

// starved reports whether clients need more time without a fault. That time is at most as long as the last episode was.
func (a *adaptive) starved(now time.Duration) bool {
	c := &a.loop.counts
	return a.reachesShare && now-a.progress.since < a.progress.since-a.episodeBegan &&
		float64(c.ok) < leastShare*float64(c.ok+c.fail+c.info)
}

// outage is slightly longer than the time without progress that the availability checker allows.
func (a *adaptive) outage() time.Duration {
	return checker.MaxGap + 2*a.loop.traits.Failover + 2*a.loop.options.OpTimeout
}
