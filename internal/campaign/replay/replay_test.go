package replay

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster/crashpoint"
	"coup/history"
	"coup/internal/judge/recurrence"
	"coup/internal/run/runner"
	"coup/nemesis"
	"coup/nemesis/crashfault"
)

const ms = time.Millisecond

func ids(faults []nemesis.Planned) (all []int) {
	for _, p := range faults {
		all = append(all, p.ID)
	}
	return all
}

// everyTenSeconds returns faults 1 to n, of which each even one follows the one before.
func everyTenSeconds(n int) (faults []nemesis.Planned) {
	for i := range n {
		at := time.Duration(i) * 10 * time.Second
		faults = append(faults, nemesis.Planned{ID: i + 1, Follows: i % 2 * i, Fault: "kill-node", At: at,
			HealAt: at + time.Second, State: &nemesis.State{WritesBefore: 100, Delay: 9 * time.Second}})
	}
	return faults
}

func firstStart(id int) nemesis.Planned {
	return nemesis.Planned{ID: id, Fault: crashfault.SearchName, At: -time.Second, CrashHits: &nemesis.CrashHits{
		Install: &nemesis.CrashPoint{Trigger: crashpoint.FirstStart, Hit: &crashpoint.Hit{Point: "create id"}}}}
}

func TestStatesComeFromTheHistory(t *testing.T) {
	event := func(id int, phase nemesis.Phase, start, end time.Duration) nemesis.Event {
		return nemesis.Event{ID: id, Phase: phase, Start: start, End: end, Seed: new(uint64), Follows: id - 1,
			Leaders: []string{"n1"}, Targets: []string{"n2"}}
	}
	events := []nemesis.Event{event(1, nemesis.Install, 1000*ms, 1100*ms), event(1, nemesis.Heal, 2000*ms, 2100*ms),
		event(2, nemesis.Install, 2600*ms, 2700*ms), event(2, nemesis.Heal, 2800*ms, 2900*ms)}
	op := func(f history.F, node string, at time.Duration, outcome history.Type) history.Op {
		return history.Op{F: f, Asked: node, Invoke: at, Return: at + 10*ms, Outcome: outcome}
	}
	ops := []history.Op{
		op(history.Write, "n1", 150*ms, history.OK), // in the warm-up
		op(history.Write, "n1", 500*ms, history.OK),
		op(history.Write, "n1", 1200*ms, history.OK), op(history.Write, "n1", 1490*ms, history.OK),
		op(history.Write, "n1", 1600*ms, history.Fail), op(history.Read, "n1", 1700*ms, history.OK),
		op(history.Read, "n1", 2200*ms, history.OK), op(history.Read, "n2", 2390*ms, history.OK),
	}
	faults, err := nemesis.Schedule(events, 100*ms, time.Minute)
	require.NoError(t, err)
	addStates(faults, events, ops, 100*ms, 100*ms)
	require.Equal(t, nemesis.State{Target: nemesis.RoleFollower, WritesBefore: 1, Delay: 800 * ms, Held: 900 * ms,
		Writes: 2, Tail: 500 * ms}, *faults[0].State)
	require.Equal(t, nemesis.State{Target: nemesis.RoleFollower, Served: true, Delay: 200 * ms, Held: 100 * ms,
		Tail: 100 * ms}, *faults[1].State)
}

func TestFaultsThatCannotBeTheCauseAreDropped(t *testing.T) {
	faults := func() []nemesis.Planned {
		return append([]nemesis.Planned{firstStart(-1), firstStart(-2)}, everyTenSeconds(4)...)
	}
	r := Recording{Failure: checker.Failure{At: 25 * time.Second}}
	r.Info.Timeline.Load = 10 * time.Second
	require.Equal(t, []int{-2, 1, 2}, ids(r.possibleCauses(faults())))
	r.Failure.At = 0
	require.Equal(t, []int{-2, 1, 2, 3, 4}, ids(r.possibleCauses(faults())), "the time of the failure is unknown")
	r.Failure = checker.Failure{Checker: checker.NameCrashPoints, Suspects: []checker.Suspect{{ID: -1, FirstStart: true}}}
	r.Suspects = SuspectIDs(r.Failure)
	require.Equal(t, []int{-1}, ids(r.possibleCauses(faults())))
}

// Catches repeated faults that lose their overlap, or that share an ID.
func TestOverlappingFaultsAreRepeatedByTime(t *testing.T) {
	episode := []nemesis.Planned{{ID: 4, At: 50 * time.Second, HealAt: 54 * time.Second},
		{ID: 9, At: 51 * time.Second, HealAt: 52 * time.Second}}
	o := Script{Faults: episode, Repeated: episode, For: 20 * time.Second}.Apply(
		runner.Options{Overlap: true, WarmUp: time.Second})
	require.Equal(t, []int{4, 9, 10, 11, 12, 13}, ids(o.Schedule))
	require.Equal(t, time.Second, o.Schedule[0].At)
	require.Len(t, Episodes(o.Schedule), 3)
	require.Equal(t, time.Second, o.Schedule[5].At-o.Schedule[4].At)
	require.Greater(t, o.Duration, o.Schedule[4].HealAt)
}

