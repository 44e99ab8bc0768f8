package checker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/internal/checkertest"
	"coup/checker/record"
	"coup/history"
)

func TestAnImpossibleStatusIsNotDropped(t *testing.T) {
	for name, c := range map[string]struct {
		ms     int
		before string // the node's previous error
		want   record.Verdict
	}{
		"during the setup": {500, "", record.Pass}, "from a ready node": {5000, "", record.Violation},
		"from a starting node": {5000, "refused", record.Inconclusive}, "just after a kill": {14_500, "", record.Inconclusive},
	} {
		e, when, got := checkertest.TwoKills(), checkertest.At(c.ms), record.Pass
		e.Observations = []record.Observation{{Node: "n1", Error: c.before},
			{Node: "n1", Asked: when, Time: when, Error: history.ErrorImpossible + ": no such table"}}
		for _, r := range conclude(e, allFindings{}, Options{}).Reasons {
			if r.Checker == NameResponses {
				got = r.Verdict
			}
		}
		require.Equal(t, c.want, got, name)
	}
}
