package checker

import (
	"fmt"
	"slices"
	"time"

	"coup/history"
	"coup/internal/format"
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
	var finding Finding
	latest := map[string]Observation{}
	var most Observation // highest commit index of any node before the workload ended
	compared := 0
	for _, o := range evidence.Observations {
		was, known := latest[o.life()]
		if o.Error != "" {
			delete(latest, o.life()) // it may have restarted
			continue
		}
		if o.Applied > o.Commit {
			finding.accuse(o.Time, "I8: %s had applied %d entries at %s, and knew only %d to be committed.", o.Node, o.Applied,
				clock(o.Time), o.Commit)
		}
		if known && o.Asked >= was.Time && !options.Troubled && !restarted(evidence.Faults, o.Node, was.Asked, o.Time) {
			compared++
			if o.Commit < was.Commit {
				finding.accuse(o.Time, "I8: %s knew %d entries to be committed at %s, and %d at %s.", o.Node, was.Commit,
					clock(was.Time), o.Commit, clock(o.Time))
			}
		}
		if o.Commit > most.Commit && o.Time <= evidence.Timeline.Quiet {
			most = o
		}
		latest[o.life()] = o
	}
	if evidence.Timeline.Final > 0 && !options.Simulated {
		last := lastSince(evidence.Observations, evidence.healed())
		acknowledged := highest(evidence.Ops, evidence.Timeline.Quiet)
		for _, o := range last {
			compared++
			switch {
			case o.Commit < most.Commit:
				finding.accuse(o.Time, "I8: %s knew %d entries to be committed at %s, and %s only %d at %s, after all faults had healed.",
					most.Node, most.Commit, clock(most.Time), o.Node, o.Commit, clock(o.Time))
			case o.Applied < acknowledged.Revision:
				finding.accuse(o.Time,
					"I8: entry %d was acknowledged at %s (%s), and %s had applied only %d at %s, after all faults had healed.",
					acknowledged.Revision, clock(acknowledged.Return), describe(acknowledged), o.Node, o.Applied, clock(o.Time))
			}
		}
	}
	finding.Skipped = compared == 0
	finding.Summary = fmt.Sprintf("compared a node's indexes %s; %s.", format.Of(compared, "time"),
		format.Of(len(finding.Broken), "contradiction"))
	return finding
}

// restarted reports whether a fault may have restarted a node between two times.
func restarted(faults []Fault, node string, from, to time.Duration) bool {
	return slices.ContainsFunc(faults, func(f Fault) bool {
		return f.Attempt != Skipped && f.Begun <= to && f.Cleared >= from && (slices.Contains(f.Targets, node) || f.Unclear)
	})
}

// lastSince returns each node's last successful observation, among those requested at or after a time.
func lastSince(observations []Observation, since time.Duration) (last []Observation) {
	for _, o := range observations {
		if o.Asked < since || o.Error != "" {
			continue
		}
		last = append(slices.DeleteFunc(last, func(other Observation) bool { return other.Node == o.Node }), o)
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