func TestReproduce(t *testing.T) {
	recorded := checker.Failure{Signature: "lost write after a crash", Anomaly: "lost write"}
	similar := checker.Failure{Signature: "stale value after a partition or pause", Anomaly: "stale value"}
	reports := map[rune]checker.Report{
		'p': {Verdict: record.Pass}, 'i': {Verdict: record.Inconclusive}, 'h': {Verdict: record.Harness},
		's': {Verdict: record.Violation, DistinctFailures: []checker.Failure{recorded}},
		'm': {Verdict: record.Violation, DistinctFailures: []checker.Failure{similar}},
		'x': {Verdict: record.Pass, Faults: []checker.FaultCount{{Fault: crashfault.SearchName, Missed: 2}}},
		'd': {Verdict: record.Violation, DistinctFailures: []checker.Failure{{Signature: "crash: b"}}},
	}
	for name, c := range map[string]struct {
		faults  int
		runs    string // the result of each attempt
		lengths []int  // the number of faults in each script
		match   recurrence.Match
		git     int
	}{
		"early failure":            {2, "s", []int{2}, recurrence.Same, gitBad},
		"fixed":                    {2, "p", []int{2}, recurrence.NoFailure, gitGood},
		"untested":                 {2, "i", []int{2}, recurrence.NoFailure, GitSkip},
		"does not start":           {20, "h", []int{2}, recurrence.NoFailure, GitSkip},
		"late, suspects suffice":   {20, "s", []int{2}, recurrence.Same, gitBad},
		"late, needs all faults":   {20, "pps", []int{2, 4, 20}, recurrence.Same, gitBad},
		"late, fixed":              {20, "ppp", []int{2, 4, 20}, recurrence.NoFailure, gitGood},
		"hidden by another":        {2, "dds", []int{2, 2, 2}, recurrence.Same, gitBad},
		"another, and then a pass": {2, "dp", []int{2, 2}, recurrence.Different, GitSkip},
		"only a similar one":       {2, "mmmmm", []int{2, 2, 2, 2, 2}, recurrence.Similar, GitSkip},
		"crash point not reached":  {2, "x", []int{2}, recurrence.NoFailure, GitSkip},
		"always another":           {2, "ddddd", []int{2, 2, 2, 2, 2}, recurrence.Different, GitSkip},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := Recording{Failure: recorded, Faults: everyTenSeconds(c.faults), Suspects: []int{2}}
				var lengths []int
				result, err := r.Reproduce(t.Context(), time.Minute, func(s Script) (runner.Conclusion, error) {
					require.Equal(t, []int{1, 2}, ids(s.Repeated[:2]), "the episode of the suspect")
					lengths = append(lengths, len(s.Faults))
					return runner.Conclusion{Report: reports[rune(c.runs[len(lengths)-1])]}, nil
				}, func(Result) {})
				require.NoError(t, err)
				require.Equal(t, c.lengths, lengths)
				require.Equal(t, c.match, result.Match)
				require.Equal(t, c.git, result.GitBisectCode())
			})
		})
	}
}

// Catches a replay in which each round of a fault repairs what only the final reads would have seen.
func TestAFailureOfTheFinalReadsGetsManyShortClusters(t *testing.T) {
	r := Recording{Failure: checker.Failure{Verdict: record.Violation, At: time.Hour}, Faults: everyTenSeconds(20),
		Suspects: []int{2}}
	r.Info.Timeline.Final = time.Hour
	var lengths []int
	_, err := r.Reproduce(t.Context(), time.Minute, func(s Script) (runner.Conclusion, error) {
		require.Zero(t, s.For)
		lengths = append(lengths, len(s.Faults))
		return runner.Conclusion{Report: checker.Report{Verdict: record.Pass}}, nil
	}, func(Result) {})
	require.NoError(t, err)
	require.Equal(t, []int{2, 2, 2, 2, 20}, lengths)
}

func TestLocate(t *testing.T) {
	checkout := t.TempDir()
	file, run := filepath.Join(checkout, "test", "store.toml"), filepath.Join(checkout, "results", "runs", "run", "1")
	require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o755))
	require.NoError(t, os.WriteFile(file, nil, 0o644))
	t.Chdir(t.TempDir())
	require.Equal(t, file, Locate("/home/runner/work/project/test/store.toml", run), "above the run")
	require.Equal(t, file, Locate("test/store.toml", run))
	require.Equal(t, "other.toml", Locate("other.toml", run))
	t.Chdir(checkout)
	require.Equal(t, filepath.Join("test", "store.toml"), Locate("/ci/test/store.toml", t.TempDir()), "a downloaded run")
}

func TestACrashGetsTheSignatureOfThisRelease(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"run.json": `{"schema":1}`, "faults.jsonl": "",
		"verdict.json": `{"schema":1,"verdict":"violation","distinct_failures":[{"signature":"crash: old","reasons":[0]}],
			"reasons":[{"verdict":"violation","checker":"processes","text":"n1 exited unexpectedly (exit status 2): panic: a."}]}`,
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	failures, err := Failures(t.Context(), dir)
	require.NoError(t, err)
	require.Equal(t, "crash: panic: a", failures[0].Signature)
}

// Catches a run of an earlier release that can no longer be replayed because its history was deleted.
func TestFailuresOfAnOldVerdictNeedNoHistory(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"run.json": `{"schema":1}`, "faults.jsonl": "",
		"verdict.json": `{"schema":1,"verdict":"unavailable","reasons":[{"verdict":"unavailable","checker":"availability",
			"text":"No operation succeeded from 2.000 s to 13.000 s."}]}`,
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	failures, err := Failures(t.Context(), dir)
	require.NoError(t, err)
	require.Len(t, failures, 1)
	require.Equal(t, "outage", failures[0].Signature)
}
