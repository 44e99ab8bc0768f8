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

// Event is a moment in the life of a node at which a failpoint can spring.
type Event = string

// The events. Those of a joint configuration are a leader's: it is the leader that enters it and leaves it.
const (
	// it has become leader; nothing of its term has left it, its no-op included
	Led Event = "leader"
	// its joint configuration is on its disk, and in force; appends of it may be under way
	JointEntered Event = "joint-entered"
	// another node has it on its disk, too, as the leader hears, and does not count yet
	JointAcknowledged Event = "joint-acknowledged"
	// it knew the joint configuration committed, and the one after is on its disk, and in force; not committed
	JointLeft     Event = "joint-left"
	SnapshotBegun Event = "snapshot-start" // it begins to take a snapshot: nothing of that is on the disk
	Fsync         Event = "fsync"          // it is about to sync something that is not durable
)

// Events are all there are.
func Events() []Event {
	return []Event{Led, JointEntered, JointAcknowledged, JointLeft, SnapshotBegun, Fsync}
}

// Point is a failpoint: it blocks a node at an event. The zero value disables it.
type Point = faultspec.Point

// MostHold is the longest that a node can be made to stand still.
const MostHold = 10 * time.Second

func validatePoint(t Point) error {
	switch {
	case t.Event == "" && t != Point{}:
		return errors.New("event: a failpoint needs one")
	case t.Event != "" && !slices.Contains(Events(), t.Event):
		return fmt.Errorf("event: there is no %q; there are %s", t.Event, strings.Join(Events(), ", "))
	case t.Nth < 0:
		return errors.New("nth: it must not be negative")
	case t.Hold < 0 || t.Hold > MostHold:
		return fmt.Errorf("hold_ns: it must be from 0 to %v", MostHold)
	}
	return nil
}

// Moment records an event at which a failpoint can trigger.
type Moment = faultspec.Moment

// PointReport reports whether a failpoint has triggered.
type PointReport = faultspec.PointReport

// appendReply is how the action log names an answer to an append.
var appendReply = actionlog.TypeName(raft.MsgAppendReply)

// mostMoments is how many moments are kept.
const mostMoments = 64

// Points watch over a node, by what its replica tells and by its disk, and hold it. Safe for concurrent use.
type Points struct {
	now func() time.Duration // since the start

	mu      sync.Mutex
	point   Point
	seen    int
	sprung  *Moment
	held    time.Duration // once it was let go
	holding bool
	let     chan struct{} // closed when the failpoint is another
	changed chan struct{} // closed when it springs, or is another
	moments []Moment      // the latest; fsyncs are not among them

	// The node, as its replica told last.
	term          uint64
	leading       bool
	configuration raft.Configuration
	joint         uint64 // index of the joint configuration that is in force; 0 where that is not known
	acknowledged  bool   // another node has it on its disk
}

// NewPoints is none that is set.
func NewPoints() *Points {
	begun := time.Now()
	return &Points{now: func() time.Duration { return time.Since(begun) }, let: make(chan struct{}),
		changed: make(chan struct{})}
}

// Set has a failpoint take the place of what was set before, and lets the node go if that holds it.
func (t *Points) Set(point Point) error {
	if err := validatePoint(point); err != nil {
		return err
	}
	point.Nth = max(point.Nth, min(1, len(point.Event)))
	t.mu.Lock()
	defer t.mu.Unlock()
	t.point, t.seen, t.sprung, t.held, t.holding = point, 0, nil, 0, false
	close(t.let)
	close(t.changed)
	t.let, t.changed = make(chan struct{}), make(chan struct{})
	return nil
}

// Report tells how the failpoint stands, and what came before, oldest first.
func (t *Points) Report() (PointReport, []Moment) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := PointReport{Point: t.point, Seen: t.seen, Sprung: t.sprung, Holding: t.holding, Held: t.held}
	if t.holding {
		r.Held = t.now() - t.sprung.At
	}
	return r, slices.Clone(t.moments)
}

// waiting is closed once there is something to tell: the failpoint that is set has sprung, or is another. There is
// nothing to wait for where none is set, or it has sprung.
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

// Tell hears what a replica does, on the goroutine that does it, which is kept waiting while a failpoint holds.
func (t *Points) Tell(a actionlog.Action) {
	switch a.Kind {
	case actionlog.Start, actionlog.Term, actionlog.Role, actionlog.Configuration, actionlog.Install,
		actionlog.Capture, actionlog.Receive:
		t.hold(t.note(a))
	}
}

// note takes over what an action says of the node. What it returns is for hold.
func (t *Points) note(a actionlog.Action) (held *Moment, let <-chan struct{}, most time.Duration) {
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

// BeforeSync is told before an fsync, by the goroutine that waits for it.
func (t *Points) BeforeSync() {
	t.mu.Lock()
	held, let, most := t.happens(Fsync, 0)
	t.mu.Unlock()
	t.hold(held, let, most)
}

// happens keeps a moment, and springs the failpoint if it is set for that. What it returns is for hold. The caller has
// the lock.
func (t *Points) happens(e Event, index uint64) (held *Moment, let <-chan struct{}, most time.Duration) {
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
	return t.sprung, t.let, t.point.Hold
}

// hold waits until the failpoint lets go.
func (t *Points) hold(held *Moment, let <-chan struct{}, most time.Duration) {
	if held == nil {
		return
	}
	timer := time.NewTimer(most)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-let:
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
