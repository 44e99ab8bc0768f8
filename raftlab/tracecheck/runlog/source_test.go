package runlog

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOnlyALastLineMayBeIncomplete(t *testing.T) {
	const line = `{"number":7,"time":5,"kind":"start","node":"n1"}`
	path := filepath.Join(t.TempDir(), "actions.ndjson")
	read := func(text string) (*Source, int) {
		require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
		s := OpenFiles([]string{path})
		return s, len(slices.Collect(s.Actions))
	}
	s, count := read(line + "\r\n" + line)
	require.Equal(t, []any{2, 0, nil}, []any{count, len(s.Torn), s.Err})
	s, count = read(line + "\n" + line[:20])
	require.Equal(t, []any{1, []string{path}, nil}, []any{count, s.Torn, s.Err})
	s, _ = read(line + "\n" + line[:20] + "\n")
	require.ErrorContains(t, s.Err, "line 2")
}

func TestActionsAreOnTheClockOfTheirRun(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "nodes", "n1"), 0o755))
	line := `{"number":1,"time":5,"began":3000,"kind":"start","node":"n1"}`
	require.NoError(t, os.WriteFile(filepath.Join(dir, "nodes", "n1", "actions.ndjson"), []byte(line), 0o644))
	actions := slices.Collect(openLogs(dir, time.Unix(0, 1000)).Actions)
	require.Equal(t, time.Duration(2005), actions[0].Time)
}
