package search

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/judge/clusters"
	"coup/internal/judge/failure"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
	"coup/internal/spec"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/systems"
	"coup/systems/inprocess"
)

type runFunc = func(ctx, killCtx context.Context, s runner.Setup, _ Member) (runner.Conclusion, error)

// withWorkers returns a search with three workers.
func withWorkers(t *testing.T, run runFunc) Search {
	all, err := catalogue.Parse(faults)
	require.NoError(t, err)
	o := runner.Defaults()
	o.Adaptive, o.Required, o.Results, o.Seed = true, []string{"kill-leader", "kill-all", "split", "bridge"}, t.TempDir(), 10
	return Search{Workers: 3, Run: run, Starting: func(int, string) {},
		Setup: runner.Setup{Options: o, Faults: all, System: inprocess.NewRegisters(), Observer: runner.Silent{}}}
}

func ending(s runner.Setup, reasons ...record.Reason) runner.Conclusion {
	r := checker.Report{Verdict: record.Pass, Reasons: reasons, Scope: &record.Scope{Injected: s.Options.Required,
		Notes: []string{"Of all.", fmt.Sprintf("Of seed %d.", s.Options.Seed)}}}
	for _, reason := range reasons {
		r.Verdict = record.Worst(r.Verdict, reason.Verdict)
	}
	return runner.Conclusion{Report: r, Dir: filepath.Join(s.Options.Results, "runs", "run", fmt.Sprint(s.Options.Seed))}
}

var (
	interrupted = record.Reason{Verdict: record.Inconclusive, Checker: runner.NameRun, Text: "Interrupted."}
	crash       = checker.Failure{Signature: "crash: boom", Cause: failure.Kill, Verdict: record.Violation,
		Checker: checker.NameProcesses, Proof: []string{"boom"}, Suspects: []checker.Suspect{{Fault: "kill-node"}}}
)

func crashing(s runner.Setup) runner.Conclusion {
	c := ending(s, record.Reason{Verdict: crash.Verdict, Checker: crash.Checker, Text: crash.Proof[0]})
	c.Report.DistinctFailures = []checker.Failure{crash}
	failure.Label(c.Report.DistinctFailures, s.KnownFailures())
	return c
}

// Catches one worker's gap, error or silence that the passes of the others hide.
func TestAPassNeedsEveryWorker(t *testing.T) {
	for name, c := range map[string]struct {
		reasons []record.Reason
		err     error
		want    record.Verdict
	}{
		"all pass": {want: record.Pass},
		"a gap": {reasons: []record.Reason{{Verdict: record.Inconclusive, Checker: checker.NameCoverage}},
			want: record.Inconclusive},
		"ungrouped":     {reasons: []record.Reason{{Verdict: record.Unavailable}}, want: record.Unavailable},
		"no verdict":    {err: errors.New("killed"), want: record.Harness},
		"never started": {err: errNotStarted, want: record.Inconclusive},
	} {
		for _, keepGoing := range []bool{false, true} {
			s := withWorkers(t, func(_, _ context.Context, s runner.Setup, _ Member) (runner.Conclusion, error) {
				if s.Options.Share.Worker == 1 {
					return ending(s, c.reasons...), c.err
				}
				return ending(s), nil
			})
			s.KeepGoing = keepGoing
			r, err := s.Do(t.Context(), t.Context())
			require.NoError(t, errors.Join(err, r.Unwritten), name)
			require.Len(t, r.Clusters, 3, name)
			_, stored, err := rundir.LatestVerdict(s.Setup.Options.Results)
			require.NoError(t, err, name)
			require.Equal(t, c.want, stored.Verdict, name)
			if c.want == record.Pass {
				require.ElementsMatch(t, s.Setup.Options.Required, stored.Scope.Injected)
				require.Equal(t, []string{"Of all.", "Cluster 1: Of seed 10.", "Cluster 2: Of seed 11.", "Cluster 3: Of seed 12."},
					stored.Scope.Notes)
			}
		}
	}
}

