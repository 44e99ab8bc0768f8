package outcome

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/doubt"
	"coup/checker/record"
)

// Catches a headline that hides a doubtful failure deep in a test, or blames a part that does not count.
func TestHeadlineGivesTheReasonOfAPart(t *testing.T) {
	short := OfReasons("short", []record.Reason{{Verdict: record.Inconclusive, Gap: record.GapCoverage}})
	exited := OfReasons("exited", []record.Reason{{Verdict: record.Inconclusive, Doubt: doubt.WrongClock}})
	require.Contains(t, Combine(true, short, Combine(true, exited)).Meaning(), "(wrong-clock)")

	exited.Accepted = true
	require.Contains(t, Combine(true, short, exited).Meaning(), "too little was tested")
	require.Contains(t, Combine(false, exited).Meaning(), "has no result")
}
