package search

import (
	"fmt"
	"slices"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/format"
	"coup/internal/judge/failure"
	"coup/internal/present/report"
	"coup/nemesis"
)

// This file decides whether the size of an additional cluster may explain its outage.

// A tolerance is the most that a cluster has survived.
type tolerance int

const (
	lostNoNode  tolerance = iota
	lostAnyNode           // the nodes report no leader, so the lost one may have been a follower
	lostLeader
)

// tolerance returns the most that a smaller cluster has survived, if an outage makes that matter.
func (r *TeamResult) tolerance() (most tolerance) {
	if !slices.ContainsFunc(r.Clusters, TeamCluster.mayNeedMoreNodes) {
		return most
	}
	for _, c := range r.Clusters {
		if c.smaller && c.servedWithoutANode() {
			if _, evidence, err := report.Load(c.Dir); err == nil {
				most = max(most, failoverIn(evidence))
			}
		}
	}
	return most
}

// mayNeedMoreNodes reports whether the cluster failed as one does whose settings list more members than it has.
func (c TeamCluster) mayNeedMoreNodes() bool {
	return c.smaller && c.blames() && !c.has(checker.Violation)
}

// mayLackVotes reports whether the cluster failed as one does that has too few nodes left for an election.
func (c TeamCluster) mayLackVotes() bool {
	return c.mayNeedMoreNodes() && c.Report.Stats.OK > 0 &&
		slices.ContainsFunc(c.Report.DistinctFailures, func(f checker.Failure) bool {
			kind := failure.KindOf(f) // followers may go on serving reads
			return kind == record.AnomalyOutage || kind == record.AnomalyOperationOutage
		})
}

func (c TeamCluster) sizeExcuse() string {
	return fmt.Sprintf("its outage may only mean that the system's settings need more than %s (test that with "+
		"--nodes %d)", format.Of(c.Nodes, "node"), c.Nodes)
}

// lossesOfANode are faults that take one node away for as long as they are active.
var lossesOfANode = []string{"kill-leader", "kill-node", "isolate-leader", "isolate-follower", "pause-leader",
	"pause-isolated-leader", "kill-isolated-leader"}

// servedWithoutANode reports whether the cluster acknowledged a change while it lacked a node.
func (c TeamCluster) servedWithoutANode() bool {
	return slices.ContainsFunc(c.Report.Coverage.Rows, func(row checker.CoverageRow) bool {
		changes := row.Write.OK + row.CAS.OK
		for f, count := range row.Others {
			if f.Changes() {
				changes += count.OK
			}
		}
		return changes > 0 && slices.Contains(lossesOfANode, row.Fault)
	})
}

// failoverIn returns the tolerance of a cluster that has served without a node. If it has a leader, only a failover
// counts: a primary may serve without a replica although the settings require more votes for a failover than are left.
func failoverIn(e checker.Evidence) tolerance {
	leads := slices.DeleteFunc(slices.Clone(e.Observations), func(o checker.Observation) bool {
		return o.Role != nemesis.RoleLeader
	})
	if len(leads) == 0 {
		return lostAnyNode
	}
	if slices.ContainsFunc(e.Faults, func(f checker.Fault) bool {
		return slices.Contains(lossesOfANode, f.Name) && slices.ContainsFunc(leads, func(o checker.Observation) bool {
			return f.Attempt == checker.Installed && f.Begun <= o.Asked && o.Time <= f.To &&
				!slices.Contains(f.Targets, o.Node) && slices.ContainsFunc(leads, func(before checker.Observation) bool {
				return before.Time < f.From && slices.Contains(f.Targets, before.Node) &&
					(len(o.Of) == 0 || len(record.Intersection(o.Of, before.Of)) > 0)
			})
		})
	}) {
		return lostLeader
	}
	return lostNoNode
}
