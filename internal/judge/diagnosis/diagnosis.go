// Package diagnosis describes a symptom in the terms of a consensus protocol: who led which term, who lagged, who had
// just restarted, and which action came last. It states only what the record shows, and decides no verdict.
//
// Nodes are polled, and a status is recorded only if more than its indexes has changed. A role is therefore known to
// within one poll, and an index only at the time of its record.
package diagnosis

import (
	"iter"
	"slices"
	"time"

	"coup/checker/record"
	"coup/history"
	"coup/internal/judge/actions"
)

// A Record holds the parts of a run from which symptoms are explained. Any part may be missing.
type Record struct {
	Observations []record.Observation
	Ops          []history.Op
	Actions      []actions.Action
	Incidents    []record.Incident
	Members      []string // the initial nodes
	// Log returns the lines that a node logged during a span, if their times are known.
	Log func(node string, during record.Span) iter.Seq2[time.Duration, string]
}

// A Symptom is an anomaly with the period of its evidence.
type Symptom struct {
	Kind   record.AnomalyKind
	Outage bool     // it is a lack of progress
	Nodes  []string // the most affected one first
	Key    string
	// Since and At enclose the evidence. For a missed write, Since is when it was acknowledged. At is record.Never for
	// an outage that outlasted the run, and both are if the time is unknown.
	Since, At time.Duration
}

// Moment returns when the symptom appeared: the start of an outage, or else the time of the wrong response.
func (s Symptom) Moment() time.Duration {
	if s.Outage {
		return s.Since
	}
	return s.At
}

const (
	// pollDelay is how long after a change of role a status may first show it.
	pollDelay = 200 * time.Millisecond
	// recent is how long an election or a restart is worth mentioning.
	recent = 5 * time.Second
)

// A derivation returns one sentence about a symptom, or "" if the record does not support it.
type derivation func(Record, Symptom) string

// The terminal may have room for only the first few sentences, so those that tell mechanisms apart come first.
var (
	outageDerivations = []derivation{leadershipInOutage, nodeInOutage, laggingNode, snapshotOfNode, logsWithoutLeader,
		wipeOfNode, changesBefore}
	anomalyDerivations = []derivation{wipeOfNode, repeatedWrite, changeBehindMismatch, failureOfWrite,
		unacknowledgedWrite, restartsAfterWrite, snapshotOfNode, earlierReadOfNode, roleOfNode, returnOfNode,
		absenceDuringWrite, writeAtDeposedLeader, electionWithOlderLog, unseenWrite, otherReads, laterWriteAtNode,
		termOfWrite, restartsBetweenLeaders}
)

// Facts returns sentences on the state of the cluster during a symptom, the most telling first.
func (r Record) Facts(s Symptom) (facts []string) {
	if s.Moment() == record.Never {
		return nil
	}
	derivations := anomalyDerivations
	if s.Outage {
		derivations = outageDerivations
	}
	r = r.withoutShards()
	for _, derive := range derivations {
		if fact := derive(r, s); fact != "" {
			facts = append(facts, fact)
		}
	}
	return facts
}

// withoutShards drops the observations of a system in which each shard has a leader, since they cannot be compared.
func (r Record) withoutShards() Record {
	if slices.ContainsFunc(r.Observations, func(o record.Observation) bool { return len(o.Of) > 0 }) {
		r.Observations = nil
	}
	return r
}
