package replay

import (
	"context"
	"slices"
	"time"

	"coup/checker/record"
	"coup/internal/judge/recurrence"
	"coup/nemesis"
)

const (
	// longLeadUp is the longest time to the failure for which a replay begins with the recorded faults. If the failure
	// came later, the suspects get clusters of their own first.
	longLeadUp = 25 * time.Second
	// shortShare is the part of the budget for the first of those clusters. Some failures need a young cluster, or are
	// seen only by the final reads, and others need many rounds.
	shortShare = 0.25
	// endShare is the part of the budget that is left for a cluster to start and to be checked.
	endShare = 0.1
	// minRounds is how often a replay has time to repeat the first suspect after the recorded faults, at least.
	minRounds = 2
	// maxAttempts limits the clusters of a replay, apart from the one that has all recorded faults.
	maxAttempts = 5
)

// DefaultBudget returns how long a replay keeps repeating the suspects, unless the user chooses.
// The duration of a replay is only what was left of its budget, so a replay of that replay inherits the whole budget.
func (r *Recording) DefaultBudget() time.Duration {
	budget := 2 * r.Options.Duration
	if o, err := readOrigin(r.Dir); err == nil && o.Budget > 0 {
		budget = o.Budget
	}
	return min(time.Minute, budget)
}

// Reproduce plays scripts, each in a new cluster, until the failure appears, the budget is used up, or ctx is done. It
// plays all recorded faults once even if that takes longer, so that a pass covers them. It returns the closest result.
// retrying is called with the result of each attempt but the last.
func (r *Recording) Reproduce(ctx context.Context, budget time.Duration,
	play Player, retrying func(Result)) (best Result, err error) {
	deadline := time.Now().Add(budget)
	first, suspects, repeated := r.suspectFaults()
	suspectsFirst := Span(r.Faults) > longLeadUp && len(first) < len(r.Faults)
	complete := false // an attempt had all recorded faults
	var attempts []string
	for attempt := 1; ; attempt++ {
		left := time.Until(deadline) - r.Options.WarmUp
		script := r.Script(suspects, repeated, left)
		switch spare := left - time.Duration(endShare*float64(budget)); {
		case suspectsFirst && r.AfterWorkload() && attempt < maxAttempts && spare > Span(first):
			script = r.Script(first, first, 0)
		case suspectsFirst && attempt == 1:
			script = r.Script(first, first, time.Duration(shortShare*float64(budget)))
		case suspectsFirst && attempt == 2 && spare > Span(first):
			script.For = spare
		case !complete && r.AfterWorkload():
			script, complete = r.Script(r.Faults, repeated, 0), true
		case !complete:
			script = r.whole(repeated, max(left, Span(r.Faults)+minRounds*Span(first)))
			complete = true
		}
		result, err := r.Try(Trial{Change: recurrence.AnotherBuild, Script: script, earlier: attempts}, play)
		if err != nil {
			return best, err
		}
		if result.Match >= best.Match {
			best = result
		}
		attempts = append(attempts, result.Dir)
		endedEarly := (result.Match != recurrence.NoFailure || script.For == 0 && r.AfterWorkload()) &&
			time.Until(deadline) > r.Options.WarmUp && attempt < maxAttempts
		if result.Match == recurrence.Same || result.Report.Verdict == record.Harness || ctx.Err() != nil ||
			complete && !endedEarly {
			if !complete && ctx.Err() != nil {
				best.Unmet = slices.Insert(best.Unmet, 0, "it was interrupted")
			}
			return best, nil
		}
		result.Unmet = nil // the next attempt may recreate them
		retrying(result)
	}
}

// suspectFaults returns the faults of the likeliest suspect, those of all suspects, and one round that repeats them.
func (r *Recording) suspectFaults() (first, all, repeated []nemesis.Planned) {
	episodes := SuspectEpisodes(r.Faults, r.Suspects)
	if r.minimized != nil {
		episodes = [][]nemesis.Planned{r.minimized}
	}
	// The latest episodes stand in for suspects, but more than one of them takes too much time from a real one.
	episodes = episodes[:min(len(episodes), max(2, len(r.Suspects)))]
	if len(episodes) > 0 {
		first = WithoutIdleTime(episodes[0])
	}
	return first, WithoutIdleTime(slices.Concat(episodes...)), interleave(episodes)
}

// interleave returns the faults of the episodes such that two of every three episodes are the first.
func interleave(episodes [][]nemesis.Planned) []nemesis.Planned {
	if len(episodes) <= 1 {
		return slices.Concat(episodes...)
	}
	var faults []nemesis.Planned
	for _, other := range episodes[1:] {
		faults = slices.Concat(faults, episodes[0], episodes[0], other)
	}
	return faults
}
