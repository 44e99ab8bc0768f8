package explore

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"

	"coup/raftnode/raft"
	"coup/raftnode/raft/invariant"
)

// A node is one state of one node: its quiescent Raft core and its disk. Both are immutable.
type node struct {
	core   *raft.Raft
	disk   *disk
	place  uint8
	hashes []uint64 // one per renaming
}

// A message is a message in flight.
type message struct {
	raft.Message
	from, to uint8
	hashes   []uint64 // one per renaming
}

// copied is the message ID that marks a duplicate. The response to a duplicate is discarded, because the sender accepts
// only one response.
const copied = 1

// An action is a kind of event at a node.
type action uint8

const (
	deliver action = iota // a message arrives
	lose                  // the node learns that a message it sent was lost
	timeout               // the node starts a pre-vote; a leader steps down first
	beat                  // a leader sends heartbeats
	request               // a client sends a command
	read                  // a client reads; the argument is the index that it must observe
	change                // a membership change; the argument indexes world.changes
	compact               // the node takes a snapshot and compacts its log
	crash                 // the node crashes and restarts
)

// An event packs an action and its argument.
type event uint32

const argumentBits = 28

func eventOf(h action, argument uint32) event { return event(uint32(h)<<argumentBits | argument) }

func (e event) action() action   { return action(e >> argumentBits) }
func (e event) argument() uint32 { return uint32(e) & (1<<argumentBits - 1) }

// An effect is the result of an event at a node.
type effect struct {
	next   uint32   // the node's next state
	out    []uint32 // outgoing messages, in order
	torn   []torn   // outcomes of a crash before one of its writes
	order  uint64   // rank for the partial-order reduction; see order.go
	idle   bool     // no state change and no messages
	refuse bool     // no state change, and the only message is a rejection
	tells  bool     // the node becomes leader or commits, which extends the past
	broken error
}

// torn is the state of a node that crashed before a write and restarted, with the messages that it had already sent.
type torn struct {
	next uint32
	out  []uint32
}

func (x *world) config(place uint8, storage raft.Storage) raft.Config {
	return raft.Config{ID: x.names[place], Storage: storage, Seed: 1, ElectionTicks: 10, HeartbeatTicks: 1,
		MaxMessageBytes: x.bounds.AppendBytes}
}

// start starts a node from a disk and returns the number of its state.
func (x *world) start(place uint8, d *disk) (uint32, error) {
	if x.plant != nil {
		x.plant(d)
	}
	core, err := raft.New(x.config(place, d))
	if err != nil {
		return 0, err
	}
	core.Still()
	return x.keepNode(&node{core: core, disk: d, place: place}), nil
}

// play executes an event on a copy of a node's core, and processes all the resulting work.
func (x *world) play(from *node, e event) (f *effect) {
	f = &effect{}
	defer func() {
		if p := recover(); p != nil {
			f.broken = x.violation(from.place, "panics: %v", p)
		}
	}()
	d := *from.disk
	if e.action() == crash {
		next, err := x.start(from.place, &d)
		if err != nil {
			f.broken = x.violation(from.place, stops, err)
		}
		f.next = next
		return f
	}
	core := from.core.Copy(&d)
	if err := x.happen(core, &d, e); err != nil {
		f.broken = x.violation(from.place, "rejects an undamaged message: %v", err)
		return f
	}
	f.broken = x.work(from.place, core, &d, f)
	if f.broken != nil {
		return f
	}
	if e.action() == deliver && x.messages.at(e.argument()).ID == copied {
		f.out = slices.DeleteFunc(f.out, func(l uint32) bool { return x.messages.at(l).Type.IsReply() })
	}
	core.Still()
	f.next = x.keepNode(&node{core: core, disk: &d, place: from.place})
	f.tells = core.Leads() && (!from.core.Leads() || from.core.Term() != core.Term()) || core.Commit() > from.core.Commit()
	return f
}

const stops = "stops unexpectedly: %v"

func (x *world) violation(place uint8, format string, why any) error {
	id := x.names[place]
	return &invariant.Violation{Invariant: "node", Node: id, Text: fmt.Sprintf("%s "+format, id, why)}
}

// happen passes an event to the core. As on a real node, a rejected client request or tick has no effect. An error
// means that the core rejected a message as invalid.
func (x *world) happen(core *raft.Raft, d *disk, e event) error {
	argument := e.argument()
	switch e.action() {
	case deliver:
		return core.Step(x.messages.at(argument).Message)
	case lose:
		core.Unreachable(x.messages.at(argument).Message)
	case timeout:
		if core.Leads() {
			_ = core.StepDown()
		}
		core.SetElectionIn(0)
		core.Tick()
	case beat:
		core.Tick()
	case request:
		_, _, _ = core.Propose([]byte("command"))
	case read:
		_ = core.FollowerReadIndex(uint64(argument))
	case change:
		_, _, _ = core.ProposeChange(x.changes[argument])
	case compact:
		b, err := core.BaseAt(core.Applied())
		if err != nil || b.Index <= d.snapshot.Index {
			return nil
		}
		sum, _ := contentOf(b, 0)
		d.snapshot = raft.Snapshot{Base: b, Chunks: chunks, ContentChecksum: sum}
		core.Snapshotted(d.snapshot)
		d.compact(b)
		core.Truncated(b)
	}
	return nil
}

