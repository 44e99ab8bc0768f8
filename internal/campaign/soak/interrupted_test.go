package soak

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/history"
)

// Catches a soak that passes because it was killed during an outage, and resumed on a new cluster.
func TestAnOutageOutlastsAResume(t *testing.T) {
	for killed, want := range map[time.Duration]checker.Verdict{10: checker.Pass, 30: checker.Inconclusive} {
		e := checker.Evidence{Ops: []history.Op{{Outcome: history.OK, Return: time.Second},
			{Outcome: history.Fail, Invoke: killed * time.Second, Return: killed * time.Second}}}
		k := &soaking{Soak: Soak{WindowEnded: func(Window) {}}, report: newReport(t.TempDir())}
		require.NoError(t, k.addInterrupted(Window{Report: checker.Report{Reasons: openOutage(e, checker.Options{})}}))
		require.Equal(t, want, k.report.Verdict)
		require.False(t, k.over)
	}
}
