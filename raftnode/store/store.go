// Package store persists a node's log, hard state, snapshots and state machine, either on disk with Pebble or in
// memory. Both implementations pass the same tests. The package contains no protocol logic.
//
// In Pebble, the log and the state share one database and one write-ahead log. A crash preserves a prefix of the
// write-ahead log, which leads to these rules:
//   - The state is never ahead of the log, because its batch is written after that of the entries.
//   - The log is never truncated beyond the state, because truncation is a synced batch that makes all earlier batches
//     durable.
//   - After a restart, the node resumes from the last entry that the state contains (raft.Config.Applied).
//   - An installed snapshot replaces the log immediately. It is then restored incrementally into a second table while
//     the node keeps running, and one batch swaps the tables. After a crash before that batch, the next start restores
//     the snapshot again.
//   - Snapshot chunks and tables that are not in use yet may be lost in a crash. Large ones bypass the write-ahead
//     log, and go into files that Pebble ingests. References to them are written afterwards.
package store

import "coup/raftnode/raft"

// A Store is the durable storage of one node. It is not safe for concurrent use.
//
// Any write error fails the store permanently. The state on disk is unknown until the store is reopened, and retrying a
// failed fsync could falsely report success.
type Store interface {
	raft.Storage
	// Bootstrap durably initializes an empty store with base. It returns an error if the store is not empty.
	Bootstrap(base raft.Base) error
	// Save persists hs (unless it is nil) and entries in one atomic write. When it returns nil, both are on disk. The
	// entries must be contiguous and leave no gap after the log's end. They replace any existing entries from
	// entries[0].Index on.
	Save(hs *raft.HardState, entries []raft.Entry) error

	// TakeChunk adds a chunk to the snapshot that this node is taking of its own state. Chunk 0 starts a new snapshot.
	// The chunk need not be durable before Publish. The store does not retain c.Data.
	TakeChunk(c raft.Chunk) error
	// Publish atomically and durably makes the chunks from TakeChunk the latest snapshot, and deletes the previous one.
	// s must match the chunks, and the log's entry at s.Index.
	Publish(s raft.Snapshot) error
	// Gather adds a chunk to the snapshot being received. Chunk 0 starts a new transfer and discards any earlier one.
	// The chunk need not be durable before Install, because chunks lost in a crash are sent again.
	Gather(g raft.ReceivedChunk) error
	// Install makes the completely received snapshot the latest snapshot and the base of an empty log, and saves hs
	// unless it is nil, all in one atomic, durable write. It discards any unpublished chunks from TakeChunk.
	Install(s raft.Snapshot, hs *raft.HardState) error
	// Compact atomically deletes the entries up to base.Index, and makes base the log's base. It returns an error if
	// the latest snapshot does not cover base.Index, or if base does not match the log.
	Compact(base raft.Base) error
	Close() error
}
