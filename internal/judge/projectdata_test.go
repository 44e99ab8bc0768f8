package judge

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
)

func TestOnlyAnUnwrittenValuePutsTheProjectsFilesInDoubt(t *testing.T) {
	violation := func(name string, kind record.AnomalyKind) checker.Reason {
		return checker.Reason{Verdict: checker.Violation, Checker: name, Anomaly: &record.Anomaly{Kind: kind}}
	}
	old := violation(checker.NameLinearizability, record.AnomalyUnwrittenValue)
	stale := violation(checker.NameLinearizability, record.AnomalyMissedWrite)
	exit := violation(checker.NameProcesses, record.AnomalyExit)
	verdict := func(files []string, reasons ...checker.Reason) checker.Verdict {
		report := checker.Report{Verdict: checker.Violation, Reasons: reasons}
		doubtProjectData(files, &report)
		return report.Verdict
	}
	files := []string{"/project/store.log"}
	require.Equal(t, checker.Inconclusive, verdict(files, old, stale))
	require.Equal(t, checker.Violation, verdict(nil, old))
	require.Equal(t, checker.Violation, verdict(files, stale))
	require.Equal(t, checker.Violation, verdict(files, old, exit))
}
