package replay

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/internal/judge/recurrence"
	"coup/internal/run/runner"
	"coup/nemesis"
)

// A Result is the outcome of one attempt to reproduce a failure, in a cluster of its own.
type Result struct {
	runner.Conclusion
	Match   recurrence.Match
	Failure checker.Failure // the closest one
	// Unmet has a phrase for each condition of the recorded failure that no attempt has recreated; see Qualify.
	Unmet    []string
	attempts []string // the directories of all attempts, if there can be several
}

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
func (r *Recording) DefaultBudget() time.Duration { return min(time.Minute, 2*r.Options.Duration) }

// Reproduce plays scripts, each in a new cluster, until the failure appears, the budget is used up, or ctx is done. It
// plays all recorded faults once even if that takes longer, so that a pass covers them. It returns the closest result.
// retrying is called with the result of each attempt but the last.
func (r *Recording) Reproduce(ctx context.Context, budget time.Duration,
	play func(Script) (runner.Conclusion, error), retrying func(Result)) (best Result, err error) {
	deadline := time.Now().Add(budget)
	episodes := SuspectEpisodes(r.Faults, r.Suspects)
	if r.minimized != nil {
		episodes = [][]nemesis.Planned{r.minimized}
	}
	// The latest episodes stand in for suspects, but more than one of them takes too much time from a real one.
	episodes = episodes[:min(len(episodes), max(2, len(r.Suspects)))]
	suspects, repeated := WithoutIdleTime(slices.Concat(episodes...)), interleave(episodes)
	var first []nemesis.Planned
	if len(episodes) > 0 {
		first = WithoutIdleTime(episodes[0])
	}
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
		var result Result
		if result.Conclusion, err = play(script); err != nil {
			return best, err
		}
		if result.Failure, result.Match = recurrence.Compare(r.Failure, result.Report); result.Match >= best.Match {
			best = result
		}
		attempts = append(attempts, result.Dir)
		endedEarly := (result.Match != recurrence.NoFailure || script.For == 0 && r.AfterWorkload()) &&
			time.Until(deadline) > r.Options.WarmUp && attempt < maxAttempts
		if result.Match == recurrence.Same || result.Report.Verdict == checker.Harness || ctx.Err() != nil ||
			complete && !endedEarly {
			if best.attempts = attempts; !complete && ctx.Err() != nil {
				best.Unmet = []string{"it was interrupted"}
			}
			return best, nil
		}
		retrying(result)
	}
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

// The exit codes that `git bisect run` expects.
const (
	GitGood = 0
	GitBad  = 1
	GitSkip = 125
)

// GitBisectCode returns whether the program under test has the recorded failure. A commit is good only if the replay
// passed. One that fails in another way cannot be tested, since that failure may hide the recorded one. That includes a
// similar failure, which another bug can cause just as well.
func (r Result) GitBisectCode() int {
	switch r.Answer() {
	case recurrence.Reproduced:
		return GitBad
	case recurrence.Absent:
		return GitGood
	}
	return GitSkip
}

// Answer returns what the replay says about the recorded failure.
func (r Result) Answer() recurrence.Answer {
	return recurrence.AnotherBuild.Decide(r.Match, r.Report.Verdict, len(r.Unmet) == 0 && r.missed() == "")
}

// missed returns a fault type that never hit its recorded crash point or role, or "". The replay then passes without
// having tested it: the program may no longer have the operation, but it may also only have renamed the file.
func (r Result) missed() string {
	for _, f := range r.Report.Faults {
		if f.Missed > 0 && f.Installed == 0 {
			return f.Fault
		}
	}
	return ""
}

// String says whether the failure was reproduced.
func (r Result) String() string {
	switch {
	case r.Match == recurrence.Same:
		return "Reproduced: " + r.Failure.Signature
	case r.Match == recurrence.Similar:
		return "A failure with a different signature appeared, which the same bug may cause: " + r.Failure.Signature
	case r.Match == recurrence.Different:
		return "Not reproduced, but a different failure appeared: " + r.Failure.Signature
	case len(r.Unmet) > maxNamedConditions:
		return cannotTell(fmt.Sprintf("%s; and %d more", strings.Join(r.Unmet[:maxNamedConditions], "; "),
			len(r.Unmet)-maxNamedConditions))
	case len(r.Unmet) > 0:
		return cannotTell(strings.Join(r.Unmet, "; "))
	case strings.Contains(r.missed(), "+"):
		return cannotTell("the maintenance of " + r.missed() + " never succeeded, or the fault missed it")
	case r.missed() != "":
		return cannotTell(r.missed() + " never hit the recorded crash point or role")
	case r.Report.Verdict != checker.Pass:
		return cannotTell("its verdict is " + string(r.Report.Verdict))
	}
	return "The failure did not appear."
}
