package health

import (
	"time"

	"coup/checker/excuses"
	"coup/checker/record"
	"coup/history"
)

// A round is a fault that consists of actions. Only those excuse a refusal, but they are reported when the round ends.
// Until then the probe excuses all requests, and keeps them.
type round struct {
	id  int
	ops []history.Op
}

// RoundBegan reports that a fault, which was reported to Injected, is a round.
func (p *Probe) RoundBegan(id int) { p.round = &round{id: id} }

// RoundHealed is like Healed, but the refusals outside of the given actions become obligations.
func (p *Probe) RoundHealed(id int, at time.Duration, actions []record.Span) {
	r := p.round
	until := p.excuses.until
	p.Healed(id, at)
	if r == nil || r.id != id {
		return
	}
	periods := []record.Span{{To: record.Never}}
	for _, action := range actions {
		periods = excuses.Without(periods, action)
		until = max(until, action.To)
	}
	p.excuses.until = min(until, at)
	p.ledger.Reconsider(r.ops, periods)
}
