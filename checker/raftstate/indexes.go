package raftstate

import (
	"fmt"
	"slices"
	"time"

	"coup/checker/doubt"
	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
	"coup/internal/format"
)

// Indexes checks the commit and applied indexes that nodes report (invariant I8):
//
//   - A node's applied index never exceeds its commit index.
//   - A node's commit index does not decrease unless its process restarts.
//   - Once all faults are healed and a new write is acknowledged, every member has committed all entries that any node
//     ever knew to be committed, and has applied all acknowledged writes. The new write follows those entries.
//
// Only raftnode reports indexes that are comparable in this way, so other systems are not checked.
func Indexes(evidence record.Evidence, options Options) record.Finding {
	var finding record.Finding
	latest := map[string]record.Observation{}
	var most record.Observation // highest commit index of any node before the workload ended
	compared := 0
	for _, o := range evidence.Observations {
		was, known := latest[o.Incarnation()]
		if o.Error != "" {
			delete(latest, o.Incarnation()) // it may have restarted
			continue
		}
		if o.Applied > o.Commit {
			finding.Add(invariant("I8", 0, o.Time, o.Node),
				"I8: %s had applied %d entries at %s, but its commit index was only %d.", o.Node, o.Applied,
				hist.Time(o.Time), o.Commit)
		}
		if known && o.Asked >= was.Time && !options.Troubled && !restarted(evidence.Faults, o.Node, was.Asked, o.Time) &&
			!exitedAsPlanned(evidence, o.Node, record.Span{From: was.Asked, To: o.Time}) {
			compared++
			if o.Commit < was.Commit {
				finding.Add(invariant("I8", was.Time, o.Time, o.Node),
					"I8: the commit index of %s decreased from %d at %s to %d at %s.", o.Node, was.Commit,
					hist.Time(was.Time), o.Commit, hist.Time(o.Time))
			}
		}
		if o.Commit > most.Commit && o.Time <= evidence.Timeline.Quiet {
			most = o
		}
		latest[o.Incarnation()] = o
	}
	if evidence.Timeline.Final > 0 && !options.Simulated {
		last := lastSince(evidence.Observations, evidence.HealedAt())
		acknowledged := highest(evidence.Ops, evidence.Timeline.Quiet)
		settled := checkNewWrites(&finding, evidence, most)
		for _, o := range last {
			if len(options.Members) > 0 && !slices.Contains(options.Members, o.Node) {
				continue // a spare node receives the log only while it is a member
			}
			if exitedAsPlanned(evidence, o.Node, record.Span{From: evidence.HealedAt(), To: o.Time}) {
				o = furthest(evidence, o) // it may be catching up again
			}
			compared++
			switch {
			case o.Asked < settled && (o.Commit < most.Commit || o.Applied < acknowledged.Revision):
				record.AddDoubt(&finding, doubt.Unsettled, fmt.Sprintf("The final state of %s is unknown: it was behind at %s, "+
					"before the healed cluster had acknowledged a write, and has no later status.", o.Node, hist.Time(o.Time)))
			case o.Commit < most.Commit:
				finding.Add(invariant("I8", most.Time, o.Time, most.Node, o.Node),
					"I8: the commit index of %s was %d at %s, but that of %s was only %d at %s, after all faults had healed.",
					most.Node, most.Commit, hist.Time(most.Time), o.Node, o.Commit, hist.Time(o.Time))
			case o.Applied < acknowledged.Revision:
				finding.Add(invariant("I8", acknowledged.Return, o.Time, acknowledged.Node, o.Node),
					"I8: entry %d was acknowledged at %s (%s), but %s had applied only %d at %s, after all faults had healed.",
					acknowledged.Revision, hist.Time(acknowledged.Return), hist.Describe(acknowledged), o.Node,
					o.Applied, hist.Time(o.Time))
			}
		}
	}
	finding.Skipped = compared == 0
	finding.Summary = fmt.Sprintf("compared a node's indexes %s; %s.", format.Of(compared, "time"),
		format.Of(len(finding.Broken), "contradiction"))
	return finding
}

// checkNewWrites reports a write of the recovery check that took the place of a committed entry. It returns when the
// first change of that check was acknowledged, or 0 if the run has no such check.
func checkNewWrites(finding *record.Finding, e record.Evidence, most record.Observation) (settled time.Duration) {
	if e.Timeline.Again == 0 {
		return 0
	}
	settled = record.Never
	for _, op := range e.Ops {
		if op.Outcome != history.OK || op.Invoke < e.Timeline.Again || !op.F.Changes() {
			continue
		}
		settled = min(settled, op.Return)
		// Other operations may report the revision of an earlier change.
		if (op.F == history.Write || op.F == history.CAS) && op.Revision > 0 && op.Revision <= most.Commit {
			finding.Add(invariant("I8", most.Time, op.Return, most.Node, op.Node),
				"I8: the commit index of %s was %d at %s, but a later write became entry %d at %s (%s).", most.Node,
				most.Commit, hist.Time(most.Time), op.Revision, hist.Time(op.Return), hist.Describe(op))
		}
	}
	return settled
}

// restarted reports whether a fault may have restarted a node between two times.
func restarted(faults []record.Fault, node string, from, to time.Duration) bool {
	return slices.ContainsFunc(faults, func(f record.Fault) bool {
		return f.Attempt != record.Skipped && f.Begun <= to && f.Cleared >= from && (slices.Contains(f.Targets, node) ||
			f.Unclear)
	})
}

// exitedAsPlanned reports whether a node reached its leadership limit within a span.
func exitedAsPlanned(e record.Evidence, node string, within record.Span) bool {
	return slices.ContainsFunc(e.Incidents, func(i record.Incident) bool {
		return i.Node == node && i.Exit != nil && i.Exit.Planned && i.At >= within.From && i.At <= within.To
	})
}

// furthest returns the observation in which the node of last had applied the most since all faults were healed.
func furthest(e record.Evidence, last record.Observation) record.Observation {
	healed := e.HealedAt()
	for _, o := range e.Observations {
		if o.Node == last.Node && o.Asked >= healed && o.Applied > last.Applied {
			last = o
		}
	}
	return last
}

// lastSince returns each node's last successful observation, among those requested at or after a time.
func lastSince(observations []record.Observation, since time.Duration) (last []record.Observation) {
	for _, o := range observations {
		if o.Asked < since || o.Error != "" {
			continue
		}
		last = append(slices.DeleteFunc(last, func(other record.Observation) bool { return other.Node == o.Node }), o)
	}
	return last
}

// highest returns the write with the highest revision that was acknowledged by a given time.
func highest(ops []history.Op, before time.Duration) (most history.Op) {
	for _, op := range ops {
		if op.Outcome == history.OK && op.F.Changes() && op.Return <= before && op.Revision > most.Revision {
			most = op
		}
	}
	return most
}
