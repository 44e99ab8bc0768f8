// Package renewal performs disaster recovery: it creates the first node of a new cluster from a backup of an old
// cluster, or from a surviving node's disk.
//
// Revisions are log indexes, and clients use them as fencing tokens. The surviving data does not show which revisions
// the old cluster issued later, or which were issued by another cluster restored from the same backup. The new log
// therefore starts above all of them; see Beyond.
package renewal

import (
	"errors"
	"fmt"
	"io"
	"time"

	"coup/raftnode/backup"
	"coup/raftnode/fsm"
	"coup/raftnode/raft"
	"coup/raftnode/store"
)

const (
	// perMillisecond is an upper bound on the entries that a cluster appends per millisecond. The real rate is in the
	// tens.
	perMillisecond = 1000
	// ahead is how many indexes the new log skips if the clock is behind the old log.
	ahead = 1_000_000_000
)

// beyond returns the index at which a new cluster's log starts, given the last known index of the old cluster.
//
// The index is derived from the wall clock, and grows faster than any cluster appends entries. It therefore exceeds
// every index of every cluster that started earlier, regardless of what is recovered or restored, in which order, or
// how often. This needs no shared state, only a clock that is not behind the one used for an earlier renewal. Until the
// year 2255 the index fits into 53 bits, so JSON parsers do not round it.
//
// timed is false if the clock is behind the log. The index then exceeds only the indexes in this log.
func beyond(last uint64, now time.Time) (index uint64, timed bool) {
	if index = uint64(max(0, now.UnixMilli())) * perMillisecond; index > last {
		return index, true
	}
	return last + ahead, false
}

// A State calls use with each piece of a state machine's snapshot content, and the last entry that it covers. It is
// called twice.
type State func(use func(from raft.Base, data []byte) error) error

// FromBackup returns the State in a backup file.
func FromBackup(file io.ReadSeeker) State {
	return func(use func(raft.Base, []byte) error) error {
		if _, err := file.Seek(0, io.SeekStart); err != nil {
			return err
		}
		_, _, err := backup.Read(file, func(h backup.Header, c raft.Chunk) error { return use(h.Base, c.Data) })
		return err
	}
}

// A Renewal is a state from which a new cluster will start.
type Renewal struct {
	From     raft.Base     // the old cluster's last entry in the state
	Snapshot raft.Snapshot // the snapshot from which the new cluster's log starts
	Timed    bool          // see Beyond
	state    State
}

// New reads and verifies a whole state. c holds the new cluster's only member and its ID.
func New(state State, c raft.Configuration, now time.Time) (*Renewal, error) {
	r := &Renewal{state: state}
	var content raft.Chunk
	err := r.read(now, func(c raft.Chunk) error {
		content = c
		return nil
	})
	r.Snapshot.Configuration, r.Snapshot.Chunks, r.Snapshot.ContentChecksum = c, content.Number+1, content.Checksum
	return r, err
}

// read calls use with each chunk of the new snapshot. The first call also chooses the snapshot's index.
func (r *Renewal) read(now time.Time, use func(raft.Chunk) error) error {
	var renumber fsm.Renumber
	var next raft.Chunk
	pass := func(data []byte) error {
		if len(data) == 0 {
			return nil
		}
		next.Data, next.Checksum = data, raft.NextContentChecksum(next.Checksum, data)
		err := use(next)
		next.Number++
		return err
	}
	if err := r.state(func(from raft.Base, data []byte) error {
		if r.Snapshot.Index == 0 {
			r.From, r.Snapshot.Base = from, from
			r.Snapshot.Index, r.Timed = beyond(from.Index, now)
		}
		renumber.By = r.Snapshot.Index - r.From.Index
		ready, err := renumber.Next(data)
		if err != nil {
			return err
		}
		return pass(ready)
	}); err != nil {
		return err
	}
	return pass(renumber.End())
}

// Install replaces the content of a bootstrapped store with the renewal. The replacement happens atomically, in the
// last step.
func (r *Renewal) Install(into store.Store, term uint64) error {
	s := r.Snapshot
	if err := r.read(time.Time{},
		func(c raft.Chunk) error { return into.Gather(raft.ReceivedChunk{Snapshot: s, Chunk: c}) }); err != nil {
		return err
	}
	return into.Install(s, &raft.HardState{Term: max(s.Term, term)})
}

// ErrNothing means that a store has no entries to recover.
var ErrNothing = errors.New("renewal: there is no entry")

// Recover turns a surviving node's store into the store of the only member of a new cluster, keeping everything in its
// log. table holds the node's state, or is nil for an in-memory state. If Recover fails, it must be repeated before the
// node starts, because the log may not have been renumbered yet.
func Recover(s store.Store, table fsm.Table, c raft.Configuration, now time.Time) (*Renewal, error) {
	last, err := appendAlone(s, c)
	if err != nil {
		return nil, err
	}
	snapshot, err := applyAll(s, table, c)
	if err != nil {
		return nil, err
	}
	r, err := New(func(use func(raft.Base, []byte) error) error {
		for number := range snapshot.Chunks {
			chunk, err := s.Chunk(snapshot.Index, number)
			if err == nil {
				err = use(snapshot.Base, chunk.Data)
			}
			if err != nil {
				return fmt.Errorf("renewal: reading the state: %w", err)
			}
		}
		return nil
	}, c, now)
	if err != nil {
		return nil, err
	}
	if err := r.Install(s, snapshot.Term); err != nil {
		return nil, err
	}
	r.From = last
	return r, nil
}

// appendAlone appends a single-member configuration to the log, so that this member can commit the whole log. It
// returns the previous last entry.
func appendAlone(s store.Store, c raft.Configuration) (last raft.Base, err error) {
	st, err := s.Load()
	if err != nil {
		return last, err
	}
	if st.Last == 0 {
		return last, ErrNothing
	}
	last = st.Base
	if st.Last > st.Base.Index {
		entries, err := s.Entries(st.Last, st.Last+1, 0)
		if err != nil {
			return last, err
		}
		last.Index, last.Term, last.Checksum = st.Last, entries[0].Term, entries[0].Checksum
	}
	hs := raft.HardState{Term: max(st.HardState.Term, last.Term) + 1}
	e := raft.Entry{Index: last.Index + 1, Term: hs.Term, Type: raft.EntryConfiguration, Data: raft.EncodeConfiguration(c)}
	e.Checksum = raft.NextChecksum(last.Checksum, e)
	return last, s.Save(&hs, []raft.Entry{e})
}
