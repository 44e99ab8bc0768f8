// Package health asks a cluster whether it works. A [Probe] follows all requests of a run, derives the obligations
// that the cluster has yet to meet, and sends the requests that would meet them. These are ordinary operations of the
// history. The package reads no clock and makes no random choice.
package health

import (
	"slices"
	"time"

	"coup/checker/requests"
	"coup/history"
	"coup/workload"
)

const (
	// The pause between two requests grows from minPause to maxPause while a node keeps failing some of them.
	minPause = 5 * time.Millisecond
	maxPause = 230 * time.Millisecond // not round, so that it cannot keep in step with a timer of the system
	// slowdown is the ratio of the time for which failures have continued to the pause.
	slowdown = 16
	// throttleFrom is the pause from which the workload slows down to the rate of the probe.
	throttleFrom = 100 * time.Millisecond
	// maxBacklog is how long a check repeats refused requests beside the full workload, which may use up a rate limit.
	maxBacklog = 2 * time.Second
	// maxRefusedValues bounds the values that wait for their repetition, since each costs a new key.
	maxRefusedValues = 16
)

// A Probe is a [workload.Generator] that has one request in flight at a time. It is used by one goroutine.
type Probe struct {
	load  workload.Load
	nodes []string

	expected []string

	excuses activeExcuses
	round   *round // nil unless one is active
	ledger  *requests.Ledger
	retries map[*requests.Streak]*retry
	samples map[bool]workload.Op            // the latest read (false) and change (true) that have succeeded since a fault
	asked   map[requests.Kind]time.Duration // when the probe last tried a node that has yet to serve
	targets targets
	waived  map[Duty]bool

	check   *check // nil unless the run is waiting for the cluster
	busy    bool
	retry   *retry        // of the request in flight, if it repeats a refused one
	backoff time.Duration // between two retries; it adapts to the rate that the system accepts
	process int
	next    time.Duration // the earliest time of the next request
	loadAt  time.Duration // the same for the workload
}

// New returns the probe for the objects of a model. expected holds the errors that the system declares.
func New(model string, expected []string) *Probe {
	ledger := requests.NewLedger(model, expected)
	ledger.MaxValues = maxRefusedValues
	return &Probe{excuses: newExcuses(), ledger: ledger, retries: map[*requests.Streak]*retry{},
		samples: map[bool]workload.Op{}, asked: map[requests.Kind]time.Duration{},
		targets: newTargets(&ledger.Shares), expected: expected, waived: map[Duty]bool{},
		process: requests.FirstRepeatProcess}
}

// Follow sets the workload, which supplies the keys and values of the probe's requests.
func (p *Probe) Follow(load workload.Load) { p.load = load }

// SetMembers limits the nodes at which each key must work.
func (p *Probe) SetMembers(nodes []string) { p.ledger.Members = nodes }

// EndBaseline makes the requests so far the measure of how reliable the cluster is, unless it has one already.
func (p *Probe) EndBaseline() { p.ledger.Shares.EndBaseline() }

// Inherit takes the baseline from the previous run on the same cluster, so that a decline does not become the norm.
func (p *Probe) Inherit(previous *Probe) { p.ledger.Shares.Inherit(&previous.ledger.Shares) }

// Observe takes the result of any request, including the probe's own.
func (p *Probe) Observe(request workload.Op, done history.Op) {
	done.Process = request.Process
	done.AskedLease = request.Lease
	if done.F == history.Dequeue && history.ReportsEmpty(done.Error) {
		done.Outcome = history.OK
	}
	if p.round != nil {
		p.round.ops = append(p.round.ops, done)
	}
	if p.excuses.survivors != nil && !slices.Contains(p.excuses.survivors, done.Asked) {
		return
	}
	excused := p.excuses.cover(&done)
	p.ledger.Add(&done, excused)
	key := p.ledger.LatestKey(done.F)
	if key != "" && done.Outcome == history.OK && done.Invoke >= p.excuses.healed {
		p.samples[requests.Changes(&done)] = request
		p.noteWrite(&done)
	}
	retried := p.retry != nil && request.Process >= requests.FirstRepeatProcess // it is more likely to fail than others
	if key != "" && !excused && !retried {
		p.targets.add(request, &done, key)
		if requests.Refused(&done) && p.isSign(done.Error) {
			p.targets.doubt(access{done.Asked, requests.Changes(&done)})
		}
	}
}

// Due returns the request to send now, if there is one.
func (p *Probe) Due(now time.Duration) (op workload.Op, ok bool) {
	if p.busy || now < p.next {
		return op, false
	}
	p.next = now + minPause
	op, ok = p.choose(now)
	if !ok {
		return op, false
	}
	loadPause := p.loadPause(now)
	p.loadAt = max(p.loadAt, now+loadPause/4)
	p.next = now + max(p.backoff, minPause, loadPause/3)
	if p.unreliable(now) != nil {
		p.next = now + p.pause()
	}
	p.busy = true
	op.Process = p.process
	if op.Last {
		p.process++
	}
	return op.WithLongTimeout(), true
}