func TestAFailureEndsTheOtherWorkers(t *testing.T) {
	for name, c := range map[string]struct {
		confirmed, known bool
		want             record.Verdict
	}{
		"a failure":       {true, false, record.Violation},
		"a known failure": {true, true, record.Violation},
		"a false sign":    {false, false, record.Inconclusive},
	} {
		var others sync.WaitGroup
		others.Add(2)
		s := withWorkers(t, func(ctx, _ context.Context, s runner.Setup, _ Member) (runner.Conclusion, error) {
			if s.Options.Share.Worker != 2 {
				defer others.Done()
				select {
				case <-ctx.Done():
				case <-time.After(time.Minute):
					t.Error("the worker was not stopped")
				}
				return ending(s, interrupted), nil
			}
			s.Observer.(runner.FailureObserver).Failure(crash)
			others.Wait() // they end while this cluster still collects its evidence
			if !c.confirmed {
				return ending(s), ctx.Err()
			}
			return crashing(s), ctx.Err()
		})
		if c.known {
			s.Setup.Known = []checker.KnownFailure{{Signature: crash.Signature, Link: "link"}}
		}
		r, err := s.Do(t.Context(), t.Context())
		require.NoError(t, err)
		require.Equal(t, c.want, r.Report.Verdict, name)
		require.Equal(t, "stopped", r.Table()[1][1], name)
		if c.confirmed {
			require.Len(t, r.Report.Reasons, 1, name)
			require.Equal(t, "../12", r.Report.DistinctFailures[0].In, name)
		}
	}
}

// Catches workers that do not learn from each other, and a worker whose required faults nobody has tested.
func TestWorkersKeepGoing(t *testing.T) {
	for short, want := range map[int]record.Verdict{-1: record.Pass, 1: record.Inconclusive} {
		var mu sync.Mutex
		var now time.Time
		var first sync.WaitGroup
		first.Add(3)
		s := withWorkers(t, nil)
		s.KeepGoing, s.Setup.Known = true, []checker.KnownFailure{{Signature: crash.Signature, Link: "link"}}
		s.Now = func() time.Time {
			mu.Lock()
			defer mu.Unlock()
			return now
		}
		var second sync.WaitGroup
		second.Add(3)
		s.Run = func(ctx, _ context.Context, setup runner.Setup, _ Member) (runner.Conclusion, error) {
			if setup.Options.Seed < 13 {
				first.Done()
				first.Wait()
				return crashing(setup), ctx.Err()
			}
			second.Done()
			second.Wait()
			mu.Lock()
			now = time.Time{}.Add(time.Minute)
			mu.Unlock()
			if slices.Contains(nemesis.Names(setup.Faults), "kill-node") {
				return crashing(setup), nil
			} else if setup.Options.Share.Worker == short {
				return ending(setup, record.Reason{Verdict: record.Inconclusive, Checker: checker.NameCoverage}), nil
			}
			return ending(setup), nil
		}
		r, err := s.Do(t.Context(), t.Context())
		require.NoError(t, err)
		require.Len(t, r.Clusters, 6)
		require.Equal(t, want, r.Report.Verdict, "%v", r.Report.Reasons)
	}
}

// asCluster makes the test binary act as the process of a cluster.
const asCluster = "as-cluster"

func TestMain(m *testing.M) {
	if len(os.Args) != 4 || os.Args[1] != asCluster {
		os.Exit(m.Run())
	}
	a, err := ReadAssignment(spec.Parse(os.Args).Value("assignment"))
	if err == nil {
		ctx := context.Background()
		err = a.Run(ctx, ctx, runner.Setup{Options: a.Options}, os.Stdout,
			func(_, _ context.Context, s runner.Setup) (runner.Conclusion, error) {
				fmt.Print("text of the system's own")
				s.Observer.Note(time.Second, s.Skipped[0].Reason.Error())
				if os.Args[2] == "die" {
					panic("boom")
				}
				if os.Args[2] == "refuse" {
					return runner.Conclusion{}, &systems.OptionError{Option: "nodes", Problem: "too many"}
				}
				c := crashing(s)
				c.Report.Reasons = append(c.Report.Reasons, record.Reason{Verdict: record.Violation, More: 2,
					Text: "And 2 more of the same kind.", Omitted: make([]record.Reason, 2)})
				return c, nil
			})
	}
	if err != nil {
		os.Exit(1)
	}
}

