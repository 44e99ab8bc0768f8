package runner

import (
	"fmt"
	"sync"
	"time"

	"coup/cluster"
)

const (
	// observeTimeout and maxObserveTimeout bound the timeout of a status request.
	observeTimeout    = 400 * time.Millisecond
	maxObserveTimeout = 2 * time.Second
	// slowRounds is how many consecutive requests to a working node must time out before the timeout grows. A single
	// one may have met the beginning of a fault.
	slowRounds = 2
)

// A statusTimeout is the timeout of status requests. It is short, because a paused node delays a whole round, but grows
// if a node is too slow with its status while it accepts writes. It is safe for concurrent use, and its zero value is
// ready for use.
type statusTimeout struct {
	mu      sync.Mutex
	raised  time.Duration
	wrote   map[string]time.Time // by node: when its latest successful write was invoked
	misses  map[string]int       // by node
	warning string
}

// get returns the timeout. It starts higher for systems with a slow failover, whose status comes from a client program
// that has to connect first.
func (s *statusTimeout) get(t cluster.Traits) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return max(observeTimeout, min(t.Failover/10, time.Second), s.raised)
}

// accepted records a successful write.
func (s *statusTimeout) accepted(node string, invoked time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.wrote == nil {
		s.wrote = map[string]time.Time{}
		s.misses = map[string]int{}
	}
	s.wrote[node] = invoked
}

// record takes the result of a status request.
func (s *statusTimeout) record(node string, asked time.Time, timeout time.Duration, timedOut bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !timedOut || !s.wrote[node].After(asked) {
		delete(s.misses, node)
		return
	}
	s.misses[node]++
	if s.misses[node] < slowRounds {
		return
	}
	s.raised = max(s.raised, min(2*timeout, maxObserveTimeout))
	s.warning = fmt.Sprintf("Requests for the role of %s timed out after %v while it accepted writes. coup waits up to "+
		"%v, but then aims its faults less well: let `role` use a cheaper request.", node, timeout, maxObserveTimeout)
}

// diagnosis describes slow status requests, or returns "" if there were none.
func (s *statusTimeout) diagnosis() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.warning
}
