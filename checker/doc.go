// Package checker checks a recorded run and gives it a verdict.
//
// [Check] runs every checker on the [Evidence] of a run and returns a [Report]. [CheckHistory] and [CheckStream] check
// a history that has no faults or node observations, and [Live] checks operations while a run is in progress. The
// package knows when faults were active, but depends neither on the code that injects them nor on any environment.
//
// A report's [Verdict] is [Pass] only if no checker found a violation, the cluster made progress whenever it had a
// healthy quorum, and clients did enough work during and after each fault. [Conclude] lists the rules.
//
// The prefix of a file name is its subject:
//
//   - register_: linearizability of registers, counterexamples, and checking a history as a stream.
//   - model_: the other data types, such as sets, queues, locks and watches. Transactions are in [coup/checker/txn].
//   - availability, coverage: whether the cluster made progress, and whether each fault was tested enough.
//   - raft_: invariants of the terms, votes, indexes and revisions that nodes report.
//   - verdict_, stats: the table of checkers, the rules that combine their results, and the statistics of a run.
package checker
