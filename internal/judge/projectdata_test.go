package judge

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
)

func TestOnlyAnUnwrittenValuePutsTheProjectsFilesInDoubt(t *testing.T) {
	violation := func(name string, kind record.AnomalyKind) record.Reason {
		return record.Reason{Verdict: record.Violation, Checker: name, Anomaly: &record.Anomaly{Kind: kind}}
	}
	old := violation(checker.NameLinearizability, record.AnomalyUnwrittenValue)
	stale := violation(checker.NameLinearizability, record.AnomalyMissedWrite)
	exit := violation(checker.NameProcesses, record.AnomalyExit)
	verdict := func(files []string, reasons ...record.Reason) record.Verdict {
		report := checker.Report{Verdict: record.Violation, Reasons: reasons}
		doubtProjectData(files, &report)
		return report.Verdict
	}
	files := []string{"/project/store.log"}
	require.Equal(t, record.Inconclusive, verdict(files, old, stale))
	require.Equal(t, record.Violation, verdict(nil, old))
	require.Equal(t, record.Violation, verdict(files, stale))
	require.Equal(t, record.Violation, verdict(files, old, exit))
}
