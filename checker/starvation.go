package checker

import (
	"time"

	"coup/checker/doubt"
	"coup/checker/progress"
	"coup/checker/record"
)

// unlessStarved returns the reason for a delay beyond a limit, or a doubt if a lack of CPU time may explain it.
func unlessStarved(r record.Reason, e record.Evidence, delay record.Span, limit time.Duration) record.Reason {
	if excuse := record.StarvationExcuse(e, delay, limit); excuse != "" {
		return record.Reason{Verdict: record.Inconclusive, Doubt: doubt.Starved, Text: r.Text + " However, " + excuse}
	}
	return r
}

// confirmedSteps applies unlessStarved to the slow steps of a recipe.
func confirmedSteps(e record.Evidence, r progress.Recipe) (reasons []record.Reason) {
	for _, step := range r.Steps {
		r.Steps = []progress.Step{step}
		for _, slow := range progress.SlowSteps(r) {
			reasons = append(reasons, unlessStarved(slow, e, step.Unavailable, r.MaxOutage()))
		}
	}
	return reasons
}
