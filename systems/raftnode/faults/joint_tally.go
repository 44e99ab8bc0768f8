package faults

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"coup/cluster"
	"coup/nemesis"
)

// jointTally counts what joint-reconfig has achieved.
type jointTally struct {
	tally nemesis.JointChanges
	over  bool // the members are being restored, so changes no longer count

	mu      sync.Mutex      // makes note safe for concurrent use
	moments map[moment]bool // events that have already been counted
}

// A moment identifies an event, so that it is counted once. Only one leader enters a given joint configuration, but
// several may leave it.
type moment struct {
	event       string
	term, index uint64
}

// note counts the events that a node reports.
func (r *jointTally) note(report cluster.Failpoints) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.over {
		return
	}
	if r.moments == nil {
		r.moments = map[moment]bool{}
	}
	for _, m := range report.Moments {
		key := moment{m.Event, m.Term, m.Index}
		if m.Event == jointLeft {
			key.term = 0
		}
		if m.Index == 0 || r.moments[key] {
			continue
		}
		r.moments[key] = true
		switch m.Event {
		case jointEntered:
			r.tally.Entered++
		case jointLeft:
			r.tally.Committed++
		}
	}
}

// count records a leader failure during a joint change.
func (r *jointTally) count(t turn, witnessed bool) {
	*map[string]*int{
		crashSuspended: &r.tally.Killed, isolateSuspended: &r.tally.Cut, pauseSuspended: &r.tally.Paused,
	}[t.steps]++
	*map[string]*int{
		jointEntered: &r.tally.AtEntered, jointAcknowledged: &r.tally.AtAcknowledged, jointLeft: &r.tally.AtLeft,
	}[t.at]++
	if witnessed {
		r.tally.Witnessed++
	}
}

// witnessTime is the timeout for querying the other nodes' configurations. It is shorter than an election.
const witnessTime = 500 * time.Millisecond

// witness reports whether any of the nodes reports a joint configuration.
func (r raftnodes) witness(ctx context.Context, asked []string) bool {
	ctx, cancel := context.WithTimeout(ctx, witnessTime)
	defer cancel()
	var joint atomic.Bool
	_ = r.with(func(nodes operator) error {
		return r.Each(asked, func(id string) error {
			if c, err := nodes.Configuration(ctx, id); err == nil && c.Joint() {
				joint.Store(true)
			}
			return nil
		})
	})
	return joint.Load()
}

// committed reports whether a node has left the joint configuration that it entered last.
func committed(report cluster.Failpoints) bool {
	for _, m := range slices.Backward(report.Moments) {
		switch m.Event {
		case jointLeft:
			return true
		case jointEntered:
			return false
		}
	}
	return false
}
