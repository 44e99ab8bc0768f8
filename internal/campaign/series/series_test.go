package series

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
	"coup/internal/spec"
	"coup/internal/version"
)

// stand returns a fake coup binary that writes the files of a run with the given verdict, and exits with the given
// code. With an empty verdict it writes nothing.
func stand(t *testing.T, verdict record.Verdict, code int) string {
	dir := t.TempDir()
	run := ""
	if verdict != "" {
		r, err := rundir.Create(filepath.Join(dir, "runs"), rundir.Info{Name: "stand", Started: time.Now(),
			Timeline: record.Timeline{Load: time.Second, Quiet: time.Minute}})
		require.NoError(t, err)
		require.NoError(t, r.Close())
		checked := checker.Report{Verdict: verdict, Faults: []checker.FaultCount{{Fault: "split", Installed: 3, Skipped: 1}}}
		checked.Stats.Invoked, checked.Stats.OK = 500, 400
		require.NoError(t, rundir.WriteJSON(filepath.Join(r.Dir(), "verdict.json"),
			rundir.Verdict{Schema: 1, Report: checked}))
		run = filepath.Join(dir, "runs")
	}
	program := filepath.Join(dir, "coup")
	// The last argument is --results with its directory.
	text := fmt.Sprintf(
		"#!/bin/sh\nfor folder in \"$@\"; do folder=${folder#*=}; done\n"+
			"if [ -n '%s' ]; then mkdir -p $folder && cp -a '%s' $folder/; fi\nexit %d\n",
		run, run, code)
	require.NoError(t, os.WriteFile(program, []byte(text), 0o755))
	return program
}

func fourRuns(t *testing.T, program string) Series {
	return Series{
		Environment: "netns", Choose: func(uint64) Choice {
			return Choice{Options: runner.Options{Nodes: 3, Repeat: "coup run"}, Command: spec.New("run")}
		},
		First: 7, Seeds: 4, Workers: 2, KeepGoing: true, Results: t.TempDir(), Program: program,
	}
}

// Catches a sweep that waits forever for one run, or passes without it.
func TestHungRunDoesNotBlockTheSweep(t *testing.T) {
	program := filepath.Join(t.TempDir(), "coup")
	require.NoError(t, os.WriteFile(program, []byte("#!/bin/sh\ntrap 'exit 0' INT TERM\nwhile :; do sleep 0.01; done\n"),
		0o755))
	s := fourRuns(t, program)
	s.Patience, s.Seeds = 10*time.Millisecond, 1
	soFar := Report{}
	s.SoFar = func(r Report) { soFar = r }
	r := s.Run(t.Context(), t.Context(), func(int, Run) {})
	require.Equal(t, record.Inconclusive, r.Verdict)
	require.Contains(t, r.Runs[0].Reasons[0].Text, "did not finish")
	require.Len(t, soFar.Runs, 1)
}

// Catches a sweep that passes although a run did not, trusts a verdict that contradicts the exit code, treats a run
// without a verdict as a pass, or deletes the evidence.
func TestSweepOfRealNodes(t *testing.T) {
	for _, c := range []struct {
		name    string
		verdict record.Verdict
		code    int
		want    record.Verdict
		kept    bool
	}{
		{"pass", record.Pass, 0, record.Pass, false},
		{"violation", record.Violation, 1, record.Violation, true},
		{"inconclusive", record.Inconclusive, 2, record.Inconclusive, true},
		{"a verdict that the exit code belies", record.Pass, 1, record.Harness, true},
		{"a violation, and a suite that failed after it", record.Violation, 255, record.Violation, true},
		{"no verdict", "", 0, record.Harness, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := fourRuns(t, stand(t, c.verdict, c.code))
			reported := 0
			r := s.Run(t.Context(), t.Context(), func(done int, _ Run) { reported++; require.Equal(t, reported, done) })
			require.Equal(t, c.want, r.Verdict)
			require.Len(t, r.Runs, 4)
			require.Equal(t, 4, reported)
			for i, run := range r.Runs {
				require.EqualValues(t, 7+i, run.Seed)
				_, err := os.Stat(filepath.Join(s.Results, fmt.Sprint(run.Seed)))
				require.Equal(t, c.kept, err == nil)
			}
			if c.want == record.Pass {
				require.Equal(t, 1600, r.OK)
				require.Equal(t, map[string]int{"split": 12}, r.Faults)
				require.Equal(t, 4*59*time.Second, r.Workload)
			}
		})
	}
	// A sweep stops at the first failure unless KeepGoing is set, and an interrupted sweep is inconclusive.
	s := fourRuns(t, stand(t, record.Violation, 1))
	s.KeepGoing, s.Workers = false, 1
	require.Len(t, s.Run(t.Context(), t.Context(), func(int, Run) {}).Runs, 1)
	over, cancel := context.WithCancel(t.Context())
	cancel()
	require.Equal(t, record.Inconclusive, s.Run(over, t.Context(), func(int, Run) {}).Verdict)
}

