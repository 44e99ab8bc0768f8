package outcome

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/checker/doubt"
)

func TestOnlyRunsThatTestedTooLittleAreOutvoted(t *testing.T) {
	inconclusive := func(r checker.Reason) Outcome {
		r.Verdict = checker.Inconclusive
		return OfReasons("", []checker.Reason{{Verdict: checker.Inconclusive, Gap: record.GapCoverage}, r})
	}
	pass := Of("", checker.Pass)
	short := inconclusive(checker.Reason{Checker: checker.NameRun})
	panicked := inconclusive(checker.Reason{Checker: checker.NameAvailability, Doubt: doubt.InternalError})
	unchecked := inconclusive(checker.Reason{Checker: checker.NameObjects, Doubt: doubt.Undecided})
	for name, c := range map[string]struct {
		runs []Outcome
		want checker.Verdict
	}{
		"no runs":            {nil, checker.Inconclusive},
		"half are short":     {[]Outcome{short, pass, short, pass}, checker.Pass},
		"most are short":     {[]Outcome{short, pass, short}, checker.Inconclusive},
		"a doubt":            {[]Outcome{short, panicked, pass, pass, pass}, checker.Inconclusive},
		"an unchecked key":   {[]Outcome{pass, pass, unchecked}, checker.Inconclusive},
		"no reason is known": {[]Outcome{pass, pass, Of("", checker.Inconclusive)}, checker.Inconclusive},
		"a violation":        {[]Outcome{short, short, Of("", checker.Violation)}, checker.Violation},
	} {
		var seeds Seeds
		for _, run := range c.runs {
			seeds.Add(run)
		}
		require.Equal(t, c.want, seeds.Outcome(true).Verdict, name)
		require.Equal(t, checker.Worst(c.want, checker.Inconclusive), seeds.Outcome(false).Verdict, name)
	}
	require.Equal(t, checker.Inconclusive, Combine(true, pass, pass, short).Verdict, "other parts have no votes")
}
