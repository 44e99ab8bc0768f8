package scenario

import (
	"errors"
	"fmt"
	"runtime/debug"

	"coup/raftlab/sim"
)

// Replayed is the result of Replay.
type Replayed struct {
	Check  string // name of the failed check; empty if none failed
	Text   string // its message
	Played []bool // by line: it was valid and was executed; false after a failure
	Healed bool   // all lines ran, so any failure came after the last one
}

// Replay executes lines in a new cluster, and skips those that are invalid or cannot be executed. It is meant for
// minimization, where removing one line can invalidate another. The lines marked in Played form a valid scenario.
func Replay(lines []string, o Options) (r Replayed) {
	r.Played = make([]bool, len(lines))
	s := newStage(o)
	defer s.close()
	defer func() {
		if failure := s.failure(recover()); failure != nil {
			r.Check, r.Text = failure.Check, failure.Text
		}
	}()
	names := newScope()
	for i, line := range lines {
		if o.Stop != nil && o.Stop() {
			return Replayed{Played: r.Played}
		}
		l, err := names.parse("", i+1, line)
		if err != nil || l == nil {
			continue
		}
		r.Played[i] = true // set first, in case a node panics
		if err := s.do(l); s.hand == nil || s.broken() {
			return r
		} else if err != nil {
			r.Played[i] = false
		}
	}
	if s.hand != nil {
		r.Healed = true
		s.conclude()
	}
	return r
}

// failure returns the world's failure, or a node's panic converted to a failure, or nil. It re-raises a panic that did
// not originate in a node.
func (s *stage) failure(panicked any) *sim.Failure {
	if panicked != nil {
		if !sim.ByNode(debug.Stack()) {
			panic(panicked)
		}
		return &sim.Failure{Check: "node", Text: fmt.Sprintf("panic: %v", panicked)}
	}
	var failure *sim.Failure
	if s.hand != nil && errors.As(s.hand.Err(), &failure) {
		return failure
	}
	return nil
}