// work runs the core's Ready loop until it is idle, and checks the node's output.
func (x *world) work(place uint8, core *raft.Raft, d *disk, f *effect) error {
	id := x.names[place]
	invariants := invariant.New()
	invariants.Resume(id, core, platter{d})
	applied := core.Applied()
	send := func(messages []raft.Message) error {
		for i := range messages {
			var p invariant.Promise
			p.Term, p.VoteFor, p.Accepted = messages[i].Promises()
			if err := invariants.Sent(id, p); err != nil {
				return err
			}
			f.out = append(f.out, x.keepMessage(messages[i]))
		}
		return nil
	}
	for {
		ready, err := core.Ready()
		if err != nil {
			return x.violation(place, stops, err)
		}
		if ready.Empty() {
			core.Advance()
			return nil
		}
		x.noteEntries(d, ready.Entries)
		if err := send(ready.Early); err != nil {
			return err
		}
		if ready.HardState != nil || ready.Install != nil || len(ready.ReceivedChunks)+len(ready.Entries) > 0 {
			if x.bounds.Crashes > 0 && len(f.out)+len(f.torn) > 0 {
				before := *d
				next, err := x.start(place, &before)
				if err != nil {
					return x.violation(place, stops, err)
				}
				f.torn = append(f.torn, torn{next, slices.Clone(f.out)})
			}
			if err := d.save(&ready); err != nil {
				return x.violation(place, stops, err)
			}
		}
		if err := send(ready.Messages); err != nil {
			return err
		}
		if s := ready.Install; s != nil {
			applied = s.Index
		}
		for i := range ready.Committed {
			if at := ready.Committed[i].Index; at != applied+1 {
				return &invariant.Violation{Invariant: "I12", Node: id,
					Text: fmt.Sprintf("%s applies entry %d, but its applied index is %d.", id, at, applied)}
			}
			applied++
		}
		for _, a := range ready.Reads {
			if err := invariants.AnswerRead(a.ID, a.Index); err != nil && a.Err == nil {
				return err
			}
		}
		core.Advance()
	}
}

// keepNode interns a node state and returns its number. Equal states have the same number.
func (x *world) keepNode(n *node) uint32 {
	n.hashes = make([]uint64, len(x.renamings))
	var b []byte
	for i := range x.renamings {
		b = x.appendNode(b[:0], n, i)
		n.hashes[i] = xxhash.Sum64(b)
	}
	return x.nodes.keep(n.hashes[0], n)
}

func (x *world) appendNode(b []byte, n *node, renaming int) []byte {
	names, d := x.renamings[renaming], n.disk
	b = append(b, byte(slices.Index(names, x.names[n.place])), byte(slices.Index(names, d.state.Vote)+1))
	b = binary.AppendUvarint(b, d.state.Term)
	b = binary.AppendUvarint(b, d.state.Joined)
	b = x.appendPrefix(b, markOf(d.base), renaming)
	b = appendConfiguration(b, &d.base.Configuration, names)
	if end := len(d.entries); end > 0 {
		b = x.appendPrefix(b, markOfEntry(&d.entries[end-1]), renaming)
	}
	b = append(b, 0xff)
	b = binary.AppendUvarint(b, d.snapshot.Index)
	if r := &d.received; r.Snapshot.Index > 0 {
		b = binary.AppendUvarint(b, r.Next)
		b = x.appendPrefix(b, markOf(r.Snapshot.Base), renaming)
	}
	b = append(b, 0xff)
	// Include the core's own copy of the durable state, since a bug can make it differ from the disk.
	b = append(b, byte(slices.Index(names, n.core.Vote())+1))
	for _, v := range [...]uint64{n.core.Term(), n.core.LastIndex(), n.core.ConfigurationIndex(),
		n.core.ReceivedSnapshot().Next} {
		b = binary.AppendUvarint(b, v)
	}
	return n.core.AppendState(b, names)
}

func appendConfiguration(b []byte, c *raft.Configuration, names []raft.NodeID) []byte {
	for _, list := range [...][]raft.NodeID{c.Voters, c.Outgoing, c.Learners, c.LearnersNext, c.Promote, c.Retire,
		c.ReadOnly} {
		set := byte(0)
		for _, id := range list {
			set |= 1 << slices.Index(names, id)
		}
		b = append(b, set)
	}
	return b
}

// keepMessage interns a message and returns its number. Equal messages have the same number.
func (x *world) keepMessage(m raft.Message) uint32 {
	l := &message{Message: m, from: uint8(slices.Index(x.names, m.From)), to: uint8(slices.Index(x.names, m.To)),
		hashes: make([]uint64, len(x.renamings))}
	var b []byte
	for i := range x.renamings {
		b = x.appendMessage(b[:0], &m, i)
		l.hashes[i] = xxhash.Sum64(b)
	}
	return x.messages.keep(l.hashes[0], l)
}

func (x *world) appendMessage(b []byte, m *raft.Message, renaming int) []byte {
	names, flags := x.renamings[renaming], byte(m.ID)<<2
	if m.Reject {
		flags |= 1
	}
	if m.Transfer {
		flags |= 2
	}
	b = append(b, byte(m.Type), byte(slices.Index(names, m.From)), byte(slices.Index(names, m.To)), flags)
	for _, v := range [...]uint64{m.Term, m.Index, m.LogTerm, m.Commit, m.ConflictIndex, m.ConflictTerm, m.ReadRound,
		m.Epoch, m.Chunk.Number} {
		b = binary.AppendUvarint(b, v)
	}
	if m.Type == raft.MsgAppend {
		end := invariant.Mark{Index: m.Index, Term: m.LogTerm, Checksum: m.Checksum}
		if n := len(m.Entries); n > 0 {
			end = markOfEntry(&m.Entries[n-1])
		}
		b = x.appendPrefix(b, end, renaming)
	}
	if m.Snapshot != nil {
		b = x.appendPrefix(b, markOf(m.Snapshot.Base), renaming)
	}
	return b
}
