package report

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
)

// Catches a run that loses its incidents unnoticed, and an earlier run that no longer opens because it has none.
func TestIncidentsAreRequiredFromVersion2(t *testing.T) {
	stored := []checker.Reason{{Verdict: checker.Violation, Checker: checker.NameProcesses, Text: "n1 crashed."}}
	run, err := Create(t.TempDir(), Info{Name: "test", Findings: stored})
	require.NoError(t, err)
	require.NoError(t, run.Close())
	served := record.Incident{Kind: record.IncidentServed, Node: "n1", At: 7}
	require.NoError(t, run.Incident(served))
	info, evidence, err := Load(run.Dir())
	require.NoError(t, err)
	require.Equal(t, 2, info.RecordVersion)
	require.Equal(t, []record.Incident{served}, evidence.Incidents)

	require.NoError(t, os.Remove(filepath.Join(run.Dir(), fileIncidents)))
	for version, problems := range map[int]int{0: 0, 2: 1} {
		info.RecordVersion = version
		require.NoError(t, WriteJSON(filepath.Join(run.Dir(), fileInfo), info))
		_, evidence, err = Load(run.Dir())
		require.NoError(t, err)
		require.Len(t, evidence.Problems, problems)
		require.Equal(t, stored[0].Text, evidence.Findings[0].Text)
	}

	info.RecordVersion = recordVersion + 1
	require.NoError(t, WriteJSON(filepath.Join(run.Dir(), fileInfo), info))
	_, _, err = Load(run.Dir())
	require.Error(t, err)
}
