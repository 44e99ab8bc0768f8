package archive

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/results/failurerecord"
	"coup/internal/results/rundir"
)

func TestGroupFailuresCountsRunsOfTheSameSystem(t *testing.T) {
	run := func(day int, system string, signatures ...string) Run {
		r := Run{Name: system + string(rune('0'+day)), System: system, Verdict: "x", Started: time.Unix(int64(day), 0)}
		for _, s := range signatures {
			r.setFailures([]checker.Failure{{Signature: s}})
		}
		return r
	}
	summary, running := run(7, "a", "outage"), run(8, "a")
	summary.series, running.Verdict = true, UnderWay
	groups := groupFailures([]Run{running, summary, run(6, "a"), run(5, "a", "outage"), run(4, "b", "outage"), run(3, "a"),
		run(2, "a", "outage", "stale value")})
	var rows [][]string
	for _, g := range groups {
		rows = append(rows, []string{g.System, g.Signature, g.Rate(), g.FirstRun, g.LastRun})
	}
	require.Equal(t, [][]string{{"a", "outage", "2 of 4 (50%)", "a2", "a5"}, {"b", "outage", "1 of 1 (100%)", "b4", "b4"},
		{"a", "stale value", "1 of 4 (25%)", "a2", "a2"}}, rows)
}

func TestARunFromBeforeTheRecordIsAFirstSighting(t *testing.T) {
	results := t.TempDir()
	dir := filepath.Join(results, "runs", "old", "20200102T030405Z")
	verdict := checker.Report{Verdict: record.Unavailable, DistinctFailures: []checker.Failure{{Signature: "outage"}}}
	require.NoError(t, os.MkdirAll(dir, 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "run.json"), []byte(`{"options":{"system":"coup.toml"}}`), 0o644))
	require.NoError(t, rundir.WriteJSON(filepath.Join(dir, "verdict.json"), verdict))
	for range 2 {
		test := failurerecord.NewTest(failurerecord.Subject{System: failurerecord.System{Name: "coup", File: "coup.toml"}}, time.Now(), "")
		test.AddRun("", verdict)
		require.NoError(t, failurerecord.Update(results, func(r *failurerecord.Record) { Observe(results, r, test) }))
	}
	record, err := failurerecord.Load(results)
	require.NoError(t, err)
	groups := Failures(record, []Run{At(dir)}, time.Time{})
	require.Len(t, groups, 1, "a system without a name is still one system")
	require.Equal(t, "old/20200102T030405Z", groups[0].FirstRun)
	require.Equal(t, "3 of 3 (100%)", groups[0].Rate())
}