type noteTaker struct {
	runner.Silent
	notes []string
}

func (n *noteTaker) Note(_ time.Duration, text string) { n.notes = append(n.notes, text) }

func TestAClusterInAProcessOfItsOwn(t *testing.T) {
	self, err := os.Executable()
	require.NoError(t, err)
	s, taker := withWorkers(t, nil).Setup, &noteTaker{}
	s.Observer, s.Known = taker, []checker.KnownFailure{{Signature: crash.Signature, Link: "link"}}
	s.Skipped = []catalogue.LeftOut{{Fault: s.Faults[0], Reason: errors.New("kill-leader is impossible")}}
	stderr, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
	require.NoError(t, err)
	defer stderr.Close()
	run := func(how string) (runner.Conclusion, error) {
		return Processes{Program: self, Command: spec.New(asCluster, how), Stderr: stderr}.Run(t.Context(), t.Context(), s,
			Member{})
	}
	c, err := run("crash")
	require.NoError(t, err)
	require.Equal(t, crashing(s).Dir, c.Dir)
	require.Equal(t, "link", c.Report.DistinctFailures[0].Known)
	require.False(t, failure.HidesSymptoms(c.Report.Reasons[1]), "the process had classified them")
	require.Equal(t, []string{"is impossible"}, taker.notes)

	refuse := Processes{Program: self, Command: spec.New(asCluster, "refuse"), Stderr: stderr}
	search := withWorkers(t, refuse.Run)
	search.Setup.Skipped = s.Skipped
	_, err = search.Do(t.Context(), t.Context())
	require.Equal(t, &systems.OptionError{Option: "nodes", Problem: "too many"}, err, "a usage error, not a verdict")

	_, err = run("die")
	require.ErrorContains(t, err, "exit code 2")
	text, err := os.ReadFile(stderr.Name())
	require.NoError(t, err)
	require.Contains(t, string(text), "panic: boom")
}

func TestWarningsAboutTheMachine(t *testing.T) {
	require.Empty(t, Room{CPUs: 4, Memory: 8 << 30}.Warnings(4, 5))
	require.Empty(t, Room{}.Warnings(MaxWorkers, 5))
	require.Empty(t, Room{CPUs: 2}.Warnings(3, 3))
	warnings := Room{CPUs: 4, Memory: 1 << 30}.Warnings(5, 5)
	require.Len(t, warnings, 2)
	require.Contains(t, warnings[0], "--workers 4")
	require.Contains(t, warnings[1], "--workers 2")

	require.Empty(t, load{seconds: 100, busy: 80, stalled: 0.01}.warnings())
	for _, l := range []load{{seconds: 100, busy: 99}, {stalled: 0.1}, {lowMemory: true}} {
		require.Len(t, l.warnings(), 1)
	}
}

func TestTheFirstVersionOfTheRecordStillLoads(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, report.FileSeries), []byte(`{"schema":1}`), 0o644))
	require.NoError(t, os.WriteFile(filepath.Join(dir, FileClusters),
		[]byte(`{"schema":1,"workers":2,"clusters":[{"number":2,"worker":1,"run":"a","took_ns":5,"stopped":true}]}`), 0o644))
	r, err := Load(dir)
	require.NoError(t, err)
	require.Equal(t, clusters.Facts{Number: 2, Worker: 1, Role: clusters.Planned, Took: 5, Stopped: true},
		r.Clusters[0].Facts)
}
