package failurerecord

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/results/migrate"
	"coup/internal/spec"
)

var (
	store = Subject{System: System{Name: "store"}}
	crash = checker.Failure{Signature: "crash: the index has a gap", Cause: "kill", Verdict: record.Violation}
	entry = checker.KnownFailure{Signature: crash.Signature, Causes: []string{"kill"}, Link: "issue 1"}
)

func night(n int) time.Time { return time.Date(2026, 1, n, 0, 0, 0, 0, time.UTC) }

func causedBy(cause string) checker.Failure {
	f := crash
	f.Cause = cause
	return f
}

// result returns a test of one run, which has no directory.
func result(n int, build string, known []checker.KnownFailure, failures ...checker.Failure) *Test {
	t := NewTest(store, night(n), "")
	t.At, t.Runs, t.Known = night(n).Add(time.Hour), 1, known
	for _, f := range failures {
		f.Known = t.link(f)
		t.add(Sighting{Failure: f, Build: buildOf(build)})
	}
	return t
}

func replay(r *Record, n int, build string, outcome Outcome, times int) {
	for range times {
		e, t := r.Entries[0], result(n, build, nil)
		t.Runs = 0
		r.Replayed(Replay{Entry: e.ID, Of: e.Reproducer.Dir, Outcome: outcome, Build: buildOf(build), Test: t})
	}
}

// found returns a record with a failure of build "old", whose reproducer has been calibrated.
func found(hits, misses int) *Record {
	r := new(Record)
	r.Observe(result(1, "old", nil, crash))
	r.Entries[0].Reproducer.Dir = "kept"
	replay(r, 1, "old", Reproduced, hits)
	replay(r, 1, "old", Passed, misses)
	return r
}

// finish adds a test, ends its round, and returns the states.
func finish(r *Record, t *Test) (states []State) {
	r.Observe(t)
	r.CloseFixed(t.Round)
	for _, e := range r.Entries {
		states = append(states, r.State(e, time.Time{}))
	}
	return states
}

func TestLifeOfAFailure(t *testing.T) {
	r, listed := found(4, 0), []checker.KnownFailure{entry}
	require.Equal(t, []State{New}, finish(r, result(1, "old", nil)))
	require.Equal(t, []State{Open}, finish(r, result(2, "old", nil, crash)))
	require.Equal(t, []State{Known}, finish(r, result(3, "old", listed, crash)))
	replay(r, 4, "new", Passed, 8)
	require.Equal(t, []State{Fixed}, finish(r, result(4, "new", listed)))
	require.Equal(t, []State{Back}, finish(r, result(5, "newer", listed, crash)))
	require.Equal(t, []State{Known}, finish(r, result(6, "newer", listed, crash)))
	require.Equal(t, []State{Back}, finish(r, result(7, "newer", nil, crash)))
	e := r.Entries[0]
	require.Equal(t, []any{"old", "newer", 6, 8}, []any{e.First.Digest, e.Last.Digest, e.Runs, e.Of})
	require.Len(t, r.Trend, 7)
}

func TestABugThatMayStillExistIsNotFixed(t *testing.T) {
	hiding := checker.Failure{Signature: "outage", Variants: []checker.Variant{{Signature: crash.Signature}}}
	for name, c := range map[string]struct {
		hits, misses, replays int
		build                 string
		outcome               Outcome
		shown                 []checker.Failure
	}{
		"too few passes":              {4, 0, 7, "new", Passed, nil},
		"a rare bug":                  {1, 3, 30, "new", Passed, nil},
		"the same build":              {4, 0, 99, "old", Passed, nil},
		"an unknown build":            {4, 0, 99, "", Passed, nil},
		"unfaithful replays":          {4, 0, 99, "new", Undecided, nil},
		"it never reproduced":         {0, 4, 999, "new", Passed, nil},
		"an untried reproducer":       {0, 0, 999, "new", Passed, nil},
		"a cell shows it":             {4, 0, 99, "new", Passed, []checker.Failure{crash}},
		"it shows with another cause": {4, 0, 99, "new", Passed, []checker.Failure{causedBy("partition")}},
		"it shows in another failure": {4, 0, 99, "new", Passed, []checker.Failure{hiding}},
	} {
		r := found(c.hits, c.misses)
		replay(r, 2, c.build, c.outcome, c.replays)
		require.Equal(t, Open, finish(r, result(2, c.build, nil, c.shown...))[0], name)
	}
}

// The program changes every night, the bug stays, and no cell happens to show it again.
func TestRareBugsSeldomLookFixed(t *testing.T) {
	const bugs = 200
	for _, rate := range []float64{0.05, 0.2, 0.5, 0.8} {
		dice, wrong := rand.New(rand.NewPCG(1, 2)), 0
		for range bugs {
			r := found(0, 0)
			try := func(n int) bool {
				hit := dice.Float64() < rate
				replay(r, n, fmt.Sprint(n), map[bool]Outcome{true: Reproduced, false: Passed}[hit], 1)
				return hit
			}
			for r.Entries[0].Reproducer.Uncalibrated() {
				try(1)
			}
			for n := 2; n <= 30; n++ {
				for !try(n) && r.Entries[0].MayBeFixed() {
					r.Counted = nil
				}
				if finish(r, result(n, fmt.Sprint(n), nil))[0] == Fixed {
					wrong++
					break
				}
			}
		}
		t.Logf("rate %v: %d of %d", rate, wrong, bugs)
		require.LessOrEqual(t, wrong, bugs/20, "rate %v", rate)
	}
}

