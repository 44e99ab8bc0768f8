package health

import (
	"time"

	"coup/checker/requests"
	"coup/history"
)

// A Duty is a type of [Obligation].
type Duty int

// The duties, in the order in which a probe attends to them.
const (
	None       Duty = iota
	Serve           // the cluster, and each node that has served beside others, serves reads and changes
	ReadBack        // each node that serves reads returns a new write
	BeReliable      // a node serves an operation about as reliably as before the first fault
	Accept          // a kind of request that was refused succeeds

	// The run finds these itself, in the status of the nodes and in the progress that the checkers require.
	CatchUp // the nodes follow one leader, and have applied what it has committed
	Resume  // each operation type succeeds again after the last fault, at each node that must serve it
)

// An Obligation is something that the cluster has yet to show. Obligations are comparable.
type Obligation struct {
	Duty Duty
	Node string // empty for any
	What string // names the requests
}

// A Scope says what a check requires besides an end to all signs of trouble.
type Scope struct {
	// Recovered requires the cluster to have recovered from the latest fault. Otherwise a schedule may aim at that.
	Recovered bool
	// Servers lists the nodes that must serve each operation type.
	Servers map[history.F][]string
	// Final requires a success for every refused request, even if it was refused only once.
	Final bool
	// Successes is the number of successes in a row that each node owes for each operation that it serves.
	Successes int
}

// A check is one wait for the obligations. Later refusals belong to the next, or a busy cluster would never pass.
type check struct {
	Scope
	begun  time.Duration
	covers time.Duration // the refusals until then belong to it
	back   readBack
	// slowed means that the rate has reached its minimum, and reliable that the failures have then stopped. They may
	// return with the load.
	slowed, reliable bool
	lagging          bool // see SetLagging
}

// Begin starts a check, which lasts until End.
func (p *Probe) Begin(now time.Duration, s Scope) {
	p.check = &check{Scope: s, begun: now, covers: now}
	p.targets.begin(s)
	if s.Final {
		clear(p.waived)
	}
}

// SetLagging slows the workload down while the current check waits for a node to catch up. Otherwise the node might
// never overtake the load, or new snapshots might cure one that is stuck.
func (p *Probe) SetLagging(lagging bool) { p.check.lagging = lagging }

// End ends the check.
func (p *Probe) End() { p.check = nil }

// Owed returns the first obligation of the current check, or the zero value if the cluster is healthy.
func (p *Probe) Owed(now time.Duration) Obligation {
	if k, found := p.unserved(now); found {
		return Obligation{Serve, k.Node, k.String()}
	}
	if p.check.readsBack() {
		return Obligation{ReadBack, "", "read of " + p.check.back.key}
	}
	if s := p.unreliable(now); s != nil {
		return Obligation{BeReliable, s.Node, s.F.String()}
	}
	if s := p.refused(now); s != nil {
		return Obligation{Accept, s.Node, s.String()}
	}
	return Obligation{}
}

// Waive gives up on a duty until the final check. The record already shows that it was overdue.
func (p *Probe) Waive(d Duty) { p.waived[d] = true }

// Failing describes an operation that has failed too often at the probe's lowest rate in this check, or returns "".
func (p *Probe) Failing() (node, description string) {
	worst, description := p.ledger.Shares.Excessive()
	if description == "" {
		return "", ""
	}
	return worst.Node, description
}

// Undecided reports whether more requests than tolerated have failed at the lowest rate, but perhaps by chance.
func (p *Probe) Undecided() bool {
	worst, description := p.ledger.Shares.Excessive()
	return worst != nil && description == ""
}

// unreliable returns the share that the check waits for, or nil.
func (p *Probe) unreliable(now time.Duration) *target {
	if p.check == nil || p.check.reliable || p.waived[BeReliable] {
		return nil
	}
	s := p.targets.owed(p.check.Scope, p.nodes, now)
	switch {
	case s == nil:
		p.check.reliable = p.check.slowed
	case !p.check.slowed && p.pause() == maxPause:
		p.check.slowed = true
		p.ledger.Shares.Measure(now)
	}
	return s
}

// refused returns the oldest streak that the check waits for, or nil. Between faults, it takes two refusals since the
// latest one, or one that is a sign of trouble.
func (p *Probe) refused(now time.Duration) *requests.Streak {
	if p.waived[Accept] {
		return nil
	}
	return p.oldest(now, func(s *requests.Streak, _ *retry) bool {
		if p.check.Final {
			return s.From <= p.check.covers
		}
		refusals := 0
		for _, try := range s.Tries {
			if p.excuses.until <= try.At && try.At <= p.check.covers {
				refusals++
			}
		}
		return refusals >= 2 || refusals == 1 && s.Value == 0 && p.isSign(s.Error)
	})
}

// isSign reports whether a single refusal with this error is a reason to test the cluster before the next fault.
func (p *Probe) isSign(err string) bool {
	final := p.check != nil && p.check.Final
	return !final && p.ledger.Shares.FailsRarely() && !requests.IsExpected(err, p.expected)
}
