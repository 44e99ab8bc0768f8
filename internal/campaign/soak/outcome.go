package soak

import (
	"fmt"

	"coup/checker/record"
	"coup/checker/stats"
	"coup/internal/judge/outcome"
)

// Outcome returns the outcome of the soak. It has a part for each listed window, and one with the reasons of the whole
// soak, which include those of windows that are no longer listed.
func (s Report) Outcome() outcome.Outcome {
	var parts []outcome.Outcome
	for _, w := range s.Windows {
		part := outcome.Of(fmt.Sprint("window ", w.Number), w.Verdict)
		part.Dir = w.Dir
		part.Accepted = w.Cut && w.Verdict == record.Inconclusive // its time was made up for
		parts = append(parts, part)
	}
	whole := outcome.Combine(true, append(parts, outcome.OfReasons("all windows", s.Reasons))...)
	whole.Kind = outcome.Soak
	whole.Seed = s.Seed
	whole.Took = s.Took
	whole.Reasons = s.Reasons
	whole.DistinctFailures = s.DistinctFailures
	whole.Stats = stats.Stats{Invoked: s.Ops, OK: s.OK}
	whole.Coverage.Rows = s.Coverage
	return whole
}
