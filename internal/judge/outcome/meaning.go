package outcome

import (
	"slices"

	"coup/checker"
	"coup/checker/record"
)

// Meaning returns the phrase for the headline of a test. If that is inconclusive, it gives the reason, which may be
// that of a part.
func (o Outcome) Meaning() string {
	if o.Verdict != record.Inconclusive {
		return o.Verdict.Meaning()
	}
	reasons := o.DecisiveReasons()
	if len(reasons) == 0 {
		return "a part of the test has no result"
	}
	return checker.Report{Verdict: o.Verdict, Reasons: reasons}.Meaning()
}

// DecisiveReasons returns the reasons of a test, and of the parts that have given it its verdict.
func (o Outcome) DecisiveReasons() []record.Reason {
	reasons := slices.Clone(o.Reasons)
	for _, part := range o.Parts {
		if !part.Accepted && part.Verdict == o.Verdict {
			reasons = append(reasons, part.DecisiveReasons()...)
		}
	}
	return reasons
}