func TestAnUnlistedCauseIsNotKnown(t *testing.T) {
	listed := []checker.KnownFailure{entry}
	r := found(4, 0)
	require.Equal(t, []State{Known, New}, finish(r, result(2, "old", listed, crash, causedBy("power loss"))))

	r = found(4, 0)
	require.Equal(t, []State{Open}, finish(r, result(2, "old", nil, causedBy("power loss"))))
	r.Relabel(r.Entries[0], listed)
	require.Equal(t, []State{Known, Open}, finish(r, result(3, "old", listed)))
	r.Relabel(r.Entries[1], []checker.KnownFailure{{Signature: entry.Signature, Link: entry.Link}})
	require.Len(t, r.Entries, 1)

	require.Equal(t, []State{New, Known}, finish(found(4, 0), result(1, "old", listed, crash)), "only one cell lists it")
}

func TestAFailedRunDoesNotChangeTheOrderOfFaults(t *testing.T) {
	r, failed, passed := new(Record), result(1, "old", nil, crash), result(2, "old", nil)
	failed.Injected, failed.Skipped = []string{"kill"}, []record.SkippedFault{{Fault: "split"}, {Fault: "pause"}}
	passed.Injected, passed.Skipped = []string{"split"}, []record.SkippedFault{{Fault: "kill"}}
	failed.UntestedClasses, passed.UntestedClasses = []string{"disk", "network"}, []string{"disk", "process"}
	for _, test := range []*Test{failed, passed, passed} {
		r.Observe(test)
	}
	require.Equal(t, map[string]int{"split": 1}, r.History(store.System).Turns)
	require.Equal(t, map[string]string{"pause": ""}, r.History(store.System).Untested)
	require.Equal(t, []string{"disk"}, r.History(store.System).UntestedClasses)
}

func TestAShardCannotFixWhatAnotherHasSeen(t *testing.T) {
	shard := found(4, 0)
	replay(shard, 2, "new", Passed, 9)
	require.Equal(t, []State{Fixed}, finish(shard, result(2, "new", nil)))
	for want, shown := range map[State][]checker.Failure{Fixed: nil, Open: {crash}} {
		merged := found(4, 0)
		merged.Observe(result(2, "new", nil, shown...))
		merged.Adopt(shard, night(2))
		require.Equal(t, want, merged.State(merged.Entries[0], night(2)))
	}
}

func TestConcurrentWritersAfterAKill(t *testing.T) {
	results := t.TempDir()
	foreign := filepath.Join(results, DirEvidence, "mine")
	require.NoError(t, errors.Join(os.MkdirAll(foreign, 0o755),
		os.WriteFile(filepath.Join(results, File+".new"), []byte(`{"form`), 0o644)))
	var writers sync.WaitGroup
	problems := make([]error, 8)
	for i := range problems {
		writers.Go(func() { problems[i] = Update(results, func(r *Record) { r.Observe(result(1, "old", nil, crash)) }) })
	}
	writers.Wait()
	r, err := Load(results)
	require.NoError(t, errors.Join(append(problems, err)...))
	require.Equal(t, len(problems), r.Entries[0].Runs)
	require.DirExists(t, foreign)
}

func TestOtherFormats(t *testing.T) {
	update := func(text string) (results string, err error) {
		results = t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(results, File), []byte(text), 0o644))
		return results, Update(results, func(*Record) {})
	}
	results, err := update(`[{"name":"run, seed 5 again","command":["run","--seed=5"],"again":true,"passed":2}]`)
	require.NoError(t, err)
	r, err := Load(results)
	require.NoError(t, err)
	require.Equal(t, migrate.FailureRecordVersion, r.Format)
	require.Equal(t, []string{"run", "--seed=5"}, r.Entries[0].Reproducer.Command)
	replay(r, 1, "", Undecided, 9)
	require.Len(t, r.Entries, 1, "only passes retire a command")
	replay(r, 1, "", Passed, 1)
	require.Empty(t, r.Entries)

	results, _ = update(`{"format":4,"failures":7}`)
	_, err = Load(results)
	require.ErrorContains(t, err, "upgrade coup", "it is left as it is")

	for _, text := range []string{``, `{"format":2,"failures":[null]}`,
		`{"format":2,"failures":[{"id":"../x","samples":[{}]}]}`} {
		results, err = update(text)
		require.ErrorContains(t, err, "were moved to")
		_, err = Load(results)
		require.NoError(t, err)
	}
}

