package checker

import (
	"time"

	"coup/checker/progress"
	"coup/checker/record"
	"coup/internal/checker/doubt"
)

// unlessStarved returns the reason for a delay beyond a limit, or a doubt if a lack of CPU time may explain it.
func unlessStarved(r Reason, e Evidence, delay Span, limit time.Duration) Reason {
	if excuse := record.StarvationExcuse(e, delay, limit); excuse != "" {
		return Reason{Verdict: Inconclusive, Doubt: doubt.Starved, Text: r.Text + " However, " + excuse}
	}
	return r
}

// confirmedSteps applies unlessStarved to the slow steps of a recipe.
func confirmedSteps(e Evidence, r Recipe) (reasons []Reason) {
	for _, step := range r.Steps {
		r.Steps = []Step{step}
		for _, slow := range progress.SlowSteps(r) {
			reasons = append(reasons, unlessStarved(slow, e, step.Unavailable, r.MaxOutage()))
		}
	}
	return reasons
}
