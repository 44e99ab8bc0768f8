package store

import (
	"fmt"

	"coup/raftnode/raft"
	"coup/raftnode/wire"
)

// content tracks the verified prefix of a snapshot's chunks.
type content struct {
	next     uint64 // number of the next chunk
	checksum uint32 // cumulative checksum of the chunks before next
	before   uint32 // cumulative checksum without the last of those chunks
}

// with appends c, or returns an error if c is not the valid next chunk.
func (n content) with(c raft.Chunk) (content, error) {
	switch {
	case c.Number != n.next:
		return n, fmt.Errorf("got chunk %d, want chunk %d", c.Number, n.next)
	case c.Checksum != raft.NextContentChecksum(n.checksum, c.Data):
		return n, fmt.Errorf("chunk %d fails its checksum", c.Number)
	}
	return content{next: n.next + 1, checksum: c.Checksum, before: n.checksum}, nil
}

// wholeOf returns an error unless n is the complete content of s.
func (n content) wholeOf(s raft.Snapshot) error {
	if n.next != s.Chunks || n.checksum != s.ContentChecksum {
		return fmt.Errorf("found %d chunks with checksum %08x for the snapshot at %d, want %d with %08x",
			n.next, n.checksum, s.Index, s.Chunks, s.ContentChecksum)
	}
	return nil
}

// resume returns the point at which to resume receiving a snapshot with the given number of chunks. If all chunks are
// present, it requests the last one again, because only its arrival triggers the install.
func (n content) resume(chunks uint64) (next uint64, checksum uint32) {
	if n.next == chunks {
		return n.next - 1, n.before
	}
	return n.next, n.checksum
}

// withChunk validates a TakeChunk, and returns the resulting extent.
func (x extent) withChunk(c raft.Chunk) (extent, error) {
	if !x.bootstrapped {
		return x, errNoBootstrap
	}
	if c.Number == 0 {
		x.taken = content{}
	}
	var err error
	if x.taken, err = x.taken.with(c); err != nil {
		return x, fmt.Errorf("store: refusing to write a snapshot chunk: %w", err)
	}
	return x, nil
}

// publish validates a Publish, and returns the resulting extent. A partially received snapshot is discarded if s covers
// it.
func (x extent) publish(s raft.Snapshot, at func(index uint64) (chain, error)) (extent, error) {
	if !x.bootstrapped {
		return x, errNoBootstrap
	}
	if err := wire.Snapshot.Check(s); err != nil {
		return x, fmt.Errorf("store: refusing to publish: %w", err)
	}
	if s.Index <= x.snapshot.Index {
		return x, fmt.Errorf("store: refusing to publish: the snapshot at %d is not later than that at %d",
			s.Index, x.snapshot.Index)
	}
	if err := x.agrees(s.Base, at); err != nil {
		return x, fmt.Errorf("store: refusing to publish: %w", err)
	}
	if err := x.taken.wholeOf(s); err != nil {
		return x, fmt.Errorf("store: refusing to publish: %w", err)
	}
	x.snapshot, x.taken = s, content{}
	if x.receiving.Index <= s.Index {
		x.receiving, x.received = raft.Snapshot{}, content{}
	}
	return x, nil
}

// gather validates a Gather, and returns the resulting extent.
func (x extent) gather(g raft.ReceivedChunk) (extent, error) {
	if !x.bootstrapped {
		return x, errNoBootstrap
	}
	if g.Chunk.Number == 0 {
		if err := wire.Snapshot.Check(g.Snapshot); err != nil {
			return x, fmt.Errorf("store: refusing to receive a snapshot chunk: %w", err)
		}
		if g.Snapshot.Index <= x.snapshot.Index {
			return x, fmt.Errorf("store: refusing to receive a snapshot chunk: the snapshot at %d is not later than that at %d",
				g.Snapshot.Index, x.snapshot.Index)
		}
		x.receiving, x.received = g.Snapshot, content{}
	}
	if x.receiving.Index == 0 || !g.Snapshot.Same(x.receiving) {
		return x, fmt.Errorf("store: refusing to receive a snapshot chunk: chunk %d belongs to the snapshot at %d, but the one at %d is being received",
			g.Chunk.Number, g.Snapshot.Index, x.receiving.Index)
	}
	if err := x.receive(g.Chunk); err != nil {
		return x, fmt.Errorf("store: refusing to receive a snapshot chunk: %w", err)
	}
	return x, nil
}

