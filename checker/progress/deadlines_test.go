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