func TestLimitsDropFixedFailuresFirst(t *testing.T) {
	r := new(Record)
	for i := range maxEntries + 1 {
		r.add(&Entry{Samples: []checker.Failure{{Signature: fmt.Sprint(i)}},
			Reproducer: Reproducer{Dir: "kept", Bytes: maxEvidenceBytes}})
	}
	fixed := r.Entries[0]
	fixed.Fixed = new(Moment)
	r.enforceLimits()
	require.Nil(t, r.Entry(fixed.ID))
	require.Equal(t, []any{1, "kept", ""}, []any{r.Dropped, r.Entries[0].Reproducer.Dir, r.Entries[1].Reproducer.Dir})
}

func TestAnotherConfigurationIsNeitherKnownNorFixedAlong(t *testing.T) {
	with := func(setting string, known ...checker.KnownFailure) *Test {
		test := result(2, "old", known, crash)
		test.Settings = []string{setting}
		return test
	}
	require.Equal(t, []State{Open, Known}, finish(found(4, 0), with("--reads=stale", entry)))
	require.Equal(t, []State{Open}, finish(found(4, 0), with("--namespace=tonight")))

	r := found(4, 0)
	r.Observe(with("--node-flag=[--compress]"))
	replay(r, 3, "new", Passed, 9)
	require.Equal(t, []State{Fixed, Open}, finish(r, result(3, "new", nil)))
}

func TestTheListOfOneCellDoesNotApplyToAnother(t *testing.T) {
	r, test := found(4, 0), result(2, "old", []checker.KnownFailure{entry}, crash)
	r.Entries[0].Reproducer.Cell, test.Cell = []string{"run", "--nodes=3"}, []string{"run", "--nodes=1"}
	require.Equal(t, []State{Open, Known}, finish(r, test))
}

func TestAnotherErrorNumberIsANewFailure(t *testing.T) {
	r, f := new(Record), crash
	f.Kind, f.Title = record.AnomalyCorruptState, "n1 crashed: errno 5"
	r.Observe(result(1, "old", nil, f))
	f.Title = "n2 crashed: errno 5"
	require.Equal(t, []State{Open}, finish(r, result(2, "old", nil, f)))
	f.Title = "n1 crashed: errno 28"
	require.Equal(t, []State{Open, New}, finish(r, result(3, "old", nil, f)))
}

func TestAFailureOfAKilledTestIsNotFixed(t *testing.T) {
	r := found(20, 0)
	replay(r, 2, "new", Passed, 3)
	require.Empty(t, r.Anticipate(result(2, "new", nil, crash)))
	replay(r, 3, "new", Passed, 1)
	require.Equal(t, []State{Open}, finish(r, result(3, "new", nil)))
}

func TestSpellingOutADefaultKeepsOneEntry(t *testing.T) {
	test := result(2, "old", nil, crash)
	test.Settings = spec.Key{"--consistency=linearizable"}
	require.Equal(t, []State{Open}, finish(found(4, 0), test))
	test.Declared = spec.Key{"--consistency=stale-reads=1m"}
	require.Equal(t, []State{Open, New}, finish(found(4, 0), test), "it is not the default of this system")
	test.Settings = spec.Key{"--consistency=stale-reads=60s"}
	require.Equal(t, []State{Open}, finish(found(4, 0), test))
}

func TestSpellingOutADefaultOfACellSplitsNoEntry(t *testing.T) {
	r := new(Record)
	first := result(1, "old", nil, crash)
	first.Cell = []string{"run"}
	r.Observe(first)
	r.Entries[0].Reproducer.Cell = first.Cell
	listed := result(2, "old", []checker.KnownFailure{entry}, crash)
	listed.Cell = []string{"run", "--nodes=5"}
	listed.Defaults = spec.Key{"--nodes=5"}
	r.Observe(listed)
	require.Len(t, r.Entries, 1)
	require.Equal(t, Known, r.State(r.Entries[0], night(2)))
}

func TestASystemFileIsTheSameFromAnyDirectory(t *testing.T) {
	project := t.TempDir()
	own, twin := filepath.Join(project, "coup.toml"), filepath.Join(project, "twin.toml")
	require.NoError(t, errors.Join(os.WriteFile(own, nil, 0o644), os.WriteFile(twin, nil, 0o644)))
	for name, c := range map[string]struct{ results, file, path string }{
		"results elsewhere":               {t.TempDir(), "coup.toml", own},
		"release 0.8":                     {filepath.Join(project, "results"), "coup.toml", ""},
		"release 0.8, from another place": {t.TempDir(), filepath.ToSlash(own), ""},
	} {
		r := &Record{results: c.results}
		observe := func(file, path string) {
			test := result(1, "old", nil, crash)
			test.System.File = file
			test.Path = path
			r.Observe(test)
		}
		observe(c.file, c.path)
		observe("project/coup.toml", own)
		require.Len(t, r.Entries, 1, name)
		require.Equal(t, 2, r.Entries[0].Runs, name)
		observe("project/twin.toml", twin)
		require.Len(t, r.Entries, 2, name)
	}
}
