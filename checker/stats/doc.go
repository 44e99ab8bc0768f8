// Package stats computes the statistics of a run: operation counts, latencies and failure reasons in [Summarise], and
// the effect of each fault on clients in [Impacts].
//
// Programs should import [coup/checker], which has aliases for the types here and whose API is stable.
package stats
