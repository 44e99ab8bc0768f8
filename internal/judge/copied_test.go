package judge

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
)

func TestOnlyACopyThatNeverServedPutsAnExitInDoubt(t *testing.T) {
	exit := record.Reason{Verdict: record.Violation, Checker: checker.NameProcesses, Anomaly: &record.Anomaly{At: 9}}
	stale := record.Reason{Verdict: record.Violation, Checker: checker.NameLinearizability}
	verdict := func(copied, responded time.Duration, reasons ...record.Reason) record.Verdict {
		report := checker.Report{Verdict: record.Violation, Reasons: reasons}
		doubtCopiedProgram(copied, []record.Incident{{At: 9, Exit: &record.Exit{Responded: responded}}}, &report)
		return report.Verdict
	}
	require.Equal(t, record.Inconclusive, verdict(5, 4, exit))
	require.Equal(t, record.Violation, verdict(5, 6, exit))
	require.Equal(t, record.Violation, verdict(0, 0, exit))
	require.Equal(t, record.Violation, verdict(5, 4, exit, stale))
}
