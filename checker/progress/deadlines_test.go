package progress

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
)

// Catches a system that is accused of an outage because --rate asks for more than it can do.
func TestAWarmUpThatIsOnlySlowIsNoOutage(t *testing.T) {
	verdicts := map[history.Type]record.Verdict{history.OK: record.Inconclusive, history.Info: record.Unavailable}
	for last, want := range verdicts {
		e := record.Evidence{
			Ops:       []history.Op{{F: history.Read, Outcome: history.OK}, {F: history.Write, Outcome: last}},
			Timeline:  record.Timeline{End: time.Minute},
			Incidents: []record.Incident{{Kind: record.IncidentDeadline, Goal: GoalWarmUp, At: 15 * time.Second}},
		}
		reasons := MissedDeadlines(e, Options{})
		require.Len(t, reasons, 1)
		require.Equal(t, want, reasons[0].Verdict, reasons[0].Text)
	}
}

// Catches an accusation of a system whose rate limit is below the probe's rate, and a pass of one that only says so.
func TestARateLimitPutsAShareOfFailuresInDoubt(t *testing.T) {
	judge := func(text string) record.Reason {
		missed := record.Incident{Kind: record.IncidentDeadline, Goal: GoalReliable, At: time.Minute,
			Detail: "429 of 800 requests failed, and 120 may. The last error: " + text}
		e := record.Evidence{Incidents: []record.Incident{missed}, Timeline: record.Timeline{End: time.Minute}}
		return MissedDeadlines(e, Options{ExpectedErrors: []string{"E17"}})[0]
	}
	require.Equal(t, record.Inconclusive, judge("E17").Verdict)
	require.Equal(t, record.Unavailable, judge("no leader").Verdict)
	limited := judge("429 Too Many Requests")
	require.Equal(t, record.Inconclusive, limited.Verdict)
	require.Contains(t, limited.Text, `expected_errors = ["Too Many Requests"]`)
}
