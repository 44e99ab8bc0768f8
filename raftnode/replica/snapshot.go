package replica

import (
	"errors"
	"fmt"
	"slices"

	"coup/raftnode/fsm"
	"coup/raftnode/raft"
)

// taking is a snapshot in progress. The node writes it a few chunks at a time, between other work.
type taking struct {
	snapshot raft.Snapshot // the metadata so far
	state    *fsm.Snapshot
}

// restoring is an installed snapshot that is being restored into a second table, a few chunks at a time. Until that is
// complete, the old state stays unchanged and later entries are not applied.
type restoring struct {
	snapshot raft.Snapshot
	table    fsm.Table // nil if the state is in memory
	restore  *fsm.Restore
	next     uint64 // number of the next chunk
	checksum uint32 // cumulative checksum of the chunks before next
}

// chunksPerStep is how many chunks are written between two batches of other work.
const chunksPerStep = 4

// The size of a snapshot's first chunk, and the increase for each following chunk, in bytes.
const (
	firstChunk  = 32 << 10
	chunkGrowth = 4 << 10
)

// chunk returns the approximate size of the chunk with the given number. The first chunks are small, because a store
// holds several copies of a chunk in memory while writing it. Later ones are larger, because sending each chunk costs a
// round trip.
func (s Snapshots) chunk(number uint64) int {
	return min(s.ChunkBytes, firstChunk+int(number)*chunkGrowth)
}

// bytes returns the approximate total size of the given number of chunks.
func (s Snapshots) bytes(chunks uint64) (sum uint64) {
	for i := range chunks {
		size := s.chunk(i)
		if size == s.ChunkBytes {
			return sum + (chunks-i)*uint64(size)
		}
		sum += uint64(size)
	}
	return sum
}

// TakeSnapshot starts a snapshot of the current state. It can return ErrSnapshotting or ErrMembersUnknown.
func (r *Replica) TakeSnapshot() error {
	if r.taking != nil || r.state.Applied() <= r.core.LatestSnapshot().Index {
		return ErrSnapshotting
	}
	base, err := r.core.BaseAt(r.state.Applied())
	if err != nil {
		return fmt.Errorf("replica: beginning a snapshot: %w", err)
	}
	if len(base.Configuration.Voters) == 0 {
		return ErrMembersUnknown
	}
	state, err := r.state.Snapshot()
	if err != nil {
		return fmt.Errorf("replica: beginning a snapshot: %w", err)
	}
	r.taking, r.applied = &taking{snapshot: raft.Snapshot{Base: base}, state: state}, 0
	r.record.takes(base.Index)
	return nil
}

// stopTaking releases the snapshot in progress, if there is one.
func (r *Replica) stopTaking() error {
	t := r.taking
	r.taking = nil
	if t == nil {
		return nil
	}
	if err := t.state.Close(); err != nil {
		return fmt.Errorf("replica: closing a snapshot: %w", err)
	}
	return nil
}

// keepSnapshots begins a snapshot when one is due, and continues the one that is being taken.
func (r *Replica) keepSnapshots() error {
	if r.truncating {
		r.truncating = false
		if err := r.truncate(0, 0); err != nil {
			return err
		}
	}
	if r.taking == nil {
		if !r.snapshotDue() || r.diskLow() {
			return nil
		}
		switch err := r.TakeSnapshot(); {
		case errors.Is(err, ErrMembersUnknown):
			return nil
		case err != nil:
			return err
		}
	}
	t := r.taking
	if counted, err := t.state.Count(chunksPerStep * r.snapshots.ChunkBytes); err != nil || !counted {
		return err
	}
	r.keys = t.state.Keys()
	for range chunksPerStep {
		data, done, err := t.state.Next(r.snapshots.chunk(t.snapshot.Chunks))
		if err != nil {
			return fmt.Errorf("replica: reading the state for a snapshot: %w", err)
		}
		s := &t.snapshot
		s.ContentChecksum = raft.NextContentChecksum(s.ContentChecksum, data)
		if err := r.store.TakeChunk(raft.Chunk{Number: s.Chunks, Data: data, Checksum: s.ContentChecksum}); err != nil {
			return fmt.Errorf("replica: writing a snapshot: %w", err)
		}
		s.Chunks++
		if done {
			return errors.Join(r.stopTaking(), r.publish(*s))
		}
	}
	return nil
}

// snapshotDue reports whether enough has been applied since the last snapshot to take another. A leader that is sending
// a snapshot waits for up to four times the usual interval, because a new one would force the receiver to start over.
func (r *Replica) snapshotDue() bool {
	every, applied, latest := r.snapshots.Every, r.state.Applied(), r.core.LatestSnapshot().Index
	if every == 0 || applied <= latest || applied-latest < every {
		return false
	}
	chunks := r.core.LatestSnapshot().Chunks
	if r.snapshots.Amortized && chunks > 0 && r.bytesSince(latest) < r.snapshots.bytes(chunks-1) {
		return false
	}
	return applied-latest >= 4*every || !r.core.Sending()
}

// bytesSince returns about how many bytes of commands have been applied after the latest snapshot, which is at index. A
// state on disk outlives its process, so the entries that earlier processes applied count with the size of the others.
func (r *Replica) bytesSince(index uint64) uint64 {
	if r.first <= index+1 {
		return r.applied
	}
	all := r.state.Applied() - index
	counted := r.state.Applied() - r.first + 1
	return r.applied / counted * all
}

