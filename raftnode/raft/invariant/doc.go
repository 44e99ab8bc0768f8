// Package invariant checks Raft's safety properties after every step of a cluster whose nodes all run in one process,
// as in the simulator and the core's own tests. It observes nodes and disks through two small read-only interfaces.
// Checks are incremental, so most steps are cheap. From the project it imports only quorum and confchange, so that the
// tests in package raft can use it.
//
// The invariants follow. "Paper" is Ongaro and Ousterhout, USENIX ATC 2014, and "thesis" is Ongaro's thesis of the same
// year.
//   - I1, election safety: each term has at most one leader over the whole history, and a quorum voted for it (paper
//     5.2, figure 3).
//   - I2, leader append-only: a leader never overwrites or deletes entries in its log (paper 5.3, figure 3).
//   - I3, log matching: logs that have an entry with the same index and term are identical up to that entry (paper
//     5.3, figure 3).
//   - I4, leader completeness: an entry committed in one term is in the log of every later leader (paper 5.4.3, figure
//     3).
//   - I5, state machine safety: no two nodes commit or apply different entries at the same index, and equal entries
//     produce equal states (paper 5.4.3, figure 3).
//   - I6: a node's term never decreases, even across restarts (paper 5.1).
//   - I7: a node votes for at most one candidate per term, even across restarts (paper 5.2).
//   - I8: between restarts, a node's commit and applied indexes never decrease, and applied <= commit <= last index
//     (paper figure 2).
//   - I9: a leader's match index for a peer never decreases during that peer's membership and is below the next index,
//     and the matched entry is durable and identical on the peer (paper 5.3; thesis 10.2.1).
//   - I10: a leader advances its commit index only to an entry of its own term that is durable on a quorum of the
//     active configuration, in both halves if it is joint (paper 5.4.2, figure 8; thesis 4.3).
//   - I11: a node sends no message before the state that it depends on is durable, and durable state survives a
//     restart (paper figure 2; thesis 3.8).
//   - I12: entries are applied in order, exactly once, and without gaps (paper 5.3, figure 2).
//   - I13: a snapshot's index, term, configuration and state match a committed prefix of the log, and no node installs
//     a snapshot below its commit index (paper 7; thesis 5.1).
//   - I14: a leader appends no configuration until the previous one is committed, consecutive configurations have
//     intersecting quorums, and the active configuration is the last one in the log or snapshot (thesis 4.1, 4.3).
//   - I15: a session's command is executed at most once, and every retry gets the same response (thesis 6.3).
//   - I16: a read observes every commit that was acknowledged before the read started (thesis 6.4).
//
// The liveness properties depend on time, so the caller that controls the clock must check them. Only L3 can be checked
// from node state alone.
//   - L1: a healed cluster elects a leader within a bounded number of election timeouts (paper 5.6; thesis 9.3).
//   - L2: every operation on a healthy quorum completes (thesis 6.3, 6.4).
//   - L3: undisturbed nodes converge to the same state; see Checker.Converged (paper 5.3).
//   - L4: terms do not increase in a stable network (thesis 9.6, 4.2.3).
//
// Entry checksums are cumulative, so two logs can be compared by a single Mark. The Checker also records each entry's
// predecessor, so that a log with incorrect checksums cannot pass merely because its last checksum matches.
package invariant