func (p *Probe) choose(now time.Duration) (workload.Op, bool) {
	if p.check == nil {
		return p.nextRetry(now)
	}
	if like, due := p.nextService(now); due {
		return p.like(like)
	}
	if len(p.check.back.nodes) > 0 {
		return p.check.nextReadBack(), true
	}
	s := p.unreliable(now)
	if s == nil {
		return p.nextRetry(now)
	}
	like, due := s.next(now, p.pause())
	if !due {
		return workload.Op{}, false
	}
	op, ok := p.like(like)
	if !ok && !s.Suspect {
		s.Debt = 0
		s.trials = 0
	}
	return op, ok
}

// like returns a request like one that has succeeded. That was after the latest fault, so it hides no lost write.
func (p *Probe) like(earlier workload.Op) (workload.Op, bool) {
	op, ok := workload.Repeat(p.load, earlier)
	op.Node = earlier.Node
	return op, ok
}

// Change returns a change for a node, whatever the obligations are. ok is false while a request is in flight, or if the
// workload has no change that can be sent at any time.
func (p *Probe) Change(node string) (op workload.Op, ok bool) {
	earlier, known := p.samples[true]
	if p.busy || !known {
		return op, false
	}
	earlier.Node = node
	op, p.busy = p.like(earlier)
	op.Process = p.process
	return op.WithLongTimeout(), p.busy
}

// pause returns the time between two requests to an unreliable node.
func (p *Probe) pause() time.Duration {
	return min(max((p.ledger.Shares.LastFailure-p.check.begun)/slowdown, minPause), maxPause)
}

// loadPause returns how long the workload must pause after a request. A system that sheds load gets too little to shed.
func (p *Probe) loadPause(now time.Duration) time.Duration {
	if p.check == nil {
		return 0
	}
	if p.unreliable(now) != nil && p.pause() >= throttleFrom {
		return p.pause()
	}
	if p.check.lagging {
		return throttleFrom
	}
	s := p.refused(now)
	if s == nil {
		return 0
	}
	limited := now >= p.check.begun+maxBacklog && requests.RateLimit(s.Error) != ""
	if limited || p.check.reliable || p.retries[s].sent > requests.MinTries {
		return throttleFrom
	}
	return 0
}

// Throttle reports that the workload has sent a request, and may delay its next one; see LoadAt.
func (p *Probe) Throttle(now time.Duration) {
	pause := p.loadPause(now)
	p.loadAt = now + pause
	p.next = max(p.next, now+pause/4) // two requests at once could exceed a rate limit
}

// LoadAt returns the earliest time of the workload's next request.
func (p *Probe) LoadAt() time.Duration { return p.loadAt }

// LoadNodes returns the nodes for the workload. Clients avoid a node that refuses them, so they are sent back before it
// would cease to count as serving.
func (p *Probe) LoadNodes(now time.Duration) []string {
	s := p.refused(now)
	if s != nil && s.Node != "" && !p.ledger.Serves(s.Node, s.Changes, now+requests.ServingTime/2) {
		return []string{s.Node}
	}
	return p.nodes
}

// Next implements workload.Generator. The probe is done when it has nothing left to ask.
func (p *Probe) Next(now time.Duration) workload.Next {
	switch op, due := p.Due(now); {
	case due:
		return workload.Next{Kind: workload.Invoke, Op: op}
	case p.busy:
		return workload.Next{Kind: workload.Wait, At: workload.Never}
	case p.check.readsBack():
	case p.unreliable(now) == nil && p.oldest(now, func(*requests.Streak, *retry) bool { return true }) == nil:
		return workload.Next{Kind: workload.Done}
	}
	return workload.Next{Kind: workload.Wait, At: p.next}
}

// Completed implements workload.Generator.
func (p *Probe) Completed(e history.Event) {
	if load, repeats := p.load.(workload.Repeater); repeats {
		load.Repeated(e)
	}
	if e.Type == history.Info {
		p.process++
	}
	if p.retry != nil {
		p.retry.completed(e)
		if e.Type == history.OK {
			p.backoff = p.backoff * 4 / 5
		} else {
			p.backoff = min(max(2*p.backoff, minPause), maxPause/2)
		}
	}
	if c := p.check; c != nil && c.back.inFlight {
		c.back.inFlight = false
		c.covers = e.Time
	}
	p.retry = nil
	p.busy = false
}

// Ask implements workload.Generator.
func (p *Probe) Ask(nodes []string) {
	p.nodes = nodes
	if p.excuses.survivors != nil {
		p.nodes = p.excuses.survivors
	}
}

// Reconnect gives the next request a new process, and thus new connections. It returns the former process, unless that
// has a request in flight and therefore stays.
func (p *Probe) Reconnect() (former int, ok bool) {
	if p.busy {
		return 0, false
	}
	p.process++
	return p.process - 1, true
}
