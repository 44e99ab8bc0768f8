// Package raft implements the Raft consensus algorithm as a deterministic state machine, called the core. It does no
// I/O and has no clock, goroutines or global randomness: the same inputs produce the same outputs, byte for byte.
//
// A driver passes inputs to the core with Tick, Step, Propose and ReadIndex. It then calls Ready to get the resulting
// work, performs that work in the order that the Ready type documents, and calls Advance. It must call nothing else
// between Ready and Advance.
//
// The implementation follows Ongaro's thesis; the numbers are its sections:
//   - leader election with randomized timeouts (3.4) and pre-vote (9.6)
//   - check-quorum (6.2) and leader stickiness (4.2.3)
//   - a no-op entry at the start of each term (8)
//   - commitment by counting replicas only for entries of the current term (3.6.2)
//   - pipelined and batched replication (10.2)
//   - ReadIndex, lease reads and follower reads (6.4)
//   - leadership transfer (3.10)
//   - joint consensus with learners (4.2, 4.3)
//   - snapshots (5)
//
// In addition, every entry carries a cumulative checksum, which nodes compare along with its term and index.
//
// The package imports nothing from the project except its own subpackages, which also do no I/O.
package raft
