package shard

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/internal/campaign/batch"
)

// Catches a shard that did not run tonight and is replaced by last night's result, and one that is missing from a round
// because it was assigned to another.
func TestEachNightIsARoundOfItsOwn(t *testing.T) {
	night := time.Now()
	nobody := func(string) string { return "" }
	do := func(results string, number int, began time.Time, ended bool, getenv func(string) string) string {
		r := Record{Shard: Shard{number, 3}, Command: []string{"batch", "--profile=mine"}, Began: began}
		require.NoError(t, r.Begin(results, getenv))
		r.Ended = ended
		require.NoError(t, r.Write(results))
		return r.Round
	}
	missing := func(dirs ...string) []Shard {
		all, _, err := Read(dirs)
		require.NoError(t, err)
		return Missing(all)
	}
	for name, hours := range map[string]time.Duration{"a day later": 24 * time.Hour, "at once": time.Second} {
		t.Run(name, func(t *testing.T) {
			results := t.TempDir()
			for number := range 3 {
				require.Equal(t, "1", do(results, number+1, night, true, nobody))
			}
			require.Empty(t, missing(results))
			require.Equal(t, "2", do(results, 1, night.Add(hours), true, nobody))
			require.Equal(t, []Shard{{2, 3}, {3, 3}}, missing(results))
			require.Equal(t, "2", do(results, 2, night.Add(hours+time.Minute), false, nobody))
			require.Equal(t, "2", do(results, 2, night.Add(hours+time.Hour), true, nobody), "it was killed, and begins again")
			require.Equal(t, []Shard{{3, 3}}, missing(results))
			require.Equal(t, "3", do(results, 3, night.Add(hours+24*time.Hour), true, nobody), "it comes first the next night")
			require.Equal(t, "3", do(results, 1, night.Add(hours+24*time.Hour), true, nobody))
			require.Equal(t, []Shard{{2, 3}}, missing(results))
		})
	}

	// Each machine has its own directory, and one of them holds last night's results.
	job := func(id string) func(string) string {
		return func(name string) string { return map[string]string{"CI_PIPELINE_ID": id}[name] }
	}
	a, b, c := t.TempDir(), t.TempDir(), t.TempDir()
	do(a, 1, night, true, job("8"))
	do(b, 2, night, true, job("8"))
	do(c, 3, night.Add(-time.Hour), true, job("7"))
	require.Equal(t, []Shard{{3, 3}}, missing(a, b, c))
	do(c, 3, night, true, job("8"))
	require.Empty(t, missing(a, b, c))
}

// Catches a failure that is lost because its shard ran again, and a corrupt record that hides all others.
func TestFailureSurvivesARerunOfItsShard(t *testing.T) {
	results := t.TempDir()
	for i, verdict := range []record.Verdict{record.Violation, record.Pass} {
		r := Record{Shard: Shard{1, 2}, Command: []string{"batch"}, Began: time.Now().Add(time.Duration(i) * time.Second)}
		require.NoError(t, r.Begin(results, func(string) string { return "8" }))
		r.Ended, r.Cells = true, &batch.Report{Verdict: verdict}
		require.NoError(t, r.Write(results))
	}
	require.NoError(t, os.WriteFile(filepath.Join(results, Dir, "batch-2-of-2.json"), []byte("{"), 0o644))
	all, left, err := Read([]string{results})
	require.NoError(t, err)
	require.Len(t, all, 1)
	require.Equal(t, 2, all[0].Times)
	require.Equal(t, record.Violation, all[0].Cells.Verdict)
	require.Equal(t, []Shard{{2, 2}}, Missing(all))
	require.Len(t, left, 1)
	require.Contains(t, left[0], "batch-2-of-2.json")
}

// Catches a shard that is ignored, along with its failures, because its command has another spelling.
func TestShardsMaySpellTheirCommandDifferently(t *testing.T) {
	for budget, want := range map[string]int{"60m": 2, "2h": 1} {
		dirs := []string{t.TempDir(), t.TempDir()}
		for i, command := range [][]string{
			{"batch", "--profile=p.toml", "--budget=1h"},
			{"batch", "--budget=" + budget, "--profile=./p.toml"},
		} {
			r := Record{Shard: Shard{i + 1, 2}, Command: command, Began: time.Now()}
			require.NoError(t, r.Begin(dirs[i], func(string) string { return "8" }))
			require.NoError(t, r.Write(dirs[i]))
		}
		all, _, err := Read(dirs)
		require.NoError(t, err)
		require.Len(t, all, want)
	}
}
