package checker

import "coup/checker/stats"

// Stats summarizes the operations of a run.
//
// See [stats.Stats] for details.
type Stats = stats.Stats

// Summarize computes the statistics of a run.
func Summarize(evidence Evidence) Stats { return stats.Summarise(evidence) }

// OpStats holds the statistics of one operation type. Latencies cover only successful operations, and are zero if there
// are none.
//
// See [stats.OpStats] for details.
type OpStats = stats.OpStats

// Failures counts the operations that did not succeed for one reason.
//
// See [stats.Failures] for details.
type Failures = stats.Failures

// An Impact describes how one fault affected clients.
//
// See [stats.Impact] for details.
type Impact = stats.Impact

// Impacts returns the impact of each fault that was verified to be active, in order of start time.
func Impacts(evidence Evidence) []Impact { return stats.Impacts(evidence) }

// A Recovery aggregates the impacts of one fault type. Median, Healed and P99 are medians over its injections.
//
// See [stats.Recovery] for details.
type Recovery = stats.Recovery

// AllFaults names the row that aggregates all faults.
const AllFaults = stats.AllFaults

// Recoveries returns one row for all faults, followed by one per fault type. It returns nil if there are no impacts.
func Recoveries(impacts []Impact) (rows []Recovery) { return stats.Recoveries(impacts) }

// Summarise is the former name of Summarize.
//
// Deprecated: Use Summarize.
func Summarise(evidence Evidence) Stats { return Summarize(evidence) }
