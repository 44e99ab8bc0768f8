package report

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/internal/results/rundir"
	"coup/internal/testing/stored"
)

// keepUntil removes the lines of a record that were written after the given time.
func keepUntil(t *testing.T, path string, until time.Duration) {
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	var kept strings.Builder
	for line := range strings.Lines(string(text)) {
		var event struct{ Time, End time.Duration }
		require.NoError(t, json.Unmarshal([]byte(line), &event))
		if max(event.Time, event.End) <= until {
			kept.WriteString(line)
		}
	}
	require.NoError(t, os.WriteFile(path, []byte(kept.String()), 0o644))
}

// A fault's event is written only once it has been injected or healed, which can take seconds. Catches a run that is
// killed meanwhile, and becomes a harness error or a failure because its nodes already show the effect.
func TestAKilledRunIsInconclusive(t *testing.T) {
	original := t.TempDir()
	require.NoError(t, stored.Unpack("run-docker.tar.gz", original))
	info, events, err := rundir.LoadFaults(original)
	require.NoError(t, err)
	require.NotEmpty(t, events)
	info.Ended, info.Lines, info.Seals, info.Timeline = nil, nil, nil, record.Timeline{Load: info.Timeline.Load}
	for _, e := range events {
		t.Run(fmt.Sprintf("%s of %s", e.Phase, e.Fault), func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			require.NoError(t, os.CopyFS(dir, os.DirFS(original)))
			keepUntil(t, filepath.Join(dir, rundir.FileFaults), e.End-1)
			for _, name := range []string{rundir.FileHistory, rundir.FileObservations} {
				keepUntil(t, filepath.Join(dir, name), e.End+1500*time.Millisecond)
			}
			text, err := json.Marshal(info)
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(filepath.Join(dir, rundir.FileInfo), text, 0o644))
			report, err := Check(t.Context(), dir)
			require.NoError(t, err)
			require.Equal(t, record.Inconclusive, report.Verdict, report.Reasons)
			require.Len(t, report.Reasons, 1)
		})
	}
}

// Catches a CI job that publishes an old run, because its cache has turned the link into a directory.
func TestACopyOfTheLatestRunIsReplaced(t *testing.T) {
	for _, originalKept := range []bool{true, false} {
		root := t.TempDir()
		link, first := filepath.Join(root, "latest"), info()
		old, err := rundir.Create(root, first)
		require.NoError(t, err)
		require.NoError(t, old.Close())
		require.NoError(t, os.Remove(link))
		require.NoError(t, os.CopyFS(link, os.DirFS(old.Dir())))
		if !originalKept {
			require.NoError(t, os.RemoveAll(old.Dir()))
		}
		second := info()
		second.Started = first.Started.Add(time.Minute)
		run, err := rundir.Create(root, second)
		require.NoError(t, err)
		require.NoError(t, run.Close())
		latest, err := rundir.LoadInfo(link)
		require.NoError(t, err)
		require.WithinDuration(t, second.Started, latest.Started, 0)
		runs, err := filepath.Glob(filepath.Join(root, "*", "*", rundir.FileInfo))
		require.NoError(t, err)
		require.Len(t, runs, 2, "the earlier run must be kept exactly once")
	}
}
