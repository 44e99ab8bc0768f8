package checker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/internal/checkertest"
	"coup/history"
)

func TestAnImpossibleStatusIsNotDropped(t *testing.T) {
	for name, c := range map[string]struct {
		ms     int
		before string // the node's previous error
		want   Verdict
	}{
		"during the setup": {500, "", Pass}, "from a ready node": {5000, "", Violation},
		"from a starting node": {5000, "refused", Inconclusive}, "just after a kill": {14_500, "", Inconclusive},
	} {
		e, when, got := checkertest.TwoKills(), checkertest.At(c.ms), Pass
		e.Observations = []Observation{{Node: "n1", Error: c.before},
			{Node: "n1", Asked: when, Time: when, Error: history.ErrorImpossible + ": no such table"}}
		for _, r := range Conclude(e, Findings{}, Options{}).Reasons {
			if r.Checker == NameResponses {
				got = r.Verdict
			}
		}
		require.Equal(t, c.want, got, name)
	}
}
