package raft

import "errors"

// ErrSnapshotGone is returned for a chunk of a snapshot that has been replaced by a newer one.
var ErrSnapshotGone = errors.New("raft: the snapshot has been replaced")

// Storage gives the core read access to the durable log. The core never writes; it returns writes to the driver in
// Ready.
type Storage interface {
	// Load verifies the log and returns the state to start from. It checks the checksums, that indexes are contiguous,
	// and that terms never decrease or exceed the hard state's term. An empty store returns the zero State.
	Load() (State, error)
	// Entries returns the entries in [lo, hi), limited to maxBytes but always at least one. It returns an error if lo
	// is not above the base index, or if hi exceeds the last index plus one.
	Entries(lo, hi uint64, maxBytes int) ([]Entry, error)
	// Snapshot returns the latest complete snapshot. Its Index is 0 if there is none.
	Snapshot() (Snapshot, error)
	// Chunk returns one chunk of the snapshot at index. It returns ErrSnapshotGone if that is not the latest snapshot.
	Chunk(index, number uint64) (Chunk, error)
}

// State is the persistent state that a node starts from.
type State struct {
	HardState      HardState
	Base           Base
	Last           uint64   // index of the last entry; Base.Index when there is none
	Configurations []Entry  // the log's configuration entries, oldest first
	Snapshot       Snapshot // the latest; Base.Index <= Snapshot.Index <= Last, or Index 0 and Base.Index 0 for none
	Received       Received // progress of a partially received snapshot; zero if there is none
}
