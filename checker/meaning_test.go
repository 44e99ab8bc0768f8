package checker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/doubt"
	"coup/checker/record"
)

// Catches a headline that presents a failure as a mere lack of testing.
func TestInconclusiveHeadlineGivesTheReason(t *testing.T) {
	gap := record.Reason{Gap: record.GapCoverage}
	for want, reasons := range map[string][]record.Reason{
		"too little was tested":  {gap, gap},
		"ended early":            {gap, {Gap: record.GapUnfinished}},
		"could not decide":       {gap, {Doubt: doubt.Undecided}},
		"to blame (wrong-clock)": {gap, {Doubt: doubt.Undecided}, {Doubt: doubt.WrongClock}},
		"No operation succeeded": {gap, {Text: "No operation succeeded. Check the client."}},
	} {
		require.Contains(t, Report{Verdict: record.Inconclusive, Reasons: reasons}.Meaning(), want)
	}
}
