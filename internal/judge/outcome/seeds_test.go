package outcome

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/doubt"
	"coup/checker/record"
)

func TestOnlyRunsThatTestedTooLittleAreOutvoted(t *testing.T) {
	inconclusive := func(r record.Reason) Outcome {
		r.Verdict = record.Inconclusive
		return OfReasons("", []record.Reason{{Verdict: record.Inconclusive, Gap: record.GapCoverage}, r})
	}
	pass := Of("", record.Pass)
	short := inconclusive(record.Reason{Checker: checker.NameRun})
	panicked := inconclusive(record.Reason{Checker: checker.NameAvailability, Doubt: doubt.InternalError})
	unchecked := inconclusive(record.Reason{Checker: checker.NameObjects, Doubt: doubt.Undecided})
	for name, c := range map[string]struct {
		runs []Outcome
		want record.Verdict
	}{
		"no runs":            {nil, record.Inconclusive},
		"half are short":     {[]Outcome{short, pass, short, pass}, record.Pass},
		"most are short":     {[]Outcome{short, pass, short}, record.Inconclusive},
		"a doubt":            {[]Outcome{short, panicked, pass, pass, pass}, record.Inconclusive},
		"an unchecked key":   {[]Outcome{pass, pass, unchecked}, record.Inconclusive},
		"no reason is known": {[]Outcome{pass, pass, Of("", record.Inconclusive)}, record.Inconclusive},
		"a violation":        {[]Outcome{short, short, Of("", record.Violation)}, record.Violation},
	} {
		var seeds Seeds
		for _, run := range c.runs {
			seeds.Add(run)
		}
		require.Equal(t, c.want, seeds.Outcome(true).Verdict, name)
		require.Equal(t, record.Worst(c.want, record.Inconclusive), seeds.Outcome(false).Verdict, name)
	}
	require.Equal(t, record.Inconclusive, Combine(true, pass, pass, short).Verdict, "other parts have no votes")
}
