package runner

import (
	"cmp"
	"strings"
	"sync"
	"time"

	"coup/history"
)

const (
	// leaderStreak is how many consecutive writes a node must have accepted in order to count as the leader.
	leaderStreak = 3
	// leaderAge is how old the last of them may be.
	leaderAge = time.Second
)

// A soleWriter finds the leader of a system that reports no roles, if only one node accepted writes before the first
// fault. It is safe for concurrent use, and its zero value is ready for use.
type soleWriter struct {
	mu sync.Mutex
	// accepts has the nodes that got a write before the first fault, and whether they accepted any.
	accepts map[string]bool
	acted   time.Time // when a fault last acted; earlier writes say nothing about the present leader

	node   string // accepted the latest write
	streak int
	latest time.Time // when that write was invoked
}

// add records the completion of a write that was sent to the node asked. A redirect counts as a refusal.
func (w *soleWriter) add(asked string, invoked time.Time, done history.Event) {
	if strings.HasPrefix(done.Error, history.ErrorMismatch) || strings.HasPrefix(done.Error, history.ErrorHeld) {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.accepts == nil {
		w.accepts = map[string]bool{}
	}
	node := cmp.Or(done.Node, asked)
	if w.acted.IsZero() {
		if _, known := w.accepts[asked]; !known {
			w.accepts[asked] = false
		}
		w.accepts[node] = w.accepts[node] || done.Type == history.OK
	}
	if done.Type != history.OK || invoked.Before(w.acted) {
		return
	}
	if node != w.node {
		w.node = node
		w.streak = 0
	}
	w.streak++
	w.latest = invoked
}

// disturb records that a fault has acted.
func (w *soleWriter) disturb(now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.acted = now
	w.streak = 0
}

// leaders returns the node that alone accepts writes now, or nil if that is not known.
func (w *soleWriter) leaders(now time.Time, nodes int) []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	refusing := 0
	for _, accepts := range w.accepts {
		if !accepts {
			refusing++
		}
	}
	alone := refusing > 0 && refusing == len(w.accepts)-1 && len(w.accepts) >= nodes
	if !alone || w.streak < leaderStreak || now.Sub(w.latest) > leaderAge {
		return nil
	}
	return []string{w.node}
}
