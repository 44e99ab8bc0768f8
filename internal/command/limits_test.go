package command

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/internal/campaign/bisect"
	"coup/internal/campaign/search"
	"coup/internal/command/cli"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
)

func TestOversizedListsAreRefused(t *testing.T) {
	dir := t.TempDir()
	put(t, filepath.Join(dir, report.FileSeries), `{"schema":1}`)
	for extra := range 2 {
		put(t, filepath.Join(dir, rundir.FileMinimized),
			`{"schema":1,"title":"faults","Faults":[{}`+strings.Repeat(",{}", rundir.MaxSteps-1+extra)+"]}")
		_, err := bisect.LoadSummary(dir)
		require.Equal(t, extra > 0, err != nil, err)
		put(t, filepath.Join(dir, search.FileClusters),
			`{"schema":1,"workers":1,"clusters":[{"run":"a"}`+strings.Repeat(`,{"run":"a"}`, 999+extra)+"]}")
		_, err = search.Load(dir)
		require.Equal(t, extra > 0, err != nil, err)
	}
	code, text := runCommandLine(t, "bisect", "--workers", "65")
	require.Equal(t, cli.ExitUsage, code)
	require.Contains(t, text, "--workers")
}
