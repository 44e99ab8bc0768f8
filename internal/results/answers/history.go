package answers

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/format"
)

// otherHistoryCheckers are the other checkers of what clients saw, with what their failures say about a history. Those
// that can replace the check of linearizability also name their standard.
var otherHistoryCheckers = []struct{ name, failure, standard string }{
	{checker.NameObjects, "violates the workload's model", "the workload's model"},
	{checker.NameConsistency, "violates the declared guarantee", "the declared guarantee"},
	{checker.NameDurability, "loses data or repeats IDs between windows", ""},
	{checker.NameRevisions, "has revisions that repeat or go backward", ""},
	{checker.NameResponses, "has impossible responses", ""},
	{checker.NameLeaseReads, "has stale lease reads", ""},
}

// history says what is known about the clients' history. It calls that linearizable only if the checker found so for
// every key, and no other checker of the history disagrees.
func (t Test) history() string {
	r := t.Report
	s := cmp.Or(r.Scope, scopeOfOldVerdict(r))
	var parts []string
	for _, c := range otherHistoryCheckers {
		if violates(r, c.name) {
			parts = append(parts, c.failure)
		}
	}
	switch result := resultOf(r, checker.NameLinearizability); {
	case violates(r, checker.NameLinearizability):
		parts = slices.Insert(parts, 0, "not linearizable"+t.suspectKeys(s))
	case s.SuspectKeys > 0 || result.Verdict != "" && result.Verdict != record.Pass:
		parts = append(parts, "linearizability is undecided"+t.suspectKeys(s))
	case s.Keys == 0 || result.Skipped || s.LinearizableOps == 0 && result.Verdict == "":
	case r.Verdict == record.Harness && t.Part == "":
		parts = append(parts, "showed no anomaly, which proves nothing after a harness error")
	case len(parts) > 0:
		parts = append(parts, "the check of linearizability found nothing in "+t.checked(s))
	default:
		parts = append(parts, "linearizable: "+t.checked(s))
	}
	for _, c := range otherHistoryCheckers {
		switch result := resultOf(r, c.name); {
		case c.standard == "" || result.Verdict == "" || result.Skipped || violates(r, c.name):
		case result.Verdict == record.Pass:
			summary := strings.TrimSuffix(format.FirstSentence(result.Summary), ".")
			parts = append(parts, fmt.Sprintf("satisfies %s: %s", c.standard, summary))
		default:
			parts = append(parts, fmt.Sprintf("the check of %s is undecided", c.standard))
		}
	}
	// The report of a series may have only the scope of its parts, which does not say whether they passed.
	unreported := resultOf(r, checker.NameConsistency).Verdict == "" && !violates(r, checker.NameConsistency)
	if s.Consistency != nil && unreported {
		text := "checked against the declared guarantee, " + s.Consistency.Guarantee
		if t.Part != "" {
			text += ", " + t.Part
		}
		parts = append(parts, text)
	}
	if len(parts) == 0 && r.Stats.Invoked > 0 && r.Scope != nil {
		return "no register was checked for linearizability"
	}
	return strings.Join(parts, "; ")
}

func scopeOfOldVerdict(r checker.Report) *record.Scope {
	l := r.Linearizability
	return &record.Scope{Keys: l.Keys, PorcupineKeys: l.Porcupine, LinearizableOps: l.Ops, SuspectKeys: len(l.Suspect)}
}

// resultOf returns the result of a checker, which is zero if it has none.
func resultOf(r checker.Report, name string) checker.Result {
	if i := slices.IndexFunc(r.Checkers, func(c checker.Result) bool { return c.Name == name }); i >= 0 {
		return r.Checkers[i]
	}
	return checker.Result{}
}

// violates reports whether a checker has found a violation. In a series, only the failures may say so.
func violates(r checker.Report, name string) bool {
	return resultOf(r, name).Verdict == record.Violation ||
		slices.ContainsFunc(r.DistinctFailures, func(f checker.Failure) bool {
			return f.Checker == name && f.Verdict == record.Violation
		})
}

// checked says how much was found linearizable, and how much of that by Porcupine.
func (t Test) checked(s *record.Scope) string {
	text := format.Of(s.Keys, "key")
	if s.LinearizableOps > 0 {
		text = format.Of(s.LinearizableOps, "operation") + " on " + text
	}
	text = strings.TrimSpace(text + " " + t.Part)
	switch {
	case s.PorcupineKeys == s.Keys:
		return text + ", all checked by Porcupine"
	case s.PorcupineKeys == 0:
		return text + ", checked by coup's own algorithm and not by Porcupine"
	}
	return text + "; " + porcupineShare(s) + ", and coup's own algorithm the rest"
}

// suspectKeys continues a sentence with the number of keys that did not pass, if that is known.
func (t Test) suspectKeys(s *record.Scope) string {
	if s.SuspectKeys == 0 {
		return ""
	}
	text := fmt.Sprintf(": %s of %s did not pass %s", format.Count(s.SuspectKeys), format.Of(s.Keys, "key"), t.Part)
	return strings.TrimSpace(text) + "; " + porcupineShare(s)
}

func porcupineShare(s *record.Scope) string {
	keys := format.Of(s.PorcupineKeys, "key")
	if s.PorcupineOps == 0 || s.Undercounted {
		return "Porcupine checked " + keys
	}
	return fmt.Sprintf("Porcupine checked %s on %s", format.Of(s.PorcupineOps, "operation"), keys)
}
