package failpoint

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"coup/internal/faultspec"
	"coup/raftnode/actionlog"
	"coup/raftnode/raft"
)

// An Event is a point in a node's execution at which a failpoint can trigger.
type Event = string

// The events. The joint configuration events occur only on the leader, which is the node that enters and leaves it.
const (
	// The node has become the leader, and has not sent anything in its term yet, not even its no-op.
	Led Event = "leader"
	// The joint configuration is durable and active on the leader. Appends that carry it may be in flight.
	JointEntered Event = "joint-entered"
	// Another node has acknowledged the joint configuration, and the leader has not counted that yet.
	JointAcknowledged Event = "joint-acknowledged"
	// The joint configuration is committed. The final one is durable and active on the leader, but not committed.
	JointLeft     Event = "joint-left"
	SnapshotBegun Event = "snapshot-start" // the node is starting a snapshot, and has written none of it
	Fsync         Event = "fsync"          // the node is about to sync unsynced data
)

// allEvents returns all events.
func allEvents() []Event {
	return []Event{Led, JointEntered, JointAcknowledged, JointLeft, SnapshotBegun, Fsync}
}

// Point is a failpoint: it blocks a node at an event. The zero value disables it.
type Point = faultspec.Point

// mostHold is the maximum time for which a failpoint can block a node.
const mostHold = 10 * time.Second

func validatePoint(t Point) error {
	switch {
	case t.Event == "" && t != Point{}:
		return errors.New("event: is required")
	case t.Event != "" && !slices.Contains(allEvents(), t.Event):
		return fmt.Errorf("event: unknown event %q; use one of %s", t.Event, strings.Join(allEvents(), ", "))
	case t.Nth < 0:
		return errors.New("nth: must not be negative")
	case t.Hold < 0 || t.Hold > mostHold:
		return fmt.Errorf("hold_ns: must be from 0 to %v", mostHold)
	}
	return nil
}

// Moment records an event at which a failpoint can trigger.
type Moment = faultspec.Moment

// PointReport reports whether a failpoint has triggered.
type PointReport = faultspec.PointReport

// appendReply is the action log's name for a reply to an append.
var appendReply = actionlog.TypeName(raft.MsgAppendReply)

// mostMoments is the number of recent events that are kept.
const mostMoments = 64

// Points observes a node's actions and fsyncs, and blocks the node when its failpoint triggers. It is safe for
// concurrent use.
type Points struct {
	now func() time.Duration // time since the start

	mu      sync.Mutex
	point   Point
	seen    int
	sprung  *Moment
	held    time.Duration // how long the node was blocked; set when it is released
	holding bool
	release chan struct{} // closed when the failpoint is replaced, which releases the node
	changed chan struct{} // closed when the failpoint triggers or is replaced
	moments []Moment      // the most recent events, excluding fsyncs

	// The node's state, as last reported by its replica.
	term          uint64
	leading       bool
	configuration raft.Configuration
	joint         uint64 // index of the active joint configuration; 0 if none or unknown
	acknowledged  bool   // another node has acknowledged the joint configuration
}

// NewPoints returns a Points with no failpoint set.
func NewPoints() *Points {
	begun := time.Now()
	return &Points{now: func() time.Duration { return time.Since(begun) }, release: make(chan struct{}),
		changed: make(chan struct{})}
}

// Set replaces the failpoint, and releases the node if the previous one is blocking it.
func (t *Points) Set(point Point) error {
	if err := validatePoint(point); err != nil {
		return err
	}
	point.Nth = max(point.Nth, min(1, len(point.Event)))
	t.mu.Lock()
	defer t.mu.Unlock()
	t.point, t.seen, t.sprung, t.held, t.holding = point, 0, nil, 0, false
	close(t.release)
	close(t.changed)
	t.release, t.changed = make(chan struct{}), make(chan struct{})
	return nil
}

// Report returns the failpoint's state and the recent events, oldest first.
func (t *Points) Report() (PointReport, []Moment) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := PointReport{Point: t.point, Seen: t.seen, Sprung: t.sprung, Holding: t.holding, Held: t.held}
	if t.holding {
		r.Held = t.now() - t.sprung.At
	}
	return r, slices.Clone(t.moments)
}

// waiting returns a channel that is closed when the failpoint triggers or is replaced. It is already closed if no
// failpoint is set, or if it has triggered.
func (t *Points) waiting() <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.point.Event == "" || t.sprung != nil {
		over := make(chan struct{})
		close(over)
		return over
	}
	return t.changed
}

