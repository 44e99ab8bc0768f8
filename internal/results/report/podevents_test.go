package report

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster"
	"coup/internal/results/answers"
	"coup/internal/results/rundir"
)

func TestTheReportListsThePodEventsOfItsRun(t *testing.T) {
	dir := t.TempDir()
	for node, text := range map[string]string{
		"n1": "2026-03-01T09:00:00.000Z of an earlier window\n2026-03-01T10:00:07.000Z db-1: Unhealthy: <b>refused</b>\n",
		"n2": "2026-03-01T10:00:03.000Z db-2: Killing: Stopping container db\n",
	} {
		require.NoError(t, os.MkdirAll(filepath.Join(dir, "nodes", node), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, "nodes", node, cluster.PodEventsLog), []byte(text), 0o644))
	}
	info := rundir.Info{Started: time.Date(2026, 3, 1, 10, 0, 0, 0, time.UTC),
		Timeline: record.Timeline{End: time.Minute}}
	var page strings.Builder
	require.NoError(t, writeReport(&page, dir, info, record.Evidence{}, checker.Report{}, "", nil, answers.Answers{}))
	require.Regexp(t, `(?s)Pod events.*n2</td><td>db-2: Killing.*n1</td><td>db-1: Unhealthy: &lt;b&gt;`, page.String())
	require.NotContains(t, page.String(), "of an earlier window")
}
