package command

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/campaign/series"
	"coup/internal/campaign/shard"
	"coup/internal/results/failurerecord"
	"coup/internal/results/rundir"
	"coup/systems"
)

func TestASweepRecordsAFailureBeforeItsEnd(t *testing.T) {
	f := sweepFlags{app: testApp(), results: t.TempDir(), begun: time.Now(),
		record: &shard.Record{Shard: shard.Shard{Number: 1, Of: 1}, Command: []string{"sweep"}}}
	cmd := f.app.newSweep()
	soFar := series.Report{Verdict: record.Violation,
		Runs: []series.Run{{Verdict: record.Violation, DistinctFailures: []checker.Failure{{Signature: "lost write"}}}}}
	requireRuns := func(runs int) {
		record, err := failurerecord.Load(f.results)
		require.NoError(t, err)
		require.Len(t, record.Entries, 1)
		require.Equal(t, failurerecord.New, record.State(record.Entries[0], time.Time{}))
		require.Equal(t, runs, record.Entries[0].Runs)
	}
	f.rememberFailures(cmd, "")(soFar)
	requireRuns(0)
	all, _, err := shard.Read([]string{f.results})
	require.NoError(t, err)
	merged, _ := shard.MergeSeries(all)
	require.NoError(t, shard.WriteSeries(all, merged, f.results))
	_, latest, err := rundir.LatestVerdict(f.results)
	require.NoError(t, err)
	require.Equal(t, record.Violation, latest.Verdict)
	f.rememberSweep(cmd, "", soFar.AddTo)
	requireRuns(1)
}

func TestASoakResumesWithItsOwnSystemAndResults(t *testing.T) {
	t.Chdir(t.TempDir())
	describe := func(argument, more string) {
		text := more + "client = ['false']\nstart = ['sh', '{port}', '{data}', '" + argument + "']\n"
		require.NoError(t, os.WriteFile("store.toml", []byte(text), 0o644))
	}
	describe("first", "")
	f := soakFlags{runFlags: *testApp().newRunFlags(), resume: filepath.Join("out", "runs", "soak", "1")}
	system, err := f.app.FindSystem("store.toml")
	require.NoError(t, err)
	f.System, f.Options.System = system, "store.toml"
	cmd := f.app.newSoak()
	require.NoError(t, cmd.ParseFlags([]string{"--resume=auto"}))
	origin := f.Origin(f.app.subjectOf(cmd, system, "store.toml", "netns"))
	require.Empty(t, origin.Subject.Settings, "no cell would replay its failures")
	line, err := json.Marshal(map[string]any{"schema": 2,
		"begun": map[string]any{"window_ns": 1, "origin": origin, "info": map[string]any{"options": f.Options}}})
	require.NoError(t, err)
	require.NoError(t, os.MkdirAll(f.resume, 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(f.resume, rundir.FileWindows), append(line, '\n'), 0o644))
	_, err = f.findSoak(cmd)
	require.NoError(t, err)
	require.Equal(t, "out", f.Options.Results)
	_, err = f.recorded(cmd)
	require.ErrorAs(t, err, new(*systems.ClientError), "it must ask the client for its operations")
	describe("first", "consistency = 'stale-reads=5s'\n")
	_, err = f.findSoak(cmd)
	require.ErrorContains(t, err, "a guarantee")
	describe("second", "")
	_, err = f.findSoak(cmd)
	require.ErrorContains(t, err, "would test another system")
}
