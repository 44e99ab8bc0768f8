package outcome

import (
	"slices"

	"coup/checker/record"
	"coup/internal/judge"
)

// TestedTooLittle reports whether a run is inconclusive although nothing went wrong in it.
func (o Outcome) TestedTooLittle() bool {
	waivable := func(r record.Reason) bool { return r.Waiver != "" } // it needs the user's decision
	return o.Verdict == record.Inconclusive && len(o.Reasons) > 0 && len(judge.BesideKnown(o.Reasons)) == 0 &&
		!slices.ContainsFunc(o.Reasons, waivable)
}

// Seeds collects the runs of a simulated test, which are too many to keep, and so short that some always test too
// little. The zero value has no runs.
type Seeds struct{ parts []Outcome }

// Add adds a run.
func (s *Seeds) Add(run Outcome) {
	for i, part := range s.parts {
		if part.Verdict == run.Verdict && part.TestedTooLittle() == run.TestedTooLittle() {
			s.parts[i].Votes++
			return
		}
	}
	run.Votes = 1
	s.parts = append(s.parts, run)
}

// Outcome returns the outcome of the runs so far. Each of its parts is the first run of its kind.
func (s *Seeds) Outcome(complete bool) Outcome { return Combine(complete, s.parts...) }
