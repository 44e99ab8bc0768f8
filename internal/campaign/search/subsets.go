package search

import (
	"fmt"
	"slices"

	"coup/checker"
	"coup/history"
	"coup/internal/judge/failure"
	"coup/internal/random"
	"coup/internal/run/runner"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/maintenance"
)

// subsets chooses which maintenance operations, and which optional operations of the workload, each cluster uses.
//
// An operation can do damage long before it shows, so it need not be among a failure's suspects. But it is part of
// every cluster that has the failure. The more often that holds for an operation, the fewer later clusters use it.
type subsets struct {
	failures map[string]repeatedFailure // by signature
	named    []string                   // optional operations that a checker has named in a failure
	blamed   []string                   // those of them that no later cluster uses
}

// A repeatedFailure describes the clusters that had one failure.
type repeatedFailure struct {
	clusters int
	common   []string // the operations that all of them used
}

// usualShare is the share of the later clusters that use an operation against which nothing speaks.
const usualShare = 0.8

func operationsOf(s runner.Setup) []string {
	return slices.Concat(maintenance.Among(s.Faults), s.Optional())
}

// optionalChanges returns the optional operations that change data. A cluster that concentrates on maintenance omits
// them, so that any damage points to the maintenance.
func optionalChanges(s runner.Setup) []string {
	return slices.DeleteFunc(s.Optional(), func(operation string) bool { return !history.F(operation).Changes() })
}

// learn takes in the result of a cluster. It returns the failures that the choice of faults must deal with.
//
// An optional operation that has changed the data wrongly accounts for all failures of its cluster, except harmless
// ones. One that only got a wrong response has a second cluster in which to show another bug.
func (u *subsets) learn(s runner.Setup, r checker.Report) (others []checker.Failure) {
	if u.failures == nil {
		u.failures = map[string]repeatedFailure{}
	}
	used, corrupted := operationsOf(s), false
	var named []string
	for _, f := range r.DistinctFailures {
		if operation := operationIn(f, r); slices.Contains(s.Optional(), operation) {
			changes := history.F(operation).Changes()
			if named, corrupted = append(named, operation), corrupted || changes; changes ||
				slices.Contains(u.named, operation) {
				u.blamed = append(nemesis.Without(u.blamed, operation), operation)
			}
		}
	}
	u.named = append(u.named, named...)
	for _, f := range r.DistinctFailures {
		if failure.IsHarmless(f.Kind) {
			others = append(others, f)
			continue
		}
		if corrupted || slices.Contains(named, operationIn(f, r)) {
			continue
		}
		seen, again := u.failures[f.Signature]
		if !again {
			seen.common = used
		}
		common := nemesis.Without(seen.common, nemesis.Without(seen.common, used...)...)
		u.failures[f.Signature], others = repeatedFailure{seen.clusters + 1, common}, append(others, f)
	}
	return others
}

// operationIn returns the first operation that an anomaly of a failure's kind names, or "".
func operationIn(f checker.Failure, r checker.Report) string {
	for _, reason := range r.Reasons {
		for _, one := range append(slices.Clip(reason.Omitted), reason) {
			if a := one.Anomaly; a != nil && a.Operation != "" && a.Kind == f.Kind {
				return a.Operation
			}
		}
	}
	return ""
}

// omit returns the operations that a cluster leaves out by chance.
func (u *subsets) omit(planned runner.Setup, cluster int) (omitted []string) {
	rng := random.Stream(planned.Options.Seed, fmt.Sprint("operations of cluster ", cluster))
	for _, operation := range nemesis.Without(operationsOf(planned), u.blamed...) {
		share := usualShare
		for _, seen := range u.failures {
			if slices.Contains(seen.common, operation) {
				share = min(share, usualShare/float64(seen.clusters))
			}
		}
		if rng.Float64() >= share {
			omitted = append(omitted, operation)
		}
	}
	return omitted
}

// maintenanceOf returns the maintenance operation of a failure's culprit, or "".
func maintenanceOf(f checker.Failure) string {
	fault, _ := catalogue.Find(culprit(f).Fault)
	return fault.Maintenance
}

// avoidedMaintenance returns the maintenance operations to leave out in all their scenarios: those that failed without
// a fault, or with the same signature in two scenarios, unless that signature also occurs without maintenance. A broad
// avoidance also leaves out every one that was suspected without a crash.
func avoidedMaintenance(seen []checker.Failure, broad bool) (operations []string) {
	for _, f := range seen {
		operation := maintenanceOf(f)
		elsewhere := func(other checker.Failure) bool {
			return other.Signature == f.Signature && maintenanceOf(other) == operation &&
				culprit(other).Fault != culprit(f).Fault
		}
		alone := culprit(f).Cause == operation && !culprit(f).Latent
		anyway := slices.ContainsFunc(seen, func(other checker.Failure) bool {
			return failure.Similar(other, f) && maintenanceOf(other) == ""
		})
		if operation != "" && (broad && !isCrash(culprit(f)) || !anyway && (alone || slices.ContainsFunc(seen, elsewhere))) {
			operations = append(operations, operation)
		}
	}
	return operations
}

// isCrash reports whether a suspect killed a node.
func isCrash(s checker.Suspect) bool { return s.Cause == failure.PowerLoss || s.Cause == failure.Kill }
