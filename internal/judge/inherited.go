package judge

import (
	"slices"

	"coup/checker"
	"coup/internal/judge/doubt"
	"coup/internal/judge/failure"
	"coup/internal/judge/outside"
)

// DoubtInherited makes the failures of a cluster inconclusive if it began with the state of another in some
// directories. The checkers assume an empty system, and no replay could restore that: the files are the user's.
func DoubtInherited(dirs []string, report *checker.Report) {
	if len(dirs) == 0 || !slices.ContainsFunc(report.Reasons, failure.IsSymptom) {
		return
	}
	report.Verdict = checker.Inconclusive
	for i, r := range report.Reasons {
		if failure.IsSymptom(r) {
			r.Verdict, r.Doubt = checker.Inconclusive, doubt.InheritedState
			r.Text = "This cluster began with the state of an earlier one, because " + outside.Describe(dirs) +
				". Move those files into {data}, or remove them and use --faults crash-point=live. That may explain this: " +
				r.Text
		}
		report.Reasons[i], report.Verdict = r, checker.Worst(report.Verdict, r.Verdict)
	}
	slices.SortStableFunc(report.Reasons, func(a, b checker.Reason) int { return checker.Compare(a.Verdict, b.Verdict) })
	for i, result := range report.Checkers {
		if result.Verdict == checker.Violation || result.Verdict == checker.Unavailable {
			report.Checkers[i].Verdict = checker.Inconclusive
		}
	}
}
