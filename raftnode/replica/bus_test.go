package replica

import (
	"slices"
	"time"

	"coup/raftnode/bus"
	"coup/raftnode/raft"
)

// memoryBus is a bus between the replicas of one goroutine. A message moves when the test calls Deliver, and time
// passes when it calls Advance.
type memoryBus struct {
	now     time.Duration
	lastID  bus.MessageID
	nodes   map[raft.NodeID]bus.Handler
	transit []raft.Message // in the order sent
	asked   []question     // unanswered, oldest first
}

type question struct {
	id         bus.MessageID
	from       raft.NodeID
	deadline   time.Duration
	onResponse func(raft.Message, error)
}

// answerTime is how long a request waits for its response.
const answerTime = time.Second

func newMemoryBus() *memoryBus { return &memoryBus{nodes: make(map[raft.NodeID]bus.Handler)} }

func (b *memoryBus) Register(id raft.NodeID, h bus.Handler) { b.nodes[id] = h }

// Unregister disconnects a node. Its own requests are forgotten, and requests to it fail.
func (b *memoryBus) Unregister(id raft.NodeID) {
	delete(b.nodes, id)
	b.asked = slices.DeleteFunc(b.asked, func(q question) bool { return q.from == id })
}

func (b *memoryBus) Send(from, to raft.NodeID, m raft.Message, onResponse func(raft.Message, error)) bus.MessageID {
	b.lastID++
	m.ID = b.lastID
	b.asked = append(b.asked, question{m.ID, from, b.now + answerTime, onResponse})
	b.Respond(from, to, m)
	return m.ID
}

func (b *memoryBus) Respond(from, to raft.NodeID, m raft.Message) {
	m.From, m.To = from, to
	b.transit = append(b.transit, m)
}

func (b *memoryBus) Cancel(id bus.MessageID) { b.finish(id, raft.Message{}, nil, false) }

// finish completes a request that is still pending and, if tell is set, calls its callback.
func (b *memoryBus) finish(id bus.MessageID, m raft.Message, err error, tell bool) {
	i := slices.IndexFunc(b.asked, func(q question) bool { return q.id == id })
	if i < 0 {
		return
	}
	q := b.asked[i]
	b.asked = slices.Delete(b.asked, i, i+1)
	if tell {
		q.onResponse(m, err)
	}
}

// Drop discards the oldest message in transit. The sender of a request learns of that by a timeout.
func (b *memoryBus) Drop() raft.Message {
	m := b.transit[0]
	b.transit = b.transit[1:]
	return m
}

// Deliver delivers the oldest message in transit.
func (b *memoryBus) Deliver() {
	m := b.Drop()
	if m.Type.IsReply() {
		b.finish(m.ID, m, nil, true)
	} else if h := b.nodes[m.To]; h != nil {
		h(m)
	} else {
		b.finish(m.ID, raft.Message{}, bus.ErrUnreachable, true)
	}
}

// Advance advances time and fails the requests that have timed out.
func (b *memoryBus) Advance(d time.Duration) {
	b.now += d
	for len(b.asked) > 0 && b.asked[0].deadline <= b.now {
		b.finish(b.asked[0].id, raft.Message{}, bus.ErrTimeout, true)
	}
}
