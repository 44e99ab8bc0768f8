package checker

import (
	"coup/checker/raftstate"
	"coup/history"
)

// Indexes checks the commit and applied indexes that nodes report (invariant I8):
//
//   - A node's applied index never exceeds its commit index.
//   - A node's commit index does not decrease unless its process restarts.
//   - After all faults are healed, every node has committed all entries that any node ever knew to be committed, and
//     has applied all acknowledged writes.
//
// Only raftnode reports indexes that are comparable in this way, so other systems are not checked.
func Indexes(evidence Evidence, options Options) Finding {
	return raftstate.Indexes(evidence, options.forRaftState())
}

// Leaders checks that no term has two leaders (Raft paper, figure 3: Election Safety), and that a node never returns to
// a term lower than one that it has led.
//
// A node claims a term by reporting that it is or was its leader. Responding to an operation is not a claim: a deposed
// leader may acknowledge an entry that its successor committed, and report the successor's term.
func Leaders(evidence Evidence) Finding { return raftstate.Leaders(evidence) }

// Revisions checks the revisions that nodes report with register operations, which needs no search. A register's
// revision must increase with each write and identify a single value, and no client may observe a lower revision after
// a higher one. Different registers may use the same revision. If the store also reports a store-wide revision, that
// must not decrease either.
func Revisions(ops []history.Op) Finding { return raftstate.Revisions(ops) }

// StoreRevisions checks the store-wide revision while a history is being recorded. No response may have a lower
// revision than a write that was acknowledged before its request was sent. Because there is one counter for all keys,
// this detects a stale response even if the key's own value is current. A StoreRevisions is not safe for concurrent
// use.
//
// See [raftstate.StoreRevisions] for details.
type StoreRevisions = raftstate.StoreRevisions

// A StoreViolation describes a response whose store-wide revision went backward.
//
// See [raftstate.StoreViolation] for details.
type StoreViolation = raftstate.StoreViolation

// States checks that nodes that have applied the log up to the same entry have the same state (Raft paper, figure 3:
// State Machine Safety). It compares the hash that each node reports with its applied index, which covers the applied
// entries and their results.
func States(observations []Observation) Finding { return raftstate.States(observations) }

// Votes checks that a node's term never decreases and that it votes at most once per term, even across restarts (Raft
// paper, 5.2 and figure 2). A reported term and vote are durable unless the observation is marked Unsaved. So a node
// that later reports a different vote or no vote in the same term has lost durable state.
func Votes(observations []Observation) Finding { return raftstate.Votes(observations) }
