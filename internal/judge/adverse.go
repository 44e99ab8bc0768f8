package judge

import (
	"slices"

	"coup/checker"
	"coup/checker/doubt"
	"coup/checker/record"
)

// Adverse reports whether a reason is about something that went wrong, and not merely about too little testing. Such a
// reason stays in every verdict that its run is a part of.
func Adverse(r record.Reason) bool { return r.Verdict != record.Pass && r.Gap == "" }

// Lasting returns the reasons of a run that was stopped early which count although the run is repeated. It omits those
// that only follow from the early end.
func Lasting(reasons []record.Reason) (lasting []record.Reason) {
	for _, r := range reasons {
		if !Adverse(r) || r.Verdict == record.Inconclusive && lacksOnlyTime(r) {
			continue
		}
		if r.Verdict == record.Harness {
			r.Verdict, r.Doubt = record.Inconclusive, doubt.Resumed
		}
		lasting = append(lasting, r)
	}
	return lasting
}

// BesideKnown returns the reasons that keep a run inconclusive even if all its failures are known. An early end is not
// among them, because it matters only if too little was tested.
func BesideKnown(reasons []record.Reason) []record.Reason {
	return slices.DeleteFunc(Lasting(reasons), func(r record.Reason) bool {
		endedEarly := r.Checker == checker.NameRun && r.Doubt == "" && r.Anomaly == nil
		return r.Verdict != record.Inconclusive || endedEarly
	})
}

// comparers are the checkers that cannot decide if a run ends before they have enough to compare.
var comparers = []string{checker.NameObjects, checker.NameDurability, checker.NameLeaders, checker.NameVotes,
	checker.NameIndexes, checker.NameStates, checker.NameConsistency, checker.NameMembership, checker.NameLeaseReads}

// lacksOnlyTime reports whether an inconclusive reason is one that any correct system gets if its run is stopped early.
func lacksOnlyTime(r record.Reason) bool {
	return r.Doubt == doubt.Interrupted || r.Doubt == doubt.FewAttempts ||
		r.Doubt == "" && r.Anomaly == nil && slices.Contains(comparers, r.Checker)
}