// receive adds c to the snapshot being received. The last chunk may be repeated.
func (x *extent) receive(c raft.Chunk) error {
	received := x.received
	if received.next == x.receiving.Chunks && c.Number+1 == received.next {
		received = content{next: c.Number, checksum: received.before}
	}
	received, err := received.with(c)
	if err != nil {
		return err
	}
	if received.next >= x.receiving.Chunks {
		if err := received.wholeOf(x.receiving); err != nil {
			return err
		}
	}
	x.received = received
	return nil
}

// install validates an Install, and returns the resulting extent: an empty log whose base is s.
func (x extent) install(s raft.Snapshot, hs *raft.HardState) (extent, error) {
	if !x.bootstrapped {
		return x, errNoBootstrap
	}
	if !s.Same(x.receiving) || !s.Configuration.Equal(x.receiving.Configuration) {
		return x, fmt.Errorf("store: refusing to install: the snapshot at %d is not the one that was received, at %d",
			s.Index, x.receiving.Index)
	}
	if err := x.received.wholeOf(s); err != nil {
		return x, fmt.Errorf("store: refusing to install: %w", err)
	}
	if s.Index <= x.snapshot.Index {
		return x, fmt.Errorf("store: refusing to install: the snapshot at %d is not later than that at %d",
			s.Index, x.snapshot.Index)
	}
	if hs != nil {
		if err := wire.HardState.Check(*hs); err != nil {
			return x, fmt.Errorf("store: refusing to install: %w", err)
		}
		x.hardState = *hs
	}
	x.base, x.end, x.snapshot = s.Base, chainOf(s.Base), s
	x.taken, x.receiving, x.received = content{}, raft.Snapshot{}, content{}
	if err := x.termsHold(); err != nil {
		return x, fmt.Errorf("store: refusing to install: %w", err)
	}
	return x, nil
}

// compact validates a Compact, and returns the resulting extent. Compacting to the current base changes nothing.
func (x extent) compact(base raft.Base, at func(index uint64) (chain, error)) (extent, error) {
	if !x.bootstrapped {
		return x, errNoBootstrap
	}
	if err := wire.Base.Check(base); err != nil {
		return x, fmt.Errorf("store: refusing to compact: %w", err)
	}
	if base.Index > x.snapshot.Index {
		return x, fmt.Errorf("store: refusing to compact: the snapshot at %d does not cover entry %d",
			x.snapshot.Index, base.Index)
	}
	if err := x.agrees(base, at); err != nil {
		return x, fmt.Errorf("store: refusing to compact: %w", err)
	}
	if base.Index > x.base.Index {
		x.base = base
	}
	return x, nil
}

// agrees checks that the log's entry at base.Index has the same term and checksum as base.
func (x extent) agrees(base raft.Base, at func(index uint64) (chain, error)) error {
	if base.Index < x.base.Index || base.Index > x.end.index {
		return fmt.Errorf("entry %d is not in a log that starts from %d and ends at %d", base.Index,
			x.base.Index, x.end.index)
	}
	c, err := at(base.Index)
	if err != nil {
		return err
	}
	if c != chainOf(base) {
		return fmt.Errorf("entry %d has term %d and checksum %08x, but the log has term %d and %08x",
			base.Index, base.Term, base.Checksum, c.term, c.checksum)
	}
	return nil
}

// chunkOf checks that the given chunk exists in the latest snapshot.
func (x extent) chunkOf(index, number uint64) error {
	if x.snapshot.Index == 0 || index != x.snapshot.Index {
		return raft.ErrSnapshotGone
	}
	if number >= x.snapshot.Chunks {
		return fmt.Errorf("store: there is no chunk %d in the snapshot at %d, which has %d chunks", number, index, x.snapshot.Chunks)
	}
	return nil
}
