package command

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/internal/command/terminal"
	"coup/internal/results/rundir"
)

func TestOnlyATerminalGetsReadableLogRecords(t *testing.T) {
	const record = `{"level":"warn","msg":"no leader","term":7}`
	for live, want := range map[bool]string{true: "WARN no leader  term=7", false: record} {
		var screen strings.Builder
		shown := &terminal.Terminal{Out: &screen, Live: live, Width: func() int { return 80 }}
		printLogs(shown, slices.Values([]rundir.Line{{Node: "n1", Text: record}}), nil, false)
		require.Contains(t, screen.String(), want)
	}
}
