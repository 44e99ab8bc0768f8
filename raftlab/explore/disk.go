package explore

import (
	"encoding/binary"
	"fmt"
	"slices"

	"coup/raftnode/raft"
)

// A disk is a node's durable state. It implements raft.Storage. It is modified only while an event is being executed,
// and is immutable once it is stored in a node.
type disk struct {
	state    raft.HardState
	base     raft.Base
	entries  []raft.Entry // the entries after base
	snapshot raft.Snapshot
	received raft.Received
}

// chunks is the number of chunks in a snapshot. Two are enough for a crash in the middle of a transfer.
const chunks = 2

func (d *disk) Load() (raft.State, error) {
	s := raft.State{HardState: d.state, Base: d.base, Last: d.last(), Snapshot: d.snapshot, Received: d.received}
	for _, e := range d.entries {
		if e.Type == raft.EntryConfiguration {
			s.Configurations = append(s.Configurations, e)
		}
	}
	return s, nil
}

func (d *disk) Entries(lo, hi uint64, maxBytes int) ([]raft.Entry, error) {
	if lo <= d.base.Index || hi > d.last()+1 || lo >= hi {
		return nil, fmt.Errorf("explore: entries [%d, %d) are outside the log (%d, %d]", lo, hi, d.base.Index, d.last())
	}
	found, size := d.entries[lo-d.base.Index-1:hi-d.base.Index-1], 0
	for i := range found {
		if size += len(found[i].Data); i > 0 && size > maxBytes {
			return slices.Clip(found[:i]), nil
		}
	}
	return slices.Clip(found), nil
}

func (d *disk) Snapshot() (raft.Snapshot, error) { return d.snapshot, nil }

func (d *disk) Chunk(index, number uint64) (raft.Chunk, error) {
	if d.snapshot.Index != index || number >= chunks {
		return raft.Chunk{}, raft.ErrSnapshotGone
	}
	_, c := contentOf(d.snapshot.Base, number)
	return c, nil
}

// contentOf returns the content checksum of the snapshot at b, and its chunk with the given number. The log's checksum
// stands in for the state machine's contents.
func contentOf(b raft.Base, number uint64) (sum uint32, c raft.Chunk) {
	for i := range uint64(chunks) {
		data := binary.BigEndian.AppendUint32([]byte{byte(i)}, b.Checksum)
		sum = raft.NextContentChecksum(sum, data)
		if i == number {
			c = raft.Chunk{Number: i, Data: data, Checksum: sum}
		}
	}
	return sum, c
}

func (d *disk) last() uint64 { return d.base.Index + uint64(len(d.entries)) }

// save persists a Ready in one atomic write. Like the real store, it rejects entries that do not continue the log.
func (d *disk) save(ready *raft.Ready) error {
	for _, g := range ready.ReceivedChunks {
		if g.Chunk.Number == 0 {
			d.received = raft.Received{Snapshot: g.Snapshot}
		}
		d.received.Next, d.received.Checksum = g.Chunk.Number+1, g.Chunk.Checksum
	}
	if s := ready.Install; s != nil {
		d.base, d.snapshot, d.entries, d.received = s.Base, *s, nil, raft.Received{}
	}
	if ready.HardState != nil {
		d.state = *ready.HardState
	}
	if n := len(ready.Entries); n > 0 {
		at := ready.Entries[0].Index
		_, before, found := platter{d}.Entry(at - 1)
		if !found {
			return fmt.Errorf("refusing to save entry %d in a log (%d, %d]", at, d.base.Index, d.last())
		}
		for i := range ready.Entries {
			e := &ready.Entries[i]
			if e.Checksum != raft.NextChecksum(before, *e) {
				return fmt.Errorf("refusing to save entry %d of term %d: it does not follow the one before it", e.Index, e.Term)
			}
			before = e.Checksum
		}
		kept := d.entries[:at-d.base.Index-1]
		d.entries = append(slices.Clip(kept), ready.Entries...)
	}
	return nil
}

// compact discards the log up to and including b.
func (d *disk) compact(b raft.Base) {
	d.entries = d.entries[b.Index-d.base.Index:]
	d.base = b
}

// platter adapts a disk to invariant.Disk.
type platter struct{ *disk }

func (p platter) Term() uint64      { return p.state.Term }
func (p platter) Vote() raft.NodeID { return p.state.Vote }
func (p platter) BaseIndex() uint64 { return p.base.Index }
func (p platter) LastIndex() uint64 { return p.last() }

func (p platter) Entry(index uint64) (term uint64, checksum uint32, found bool) {
	switch {
	case index == p.base.Index:
		return p.base.Term, p.base.Checksum, true
	case index < p.base.Index || index > p.last():
		return 0, 0, false
	}
	e := &p.entries[index-p.base.Index-1]
	return e.Term, e.Checksum, true
}
