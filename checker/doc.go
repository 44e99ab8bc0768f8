// Package checker checks a recorded run and gives it a verdict.
//
// [Check] runs every checker on the [record.Evidence] of a run and returns a [Report]. [CheckHistory] and [CheckStream]
// check a history that has no faults or node observations, and [Live] checks operations while a run is in progress. The
// package knows when faults were active, but depends neither on the code that injects them nor on any environment.
//
// A report's [record.Verdict] is [record.Pass] only if no checker found a violation, the cluster made progress whenever
// it had a healthy quorum, and clients did enough work during and after each fault. conclude.go lists the rules.
//
// This package combines the results of the checkers, which are implemented in its subpackages:
//
//   - [coup/checker/record]: the evidence of a run, and findings, reasons and verdicts.
//   - [coup/checker/register]: linearizability of registers, counterexamples, and live checking.
//   - [coup/checker/model]: the other data types, such as sets, queues, locks and watches.
//   - [coup/checker/txn]: isolation levels of transactions.
//   - [coup/checker/progress]: whether the cluster was available, and whether each fault was tested enough.
//   - [coup/checker/raftstate]: invariants of the terms, votes, indexes and revisions that nodes report.
//   - [coup/checker/stats]: latencies, throughput, and the impact of each fault.
package checker
