package server

import (
	"context"
	"fmt"
	"strings"
	"time"

	"coup/raftnode/raft"
	"coup/raftnode/replica"
)

// A trail is the timeline of a request. It keeps only the most recent steps, and belongs to the goroutine that serves
// the request. A nil trail records nothing.
type trail struct {
	begun time.Time
	steps [8]step
	taken int  // total number of steps, including overwritten ones
	waits bool // the request is a long poll, so delays and disconnects are normal
}

// A step is one event in a request's timeline.
type step struct {
	after time.Duration // time since the request arrived
	kind  stepKind
	index uint64
	term  uint64
	node  raft.NodeID
}

type stepKind uint8

const (
	stepBegun    stepKind = iota // passed to the replica
	stepProposed                 // appended to the log at index, in term
	stepLooked                   // during an admin command, node was observed as the leader of term
	stepHungUp                   // the client is gone
)

func (s step) String() string {
	switch s.kind {
	case stepProposed:
		return fmt.Sprintf("proposed as entry %d of term %d", s.index, s.term)
	case stepLooked:
		if s.node == "" {
			return fmt.Sprintf("no leader in term %d", s.term)
		}
		return fmt.Sprintf("%s leads term %d", s.node, s.term)
	case stepHungUp:
		return "the client disconnected"
	}
	return "begun"
}

func (t *trail) add(s step) {
	if t != nil {
		t.steps[t.taken%len(t.steps)] = s
		t.taken++
	}
}

// follow records how far q got. The request must have completed or been abandoned.
func (t *trail) follow(q *request, l *Loop) {
	if t == nil || q.reached == 0 {
		return
	}
	s := step{after: l.made.Add(q.reached).Sub(t.begun), index: q.index.Load(), term: q.term.Load()}
	if s.index > 0 {
		s.kind = stepProposed
	}
	t.add(s)
}

// recordLeader records the current leader and term, if they have changed.
func (t *trail) recordLeader(st replica.Status) {
	if t == nil {
		return
	}
	s := step{after: time.Since(t.begun), kind: stepLooked, term: st.Term, node: st.Leader}
	if t.taken > 0 {
		if last := t.steps[(t.taken-1)%len(t.steps)]; last.kind == stepLooked && last.term == s.term && last.node == s.node {
			return
		}
	}
	t.add(s)
}

// formatTimeline formats the timeline, finishing with the event end at time took.
func (t *trail) formatTimeline(took time.Duration, end string) string {
	var b strings.Builder
	b.WriteString("received")
	first := max(0, t.taken-len(t.steps))
	if first > 0 {
		fmt.Fprintf(&b, "; %d steps omitted", first)
	}
	for i := first; i < t.taken; i++ {
		s := t.steps[i%len(t.steps)]
		fmt.Fprintf(&b, "; after %v %v", s.after.Round(time.Microsecond), s)
	}
	fmt.Fprintf(&b, "; after %v %s", took.Round(time.Microsecond), end)
	return b.String()
}

// restart clears the trail and restarts its clock, so that a deliberate wait does not count as latency.
func (t *trail) restart() {
	if t != nil {
		*t = trail{begun: time.Now()}
	}
}

// wait marks the request as a long poll.
func (t *trail) wait() {
	if t != nil {
		t.waits = true
	}
}

type trailKey struct{}

// trailOf returns the trail of the request that ctx belongs to, or nil.
func trailOf(ctx context.Context) *trail {
	t, _ := ctx.Value(trailKey{}).(*trail)
	return t
}
