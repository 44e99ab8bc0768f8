package bus

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"time"

	"coup/internal/faultspec"
	"coup/raftnode/raft"
)

// Faults describes the faults of the messages that a node sends.
type Faults = faultspec.MessageFaults

// maxMessageDelay is the maximum delay of a message.
const maxMessageDelay = 10 * time.Second

func validateFaults(f Faults) error {
	for _, s := range []struct {
		name  string
		share float64
	}{{"lost", f.Lost}, {"late", f.Late}, {"twice", f.Twice}} {
		if !(s.share >= 0 && s.share <= 1) {
			return fmt.Errorf("%s: must be a fraction from 0 to 1", s.name)
		}
	}
	switch {
	case f.Longest < 0 || f.Longest > maxMessageDelay:
		return fmt.Errorf("longest_ns: must be from 0 to %v", maxMessageDelay)
	case f.Longest == 0 && f.Late+f.Twice > 0:
		return errors.New("longest_ns: must be positive if messages are delayed")
	}
	return nil
}

// Counts counts the affected messages since the node started.
type Counts = faultspec.MessageCounts

// Unreliable injects message faults between a node and its bus: loss, delay, duplication and reordering.
//
// Requests are dropped, delayed or duplicated on arrival. Replies are dropped before they are sent, so that the
// requester times out. They are delayed after arrival, so a reply can outlive its connection and its sender. The Bus
// contract still holds: each request's callback is called once, and never after Cancel.
//
// A nil Unreliable injects nothing. It is safe for concurrent use.
type Unreliable struct {
	mu     sync.Mutex
	faults Faults
	rng    *rand.Rand // nil where there are no faults
	counts Counts
}

// Break replaces the active faults with f. Messages that are already delayed keep their delivery times.
func (u *Unreliable) Break(f Faults) error {
	if err := validateFaults(f); err != nil {
		return err
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.faults, u.rng = f, nil
	if f != (Faults{}) {
		u.rng = rand.New(rand.NewPCG(f.Seed, 0))
	}
	return nil
}

// Report returns the active faults, and the counts of affected messages so far.
func (u *Unreliable) Report() (Faults, Counts) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.faults, u.counts
}

// hits returns true with probability share, and counts each hit. u.mu must be held.
func (u *Unreliable) hits(share float64, count *uint64) bool {
	if share == 0 || u.rng.Float64() >= share {
		return false
	}
	*count++
	return true
}

// hold calls on after a random, log-uniform delay. u.mu must be held.
func (u *Unreliable) hold(on func()) {
	u.counts.Waiting++
	least := float64(min(time.Millisecond, u.faults.Longest))
	while := time.Duration(least * math.Pow(float64(u.faults.Longest)/least, u.rng.Float64()))
	time.AfterFunc(while, func() {
		u.mu.Lock()
		u.counts.Waiting--
		u.mu.Unlock()
		on()
	})
}

// Handler wraps h to inject faults into incoming requests.
func (u *Unreliable) Handler(h Handler) Handler {
	if u == nil {
		return h
	}
	return func(m raft.Message) {
		on := func() { h(m) }
		u.mu.Lock()
		if u.hits(u.faults.Twice, &u.counts.Twice) {
			u.hold(on)
		}
		lost := u.hits(u.faults.Lost, &u.counts.Lost)
		late := !lost && u.hits(u.faults.Late, &u.counts.Late)
		if late {
			u.hold(on)
		}
		u.mu.Unlock()
		if !lost && !late {
			on()
		}
	}
}

// Bus wraps b to inject faults into replies.
func (u *Unreliable) Bus(b Bus) Bus {
	if u == nil {
		return b
	}
	return &through{Bus: b, faults: u, asked: map[MessageID]bool{}}
}

type through struct {
	Bus
	faults *Unreliable
	asked  map[MessageID]bool // requests whose onResponse has not been called yet; guarded by faults.mu
}

func (t *through) Send(from, to raft.NodeID, m raft.Message, onResponse func(raft.Message, error)) (id MessageID) {
	u := t.faults
	u.mu.Lock() // held until id is set, because the reply can arrive before Send returns
	defer u.mu.Unlock()
	id = t.Bus.Send(from, to, m, func(m raft.Message, err error) {
		on := func() {
			u.mu.Lock()
			waits := t.asked[id]
			delete(t.asked, id)
			u.mu.Unlock()
			if waits {
				onResponse(m, err)
			}
		}
		u.mu.Lock()
		late := err == nil && t.asked[id] && u.hits(u.faults.Late, &u.counts.Late)
		if late {
			u.hold(on)
		}
		u.mu.Unlock()
		if !late {
			on()
		}
	})
	t.asked[id] = true
	return id
}

func (t *through) Respond(from, to raft.NodeID, m raft.Message) {
	u := t.faults
	u.mu.Lock()
	lost := u.hits(u.faults.Lost, &u.counts.Lost)
	u.mu.Unlock()
	if !lost {
		t.Bus.Respond(from, to, m)
	}
}

func (t *through) Cancel(id MessageID) {
	t.faults.mu.Lock()
	delete(t.asked, id)
	t.faults.mu.Unlock()
	t.Bus.Cancel(id)
}