// Tell observes an action of the replica. Call it on the replica's goroutine, which it blocks if the failpoint
// triggers.
func (t *Points) Tell(a actionlog.Action) {
	switch a.Kind {
	case actionlog.Start, actionlog.Term, actionlog.Role, actionlog.Configuration, actionlog.Install,
		actionlog.Capture, actionlog.Receive:
		t.hold(t.note(a))
	}
}

// note updates the node's state from an action. Pass its results to hold.
func (t *Points) note(a actionlog.Action) (held *Moment, release <-chan struct{}, most time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if a.Kind != actionlog.Install && a.Term > 0 {
		t.term = a.Term
	}
	was, joint := t.configuration.Joint(), t.joint
	if a.Configuration != nil && a.State != actionlog.Committed {
		t.configuration, t.joint, t.acknowledged = *a.Configuration, 0, false
		if a.Configuration.Joint() && a.Kind == actionlog.Configuration {
			t.joint = a.Index
		}
	}
	switch a.Kind {
	case actionlog.Role:
		led := t.leading
		t.leading = a.Role == raft.Leader.String()
		if t.leading && !led {
			t.acknowledged = false
			return t.happens(Led, 0)
		}
	case actionlog.Capture:
		return t.happens(SnapshotBegun, a.Index)
	case actionlog.Configuration:
		switch {
		case !t.leading || a.State != actionlog.Appended:
		case t.configuration.Joint():
			return t.happens(JointEntered, a.Index)
		case was:
			return t.happens(JointLeft, joint)
		}
	case actionlog.Receive:
		m := a.Message
		if t.leading && t.joint > 0 && !t.acknowledged && m.Type == appendReply && !m.Reject &&
			m.Term == t.term && m.Index >= t.joint {
			t.acknowledged = true
			return t.happens(JointAcknowledged, t.joint)
		}
	}
	return nil, nil, 0
}

// BeforeSync must be called before an fsync, on the goroutine that performs it.
func (t *Points) BeforeSync() {
	t.mu.Lock()
	held, release, most := t.happens(Fsync, 0)
	t.mu.Unlock()
	t.hold(held, release, most)
}

// happens records an event, and triggers the failpoint if it matches. Pass its results to hold. t.mu must be held.
func (t *Points) happens(e Event, index uint64) (held *Moment, release <-chan struct{}, most time.Duration) {
	counts := t.point.Event == e && t.sprung == nil && (t.leading || !t.point.Leading)
	if e == Fsync && !counts {
		return nil, nil, 0
	}
	c := t.configuration
	m := Moment{Event: e, At: t.now(), Term: t.term, Index: index, Leading: t.leading, Configuration: members(c)}
	if e != Fsync {
		if len(t.moments) == mostMoments {
			t.moments = slices.Delete(t.moments, 0, 1)
		}
		t.moments = append(t.moments, m)
	}
	if !counts {
		return nil, nil, 0
	}
	if t.seen++; t.seen < t.point.Nth {
		return nil, nil, 0
	}
	t.sprung = &m
	t.holding = t.point.Hold > 0
	close(t.changed)
	t.changed = make(chan struct{})
	if !t.holding {
		return nil, nil, 0
	}
	return t.sprung, t.release, t.point.Hold
}

// hold blocks until the failpoint releases the node or the hold time is over. It returns immediately if held is nil.
func (t *Points) hold(held *Moment, release <-chan struct{}, most time.Duration) {
	if held == nil {
		return
	}
	timer := time.NewTimer(most)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-release:
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.sprung == held {
		t.holding, t.held = false, t.now()-held.At
	}
}

// members converts a Raft configuration to the form in which failpoints report it.
func members(c raft.Configuration) *faultspec.Members {
	names := func(ids []raft.NodeID) (all []string) {
		for _, id := range ids {
			all = append(all, string(id))
		}
		return all
	}
	m := &faultspec.Members{
		Voters: names(c.Voters), Outgoing: names(c.Outgoing), Learners: names(c.Learners),
		LearnersNext: names(c.LearnersNext), Promote: names(c.Promote), Retire: names(c.Retire),
		ReadOnly: names(c.ReadOnly), Cluster: c.Cluster,
	}
	if len(c.Addresses) > 0 {
		m.Addresses = map[string]string{}
		for id, address := range c.Addresses {
			m.Addresses[string(id)] = address
		}
	}
	return m
}
