package health

import (
	"time"

	"coup/checker/excuses"
	"coup/history"
)

// activeExcuses tracks when failed requests create no obligation.
type activeExcuses struct {
	faults map[int]time.Duration    // when each active one began, by ID
	exits  map[string]time.Duration // when each node that is down has exited as planned
	healed time.Duration            // the end of the latest fault
	until  time.Duration            // requests that were invoked earlier have an excuse
	// survivors, unless nil, are the nodes that must serve every key despite the active fault.
	survivors []string
}

func newExcuses() activeExcuses {
	return activeExcuses{faults: map[int]time.Duration{}, exits: map[string]time.Duration{}}
}

// cover reports whether a request that has just completed has an excuse.
func (x *activeExcuses) cover(op *history.Op) bool {
	return len(x.faults) > 0 && x.survivors == nil || len(x.exits) > 0 || op.Invoke < x.until
}

// withdraw drops the obligations that a disturbance explains. A run learns of one only after it has begun.
func (p *Probe) withdraw(since time.Duration) {
	p.excuses.survivors = nil
	p.ledger.Excuse(since)
	p.targets.reset()
}

// Injected reports a fault whose injection began at a given time.
func (p *Probe) Injected(id int, begun time.Duration) {
	p.excuses.faults[id] = begun
	p.withdraw(begun)
}

// FailedOver reports that the cluster has had the time to adapt to the active fault, which has spared these nodes.
func (p *Probe) FailedOver(survivors []string) { p.excuses.survivors = survivors }

// Healed reports the end of a fault. It ignores one that was not reported to Injected.
func (p *Probe) Healed(id int, at time.Duration) {
	begun, active := p.excuses.faults[id]
	if !active {
		return
	}
	delete(p.excuses.faults, id)
	if p.round != nil && p.round.id == id {
		p.round = nil
	}
	p.excuses.until = at
	p.withdraw(begun)
	p.excuses.healed = at
	clear(p.samples)
}

// Exited reports a planned exit, which is a fault that lasts until the node responds again.
func (p *Probe) Exited(node string, at time.Duration) {
	p.excuses.exits[node] = at
	p.withdraw(at - excuses.ShutdownTime)
}

// Responded reports a node's response to a status request that was sent at a given time.
func (p *Probe) Responded(node string, sent time.Duration) {
	if exited, down := p.excuses.exits[node]; down && sent > exited {
		delete(p.excuses.exits, node)
		p.excuses.until = max(p.excuses.until, sent)
	}
}
