package schedule

import (
	"cmp"
	"slices"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/history"
	"coup/internal/catchup"
	"coup/nemesis/strategy"
)

// A Recovery is what a schedule knows about the cluster's recovery from the latest fault.
type Recovery int

// The states of a recovery.
const (
	NotAwaited Recovery = iota // the next fault has a fixed time, so only a sign of trouble delays it
	CatchingUp                 // some node does not respond, follows no leader or lags
	CaughtUp
)

// scriptReadTime is how long clients get to read from the victims of a script, once all have recovered.
const scriptReadTime = 500 * time.Millisecond

// clientProgress records the activity of clients and nodes since a point in time.
type clientProgress struct {
	since   time.Duration
	ok      int
	writes  int
	served  map[string]bool // the nodes at which a request has succeeded
	ignores map[string]bool // the nodes at which the latest change has timed out
	healthy time.Duration   // when the probe first passed; 0 until then
	// target comes from the first round of observations.
	target   catchup.Target
	observed bool // there was such a round
	caughtUp bool // in the latest round all nodes answered, agreed on a leader and had reached target
}

func newProgress(since time.Duration) clientProgress {
	return clientProgress{since: since, served: map[string]bool{}, ignores: map[string]bool{}}
}

func (p *clientProgress) completed(op *history.Op) {
	if op.Invoke < p.since || op.Outcome != history.OK {
		return
	}
	p.ok++
	if op.F.Changes() {
		p.writes++
	}
	p.served[op.Asked] = true
}

// noteSilence records whether a node has responded to a change in time. A refusal is a response.
func (p *clientProgress) noteSilence(op *history.Op, timeout time.Duration) {
	if op.Invoke >= p.since && op.F.Changes() {
		p.ignores[op.Asked] = op.Outcome != history.OK && op.Return-op.Invoke >= timeout*3/4 // clients give up early
	}
}

// observe records a round of observations. agreed means that all nodes responded and follow one leader.
func (p *clientProgress) observe(round []record.Observation, agreed bool) {
	if len(round) == 0 || round[0].Asked < p.since {
		return
	}
	if !p.observed {
		for _, o := range round {
			p.target.Raise(o.Commit, o.Applied)
		}
	}
	p.observed = true
	lags := func(o record.Observation) bool { return !p.target.Reached(o.Applied) }
	p.caughtUp = agreed && !slices.ContainsFunc(round, lags)
}

// recovered reports whether the cluster is ready for the next episode. If clients make no progress, it waits until the
// availability checker would report that, so that a new fault never hides an outage.
func (p *pacer) recovered(now time.Duration) bool {
	waited, working := now-p.progress.since, p.progress.ok >= minOK && p.progress.writes >= minWrites
	switch {
	case p.spec.Background: // background faults may keep some node down at all times
		return working || waited > p.outage()
	case p.recoversFromScript(now):
		return false
	case !working:
		return waited > p.outage()+max(p.run.Traits.Restart(p.spec.Nodes), p.run.Traits.Start)
	case !p.progress.caughtUp:
		return waited > p.run.SettleTimeout-probeLead && p.healthy(now) && waited > p.run.SettleTimeout
	}
	return p.serving(now, p.status.Nodes) && p.healthy(now)
}

// mayHang reports whether a node seems to have stopped responding, so that a follow-up must wait for the probe: its
// restart would cure the node. A follow-up with the cue WhenHealed is aimed at the recovery of the previous targets, so
// those do not count for it.
func (p *pacer) mayHang(cue strategy.Cue) bool {
	if p.spec.Background {
		return false
	}
	recovering := cue == strategy.WhenHealed
	if !recovering && p.progress.writes == 0 {
		return true
	}
	return slices.ContainsFunc(p.status.Nodes, func(node string) bool {
		target := slices.Contains(p.previous.Targets, node)
		if target && recovering {
			return false
		}
		unserved := !p.progress.served[node]
		unresponsive := slices.ContainsFunc(p.status.Responses, func(o record.Observation) bool {
			return o.Node == node && o.Error != "" && o.Asked >= p.progress.since
		})
		return p.progress.ignores[node] || unserved && (unresponsive || target && p.servers[node])
	})
}

func (p *pacer) healthy(now time.Duration) bool {
	state := CatchingUp
	if p.progress.caughtUp {
		state = CaughtUp
	}
	return p.run.Healthy == nil || p.run.Healthy(now, state)
}

// recoversFromScript reports whether the latest fault was a script whose damage has yet to show. Even a follow-up waits
// for that.
func (p *pacer) recoversFromScript(now time.Duration) bool {
	if p.previous.Combination == nil || p.spec.Background {
		return false
	}
	if !p.progress.observed || !p.healthy(now) {
		return true
	}
	p.progress.healthy = cmp.Or(p.progress.healthy, now)
	p.load.audit()
	return now < p.progress.healthy+scriptReadTime
}

// serving reports whether the nodes serve clients again. It waits only for nodes that served before the first fault,
// and only for a while.
func (p *pacer) serving(now time.Duration, nodes []string) bool {
	if p.recoversFromScript(now) {
		return false
	}
	if len(p.servers) == 0 || now-p.progress.since > servingPatience+p.failover {
		return p.progress.writes > 0 && (p.progress.caughtUp || p.spec.Background)
	}
	return !slices.ContainsFunc(nodes, func(n string) bool { return p.servers[n] && !p.progress.served[n] })
}

// outage is slightly longer than the time without progress that the availability checker allows.
func (p *pacer) outage() time.Duration {
	return checker.MaxGap + 2*p.run.Traits.Failover + 2*p.run.OpTimeout
}
