package report

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/judge"
	"coup/internal/results/rundir"
)

// Catches a run that loses its incidents unnoticed, and an earlier run that no longer opens because it has none.
func TestIncidentsAreRequiredFromVersion2(t *testing.T) {
	stored := []record.Reason{{Verdict: record.Violation, Checker: checker.NameProcesses, Text: "n1 crashed."}}
	run, err := rundir.Create(t.TempDir(), rundir.Info{Name: "test", Findings: stored})
	require.NoError(t, err)
	require.NoError(t, run.Close())
	served := record.Incident{Kind: record.IncidentServed, Node: "n1", At: 7}
	require.NoError(t, run.Incident(served))
	info, evidence, err := judge.Load(run.Dir())
	require.NoError(t, err)
	require.Equal(t, 3, info.RecordVersion)
	require.Equal(t, []record.Incident{served}, evidence.Incidents)

	require.NoError(t, os.Remove(filepath.Join(run.Dir(), rundir.FileIncidents)))
	for version, problems := range map[int]int{0: 0, 2: 1} {
		info.RecordVersion = version
		require.NoError(t, rundir.WriteJSON(filepath.Join(run.Dir(), rundir.FileInfo), info))
		_, evidence, err = judge.Load(run.Dir())
		require.NoError(t, err)
		require.Len(t, evidence.Problems, problems)
		require.Equal(t, stored[0].Text, evidence.Findings[0].Text)
	}

	info.RecordVersion = rundir.RecordVersion + 1
	require.NoError(t, rundir.WriteJSON(filepath.Join(run.Dir(), rundir.FileInfo), info))
	_, _, err = judge.Load(run.Dir())
	require.Error(t, err)
}
