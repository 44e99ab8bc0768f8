package membership

import (
	"cmp"
	"slices"
	"time"
)

// A candidate is one way to linearize the requests that have completed so far.
type candidate struct {
	nodes []nodeState
	early uint64 // the slots of the requests in flight that it has already linearized
}

// A frontier holds candidates, except those that another one makes unnecessary.
type frontier struct {
	all   []candidate
	alike map[frontierKey][]int // indexes in all
}

type frontierKey struct {
	roles string
	early uint64
}

// add adds c and reports whether it is of any use. Of two candidates that differ only in their pending changes, the one
// that has at least as many of each kind explains whatever the other does.
func (f *frontier) add(c candidate) bool {
	roles := make([]byte, len(c.nodes))
	for i, n := range c.nodes {
		roles[i] = byte(n.role)
	}
	key := frontierKey{string(roles), c.early}
	for _, i := range f.alike[key] {
		switch {
		case dominates(f.all[i].nodes, c.nodes):
			return false
		case dominates(c.nodes, f.all[i].nodes):
			f.all[i] = c
			return true
		}
	}
	if f.alike == nil {
		f.alike = map[frontierKey][]int{}
	}
	f.alike[key], f.all = append(f.alike[key], len(f.all)), append(f.all, c)
	return true
}

func dominates(a, b []nodeState) bool {
	for i := range a {
		for role, pending := range b[i].pending {
			if a[i].pending[role] < pending {
				return false
			}
		}
	}
	return true
}

// An event is the invocation or the response of a request.
type event struct {
	at       time.Duration
	response bool
	request  *Request
}

// eventsOf returns the events of the requests in time order. Requests that only touch each other overlap.
func eventsOf(requests []*Request) (events []event) {
	for _, r := range requests {
		if events = append(events, event{r.Invoke, false, r}); r.Result != Unknown {
			events = append(events, event{r.Return, true, r})
		}
	}
	rank := map[bool]int{true: 1}
	slices.SortStableFunc(events, func(a, b event) int {
		return cmp.Or(cmp.Compare(a.at, b.at), rank[a.response]-rank[b.response])
	})
	return events
}

// A sweep processes a history in time order, and keeps every state that the requests so far can have produced. It
// linearizes a request only when a response forces it to. Admin clients are few, so an event takes constant time.
type sweep struct {
	nodes      []string
	candidates []candidate
	inFlight   []*Request // by slot; nil for a free slot
	budget     *int       // the steps that are left, shared with forks

	cancelable map[*Request]bool // the acknowledged removals that need not take effect
}

const (
	// maxInFlight is the number of slots in candidate.early.
	maxInFlight = 64
	// A sweep may take baseSteps, and stepsPerRequest more for each request. Recorded histories need a few dozen.
	baseSteps       = 1_000_000
	stepsPerRequest = 1_000
)

func newSweep(initial Config, nodes []string, requests int) *sweep {
	first := make([]nodeState, len(nodes))
	for i, node := range nodes {
		first[i].role = initial.roleOf(node)
	}
	budget := baseSteps + stepsPerRequest*requests
	return &sweep{nodes: nodes, candidates: []candidate{{nodes: first}}, budget: &budget}
}

// fork returns a sweep that continues independently of s.
func (s *sweep) fork() *sweep {
	return &sweep{s.nodes, slices.Clone(s.candidates), slices.Clone(s.inFlight), s.budget, s.cancelable}
}

// take processes an event. It reports whether the history is still linearizable.
func (s *sweep) take(e event) (bool, error) {
	*s.budget--
	switch {
	case e.response:
		s.complete(slices.Index(s.inFlight, e.request))
	case e.request.Result == Unknown:
		for i, c := range s.candidates {
			s.candidates[i].nodes = s.step(c.nodes, e.request)[0]
		}
		*s.budget -= len(s.candidates)
	case slices.Contains(s.inFlight, nil):
		s.inFlight[slices.Index(s.inFlight, nil)] = e.request
	default:
		s.inFlight = append(s.inFlight, e.request)
	}
	if *s.budget < 0 || len(s.inFlight) > maxInFlight {
		return false, errUndecided
	}
	return len(s.candidates) > 0, nil
}

// complete linearizes the request in a slot, after any sequence of the other requests in flight.
func (s *sweep) complete(slot int) {
	var seen, done frontier
	for queue := s.candidates; len(queue) > 0 && *s.budget >= 0; queue = queue[1:] {
		c := queue[0]
		*s.budget--
		// A listing that matches the state changes nothing, so there is no reason to postpone it.
		for i, r := range s.inFlight {
			if r != nil && r.Op == List && matches(s.nodes, c.nodes, r.Listed) {
				c.early |= 1 << i
			}
		}
		if c.early&(1<<slot) != 0 {
			done.add(candidate{c.nodes, c.early &^ (1 << slot)})
			continue
		}
		if !seen.add(c) {
			continue
		}
		for i, r := range s.inFlight {
			if r == nil || c.early&(1<<i) != 0 {
				continue
			}
			for _, next := range s.step(c.nodes, r) {
				queue = append(queue, candidate{next, c.early | 1<<i})
			}
		}
	}
	s.candidates, s.inFlight[slot] = done.all, nil
}
