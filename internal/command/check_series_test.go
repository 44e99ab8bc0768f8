package command

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
)

// Catches a check that passes over a sweep because it has kept no runs.
func TestACheckHasTheVerdictOfASimulatedSweep(t *testing.T) {
	for _, verdict := range []record.Verdict{record.Pass, record.Violation} {
		results := t.TempDir()
		dir := filepath.Join(results, "runs", "sweep", "20260102T030405Z")
		put(t, filepath.Join(dir, "series.json"), `{"schema":1,"name":"sweep","environment":"sim"}`)
		put(t, filepath.Join(dir, "verdict.json"), `{"schema":1,"verdict":"`+string(verdict)+`"}`)
		for _, argument := range []string{dir, results, "--results=" + results} {
			code, text := runCommandLine(t, "check", argument)
			require.Equal(t, verdict.ExitCode(), code, text)
		}
	}
}
