package raftstate

import (
	"time"

	"coup/checker/record"
)

// contradiction returns the anomaly of a report at one time that contradicts an earlier one.
func contradiction(kind record.AnomalyKind, since, at time.Duration, nodes ...string) record.Anomaly {
	return record.Anomaly{Kind: kind, Nodes: nodes, Since: min(since, at), At: at}
}

// invariant is like contradiction for a rule of Raft. since is 0 if one report violates it.
func invariant(rule string, since, at time.Duration, nodes ...string) record.Anomaly {
	a := contradiction(record.AnomalyInvariant, since, at, nodes...)
	a.Rule = rule
	return a
}
