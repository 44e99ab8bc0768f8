package nemesis

import (
	"context"
	"slices"
	"time"
)

// This file lets a step begin at an event that another actor has caused. Independent timers would seldom hit the few
// milliseconds in which a node installs a snapshot, takes office or changes its members.

// eventWait, plus a failover, is how long a step waits for its event. It then begins without one.
const eventWait = 2500 * time.Millisecond

// A roundEvent is the most delicate moment of a step. Each step has at most one.
type roundEvent struct {
	actor string
	node  string // empty if the step has ended without such a moment
	step  uint64 // its seed
}

// announce publishes the event of a step, unless it has had one.
func (t *turn) announce(node string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.announced {
		t.announced, t.events = true, append(t.events, roundEvent{t.step.Actor, node, t.step.Seed})
		close(t.newEvent)
		t.newEvent = make(chan struct{})
	}
}

// announceReturn announces the node of a step, unless it is a candidate, whose event is still to come.
func (t *turn) announceReturn() {
	if t.step.Kind != StepElect {
		t.announce(t.node)
	}
}

// awaitStart waits until a step is due, and reports whether the round still goes on. It changes the step to what a
// replay needs.
func (r *round) awaitStart(s *Step) bool {
	var event *roundEvent
	if limit := eventWait + r.failover(); s.Reacts {
		earlier, _ := r.eventsSoFar()
		event = r.awaitEvent(len(earlier), limit, func(e roundEvent) bool { return e.actor != s.Actor && e.node != "" })
	} else if r.options.script.Cause(*s) != nil {
		event = r.awaitEvent(0, max(0, r.began+s.At-r.now())+limit, func(e roundEvent) bool { return e.step == s.After })
	}
	wait := s.Wait
	if event != nil && event.node != "" {
		if rank := slices.Index(r.nodes, event.node); s.SameNode && rank >= 0 {
			s.Rank = rank
		}
		s.After = event.step
	} else {
		if s.After != 0 { // its Wait was relative to the event
			wait = 0
		}
		wait, s.Wait, s.After = max(wait, r.began+s.At-r.now()), 0, 0
	}
	over := r.await(wait, func(Watch) bool { return r.over() })
	s.Reacts, s.SameNode, s.At = false, false, r.now()-r.began
	return !over
}

// eventsSoFar also returns a channel that is closed at the next event.
func (r *round) eventsSoFar() ([]roundEvent, <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.events, r.newEvent
}

// awaitEvent returns the first wanted event from an index on, or nil if there is none within a time.
func (r *round) awaitEvent(from int, limit time.Duration, wanted func(roundEvent) bool) *roundEvent {
	if length := r.options.script.Length; length > 0 {
		limit = min(limit, r.began+length-r.now())
	}
	ctx, cancel := context.WithTimeout(r.healing, limit)
	defer cancel()
	for ctx.Err() == nil {
		events, next := r.eventsSoFar()
		if i := slices.IndexFunc(events[from:], wanted); i >= 0 {
			return &events[from+i]
		}
		select {
		case <-next:
		case <-ctx.Done():
		}
	}
	return nil
}
