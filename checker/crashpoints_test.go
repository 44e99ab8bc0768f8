package checker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Catches a hit that is said to precede a failure although it came later.
func TestAFailureNamesOnlyEarlierHitsAsEarlier(t *testing.T) {
	evidence := Evidence{Faults: []Fault{{CrashHits: []CrashHit{
		{Node: "n1", Point: "early", At: time.Second}, {Node: "n1", Point: "late", At: time.Minute}}}}}
	for at, want := range map[time.Duration]string{
		2 * time.Second: `hit before that: n1 at "early" (from 1.000 s). `,
		0:               `hit in the run: n1 at "early" (from 1.000 s), n1 at "late"`,
	} {
		r := Report{Verdict: Unavailable, Reasons: []Reason{{Verdict: Unavailable, At: at}}}
		r.nameCrashHits(evidence)
		require.Contains(t, r.Reasons[1].Text, want)
	}
}
