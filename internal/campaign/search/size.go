package search

import (
	"slices"

	"coup/checker/excuses"
	"coup/checker/record"
	"coup/history"
	"coup/internal/judge"
)

// This file collects the facts that show whether a smaller cluster may have failed because of its size.

// noteSizeEvidence sets LastRead, LastChange and Tolerant. Without a history they stay zero, which explains no outage
// and confirms none.
func (c *Cluster) noteSizeEvidence() {
	info, evidence, _ := judge.Load(c.Dir)
	for _, op := range evidence.Ops {
		if op.Outcome == history.OK && op.F.Changes() {
			c.LastChange = op.Invoke
		} else if op.Outcome == history.OK {
			c.LastRead = op.Invoke
		}
	}
	c.Tolerant = hasToleratedALoss(info.Check.Members, evidence)
}

// hasToleratedALoss reports whether members that have terms acknowledged a write while one of them was proven to be
// halted or isolated. Without terms, a system may place each key on a few nodes, and serve only some keys then.
func hasToleratedALoss(members []string, e record.Evidence) bool {
	if !slices.ContainsFunc(e.Observations, func(o record.Observation) bool { return o.Term > 0 }) {
		return false
	}
	var faults []record.Fault
	for _, f := range e.Faults {
		faults = append(append(faults, f), f.Actions...)
	}
	return slices.ContainsFunc(faults, func(f record.Fault) bool {
		acknowledged := func(op history.Op) bool {
			needsQuorum := record.IsChange(&op) && op.F != history.Release // a client may release a lock by itself
			return op.Outcome == history.OK && needsQuorum && op.Invoke >= f.From && op.Return <= f.To
		}
		return f.Attempt == record.Installed && excuses.Survivors(members, f) != nil &&
			slices.ContainsFunc(e.Ops, acknowledged)
	})
}