func (r *Replica) publish(s raft.Snapshot) error {
	if err := r.store.Publish(s); err != nil {
		return fmt.Errorf("replica: publishing the snapshot at %d: %w", s.Index, err)
	}
	r.core.Snapshotted(s)
	r.record.took(s)
	r.log.Info("snapshot taken", "index", s.Index, "term", s.Term, "chunks", s.Chunks)
	return r.truncate(r.snapshots.Keep, r.snapshots.Spare)
}

// ErrNothingToTruncate is returned if the log has no entries that the latest snapshot covers.
var ErrNothingToTruncate = errors.New("replica: the log holds nothing that the latest snapshot covers")

// Truncate makes the next Process discard all log entries that the latest snapshot covers. Peers that still need those
// entries receive the snapshot instead. It returns ErrNothingToTruncate if there are no such entries.
func (r *Replica) Truncate() error {
	if r.core.Truncatable(0, 0) <= r.core.BaseIndex() {
		return ErrNothingToTruncate
	}
	r.truncating = true
	return nil
}

// truncate discards the log entries that the latest snapshot covers and that are no longer needed; see
// raft.Raft.Truncatable.
func (r *Replica) truncate(keep, spare uint64) error {
	to := r.core.Truncatable(keep, spare)
	if to <= r.core.BaseIndex() {
		return nil
	}
	base, err := r.core.BaseAt(to)
	if err != nil {
		return fmt.Errorf("replica: truncating the log to %d: %w", to, err)
	}
	if err := r.store.Compact(base); err != nil {
		return fmt.Errorf("replica: truncating the log to %d: %w", to, err)
	}
	r.core.Truncated(base)
	r.record.compacted(to)
	r.log.Info("log truncated", "to", to)
	return nil
}

// install makes a received snapshot the node's log and state. Requests that wait for an entry that it covers fail
// with ErrFateUnknown.
func (r *Replica) install(s raft.Snapshot, hs *raft.HardState) error {
	if err := r.stopTaking(); err != nil {
		return err
	}
	if err := r.store.Install(s, hs); err != nil {
		return fmt.Errorf("replica: installing the snapshot at %d: %w", s.Index, err)
	}
	if err := r.restore(s); err != nil {
		return err
	}
	r.record.installed(s)
	r.log.Info("snapshot installed", "index", s.Index, "term", s.Term, "voters", s.Configuration.Voters)
	var lost []uint64
	for index := range r.proposals {
		if index <= s.Index {
			lost = append(lost, index)
		}
	}
	for _, p := range r.leaving {
		p.done(Result{}, ErrFateUnknown)
	}
	r.leaving = nil
	slices.Sort(lost)
	for _, index := range lost {
		for p := r.proposals[index]; p != nil; p = p.next {
			p.done(Result{}, ErrFateUnknown)
		}
		delete(r.proposals, index)
	}
	return nil
}

// restore begins to restore the state from the store's latest snapshot. A state in memory is restored at once.
func (r *Replica) restore(s raft.Snapshot) error {
	var fresh fsm.Table
	if r.table != nil {
		var err error
		if fresh, err = r.table.Fresh(); err != nil {
			return fmt.Errorf("replica: creating a table for the snapshot at %d: %w", s.Index, err)
		}
	}
	r.restoring = &restoring{snapshot: s, table: fresh, restore: fsm.NewRestore(fresh)}
	return r.restoreMore()
}

// restoreMore continues the restoration.
func (r *Replica) restoreMore() error {
	w := r.restoring
	s := w.snapshot
	for done := 0; w.next < s.Chunks; w.next++ {
		if r.table != nil && done >= r.snapshots.RestoreBytes {
			return nil
		}
		c, err := r.store.Chunk(s.Index, w.next)
		if err != nil {
			return fmt.Errorf("replica: reading chunk %d of the snapshot at %d: %w", w.next, s.Index, err)
		}
		if w.checksum = raft.NextContentChecksum(w.checksum, c.Data); w.checksum != c.Checksum {
			return fmt.Errorf("replica: chunk %d of the snapshot at %d fails its checksum", w.next, s.Index)
		}
		if err := w.restore.Write(c.Data); err != nil {
			return fmt.Errorf("replica: chunk %d of the snapshot at %d: %w", w.next, s.Index, err)
		}
		done += len(c.Data)
	}
	r.restoring = nil
	state, err := w.restore.Finish()
	if err != nil {
		return fmt.Errorf("replica: the snapshot at %d: %w", s.Index, err)
	}
	if state.Applied() != s.Index {
		return fmt.Errorf("replica: the snapshot at %d holds the state at %d", s.Index, state.Applied())
	}
	if err := state.Adopt(); err != nil {
		return fmt.Errorf("replica: adopting the snapshot at %d: %w", s.Index, err)
	}
	state.Remember(r.memory)
	r.log.Info("state restored", "index", s.Index)
	r.state, r.table = state, w.table
	r.core.Restored()
	if r.observer != nil {
		r.observer.Restored(s.Base, state.Hash())
	}
	return nil
}