// Catches a series whose verdict is simply that of its last run.
func TestAWeakerVerdictHidesNoStrongerOne(t *testing.T) {
	var shards []Report
	for _, v := range []record.Verdict{record.Inconclusive, record.Violation, record.Unavailable, record.Pass} {
		shards = append(shards, Report{Runs: []Run{{Verdict: v}}})
	}
	require.Equal(t, record.Violation, Merge(shards, true).Verdict)
}

// Catches a series that forgets the seeds that failed last time, takes them from another environment, or runs a seed
// twice.
func TestFailedSeedsRunFirst(t *testing.T) {
	runs := t.TempDir()
	for i, r := range []Report{
		{Environment: "netns", Runs: []Run{{Seed: 1, Verdict: record.Violation}}},
		{Environment: "netns", Runs: []Run{{Seed: 9, Verdict: record.Inconclusive}, {Seed: 10, Verdict: record.Pass},
			{Seed: 40, Verdict: record.Violation}}},
		{Environment: "netns", System: "etcd", Runs: []Run{{Seed: 3, Verdict: record.Violation}}},
		{Environment: "docker", Runs: []Run{{Seed: 8, Verdict: record.Harness}}},
	} {
		dir, err := rundir.CreateSeries(runs, "sweep", time.Unix(int64(i), 0))
		require.NoError(t, err)
		require.NoError(t, rundir.WriteJSON(filepath.Join(dir, FileReport), r))
	}
	s := fourRuns(t, stand(t, record.Pass, 0))
	var err error
	s.Again, err = Series{Environment: "netns"}.Failed(runs)
	require.NoError(t, err)
	s.Workers = 1
	var seeds []uint64
	s.Run(t.Context(), t.Context(), func(_ int, r Run) { seeds = append(seeds, r.Seed) })
	require.Equal(t, []uint64{9, 40, 7, 8, 10}, seeds)
}

// Catches an interrupt that does not reach the active runs, or that misses a run that is just starting.
func TestAnInterruptEndsTheRunsOfASweep(t *testing.T) {
	program := filepath.Join(t.TempDir(), "coup")
	text := "#!/bin/sh\ntrap 'exit 2' TERM\nfor i in $(seq 600); do sleep 0.1; done\n"
	require.NoError(t, os.WriteFile(program, []byte(text), 0o755))
	s := fourRuns(t, program)
	for _, after := range []time.Duration{0, 300 * time.Millisecond} {
		stopCtx, cancel := context.WithTimeout(t.Context(), after)
		begun := time.Now()
		if after == 0 {
			s.once(stopCtx, t.Context(), 7)
		} else {
			require.NotEqual(t, record.Pass, s.Run(stopCtx, t.Context(), func(int, Run) {}).Verdict)
		}
		require.Less(t, time.Since(begun), 30*time.Second)
		cancel()
	}
}

func TestSeedsOfASystemTakeTurnsWithClusterSizes(t *testing.T) {
	choose := OfSystem([]Choice{{Command: spec.New("run").With("nodes", 1)},
		{Command: spec.New("run").With("system", "a b")}})
	require.Equal(t, []string{"run", "--nodes=1", "--seed=4"}, choose(4).Command.Args())
	require.Equal(t, "coup run --system 'a b' --seed 5", choose(5).Options.Repeat)
}

func TestAFailedSeedIsStoredBeforeTheSweepEnds(t *testing.T) {
	runs, s := t.TempDir(), fourRuns(t, stand(t, record.Violation, 1))
	s.Results, s.Seeds = filepath.Join(runs, "sweep", "1"), 1
	require.NoError(t, os.MkdirAll(s.Results, 0o755))
	var seeds []uint64
	_, err := s.RunAndWrite(t.Context(), t.Context(), func() rundir.Info { return rundir.Info{} },
		func(int, Run) { seeds, _ = s.Failed(runs) })
	require.NoError(t, err)
	require.Equal(t, []uint64{7}, seeds)
}

func TestTheReportsOfASweepHaveItsScopeAndVersion(t *testing.T) {
	r, dir := Report{Verdict: record.Pass, Scope: &record.Scope{UntestedClasses: []string{"clock"}}}, t.TempDir()
	require.NoError(t, r.Page(Info("netns", 1, time.Now(), map[string]any{"system": "etcd"}), dir).Write(dir))
	for name, want := range map[string]string{"report.html": "clock faults", "summary.md": "clock faults",
		"junit.xml": "clock faults", "series.json": version.Number} {
		text, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		require.Contains(t, string(text), want, name)
	}
}
