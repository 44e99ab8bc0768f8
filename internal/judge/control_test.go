package judge

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/results/rundir"
)

func TestAnUnusableControlIsNamed(t *testing.T) {
	warnings := func(dir string) string {
		report := checker.Report{DistinctFailures: []checker.Failure{{}}, Scope: &record.Scope{}}
		noteUnusableControl(dir, &report)
		return strings.Join(record.Warnings(report.Scope), " ")
	}
	require.Empty(t, warnings(t.TempDir()))
	for _, c := range []struct{ text, want string }{
		{`{"schema": 2, "operations": 9}`, "^$"},
		{`{"schema": 2, "oper`, "control.json is ignored"},
		{`{"schema": 3}`, "its schema is 3"},
		{`{"schema": 2}` + strings.Repeat(" ", maxControlBytes), "limit of 4 MiB"},
	} {
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, rundir.FileControl), []byte(c.text), 0o644))
		require.Regexp(t, c.want, warnings(dir))
	}
}
