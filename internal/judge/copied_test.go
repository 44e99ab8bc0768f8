package judge

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
)

func TestOnlyACopyThatNeverServedPutsAnExitInDoubt(t *testing.T) {
	exit := checker.Reason{Verdict: checker.Violation, Checker: checker.NameProcesses, Anomaly: &record.Anomaly{At: 9}}
	stale := checker.Reason{Verdict: checker.Violation, Checker: checker.NameLinearizability}
	verdict := func(copied, responded time.Duration, reasons ...checker.Reason) checker.Verdict {
		report := checker.Report{Verdict: checker.Violation, Reasons: reasons}
		doubtCopiedProgram(copied, []record.Incident{{At: 9, Exit: &record.Exit{Responded: responded}}}, &report)
		return report.Verdict
	}
	require.Equal(t, checker.Inconclusive, verdict(5, 4, exit))
	require.Equal(t, checker.Violation, verdict(5, 6, exit))
	require.Equal(t, checker.Violation, verdict(0, 0, exit))
	require.Equal(t, checker.Violation, verdict(5, 4, exit, stale))
}
