package record

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a series in which a milder verdict hides a more severe one.
func TestVerdictsAreOrdered(t *testing.T) {
	codes := map[Verdict]int{Violation: 1, Harness: 255, Unavailable: 3, Inconclusive: 2, Pass: 0, "rubbish": 255, "": 255}
	for verdict, code := range codes {
		require.Equal(t, code, verdict.ExitCode())
	}
	for i, strong := range verdicts {
		for _, weak := range verdicts[i:] {
			require.Equal(t, strong.verdict, Worst(strong.verdict, weak.verdict))
			require.Equal(t, strong.verdict, Worst(weak.verdict, strong.verdict, weak.verdict))
		}
	}
	require.Equal(t, Harness.rank(), Verdict("rubbish").rank())
}
