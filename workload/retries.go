package workload

import (
	"slices"
	"time"

	"coup/checker/requests"
	"coup/history"
)

const (
	maxSuspects = 8  // the latest ones are kept
	maxRetries  = 30 // consecutive refusals of one suspect by a node that serves nothing else either
	// suspectTime exceeds the limit on outages and the recovery from the last fault, without their failovers.
	suspectTime = 30 * time.Second
	// suspectFailovers is the number of those failovers.
	suspectFailovers = 3
)

// retries makes a load return, after the last fault, to the objects that refused their last request of a type. It is
// for the requests that a [Repeater] cannot send, because the load must first bring the object into a valid state.
type retries struct {
	failover time.Duration // see Options.MaxWait
	suspects []*suspect
	serves   map[string]bool // by node, as of its latest response
	calls    int
	confirmation
}

// A confirmation bounds the time that a [Confirmer] spends on refused requests.
type confirmation struct {
	begun bool
	now   time.Duration // of the latest completion
	until time.Duration
}

// hasTime reports whether the confirmation may go on. Its first call begins it.
func (c *confirmation) hasTime(failover time.Duration) bool {
	if !c.begun {
		c.begun, c.until = true, c.now+suspectTime+suspectFailovers*failover
	}
	return c.now < c.until
}

// A suspect is a refused request.
type suspect struct {
	history.Event
	refusals, steps int
}

// note takes a completion. It becomes a suspect only if retried is set.
func (r *retries) note(e history.Event, retried bool) {
	if r.now = e.Time; r.serves == nil {
		r.serves = map[string]bool{}
	}
	refused := requests.Refused(&history.Op{F: e.F, Outcome: e.Type, Error: e.Error})
	i := slices.IndexFunc(r.suspects, func(s *suspect) bool {
		return s.F == e.F && s.Key == e.Key && (s.Node == e.Node || e.F != history.Acquire)
	})
	switch {
	case i >= 0 && (e.Type == history.OK || r.suspects[i].refusals >= maxRetries):
		r.suspects = slices.Delete(r.suspects, i, i+1)
	case i >= 0 && r.serves[e.Node]:
		r.suspects[i].refusals = 0
	case i >= 0 && refused && r.begun:
		r.suspects[i].refusals++
	case i < 0 && refused && retried && r.serves[e.Node] && !r.begun:
		r.suspects = append(r.suspects[max(0, len(r.suspects)+1-maxSuspects):], &suspect{Event: e})
	}
	r.serves[e.Node] = !refused
}

// due returns the suspect that the next operation should be for, or nil. Every other operation is an ordinary one, to
// show that the rest works.
func (r *retries) due(nodes []string) *suspect {
	if !r.begun {
		return nil
	}
	r.suspects = slices.DeleteFunc(r.suspects, func(s *suspect) bool { return !slices.Contains(nodes, s.Node) })
	if r.calls++; len(r.suspects) == 0 || r.calls%2 == 0 {
		return nil
	}
	s := r.suspects[r.calls/2%len(r.suspects)]
	s.steps++
	return s
}

// Confirming implements Confirmer. Its first call begins the retries.
func (r *retries) Confirming() bool { return r.hasTime(r.failover) && len(r.suspects) > 0 }
