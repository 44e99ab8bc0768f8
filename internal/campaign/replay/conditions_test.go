package replay

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster/crashpoint"
	"coup/internal/judge/recurrence"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
	"coup/nemesis"
)

// Catches a replay that calls a failure gone although it lacked what the failure needed.
func TestConditionsOfAFailure(t *testing.T) {
	run := func(powerLoss bool, point string, quiet time.Duration) *Recording {
		r := &Recording{Faults: everyTenSeconds(1)}
		r.Faults[0].CrashHits = &nemesis.CrashHits{Install: &nemesis.CrashPoint{Hit: &crashpoint.Hit{Point: point}}}
		r.Options.Schedule, r.Options.LoseUnsynced, r.Failure.At = r.Faults, powerLoss, 2*time.Second+quiet
		r.Info.Timeline = record.Timeline{Load: time.Second, End: r.Failure.At}
		return r
	}
	recorded := run(true, "rename log", 8*time.Second)
	met := func(replay *Recording) (all []bool) {
		for _, c := range recorded.conditions() {
			all = append(all, c.metBy(replay))
		}
		return all
	}
	require.Equal(t, []bool{true, true, true, true}, met(recorded))
	require.Equal(t, []bool{false, true, true, true}, met(run(false, "rename log", time.Minute)))
	require.Equal(t, []bool{true, false, true, true}, met(run(true, "write log", time.Minute)))
	require.Equal(t, []bool{true, true, false, false}, met(run(true, "rename log", 7*time.Second)))

	late := run(true, "rename log", time.Hour)
	late.Faults[0].HealAt = time.Hour
	conditions := late.conditions()
	require.False(t, conditions[len(conditions)-1].metBy(recorded), "the same fault, in a younger cluster")
	require.GreaterOrEqual(t, late.whole(nil, 0).For, 66*time.Minute, "the failure may come a little later")

	recorded.addPatience()
	require.Greater(t, recorded.Faults[0].State.Linger, 8*time.Second)
	recorded.Faults, recorded.Failure.At = nil, time.Hour
	require.Equal(t, maxLinger, recorded.Script(nil, nil, 0).For)
	recorded.Budget = 2 * time.Hour
	require.Greater(t, recorded.Script(nil, nil, 0).For, time.Hour)
}

// Catches a replay of a replay that tests another program, and a passing replay that hides the failed run.
func TestAReplayRemembersItsOrigin(t *testing.T) {
	results := t.TempDir()
	failed, replay := &Recording{Dir: t.TempDir()}, &Recording{Dir: t.TempDir()}
	failed.Info.Command = []string{"coup", "run", "--binary=old", "--binary", "build/store", "--json"}
	for given, want := range map[string]string{"": "build/store", "fixed/store": "fixed/store"} {
		files, err := failed.Files(results, "outage", given)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(filepath.Join(replay.Dir, originFile), files[originFile], 0o644))
		require.Equal(t, want, replay.NamedBinary())
	}
	run, signature := Original(results, replay.Dir)
	require.Equal(t, []string{failed.Dir, "outage"}, []string{filepath.Clean(run), signature})
	require.NoError(t, os.WriteFile(filepath.Join(replay.Dir, "verdict.json"),
		[]byte(`{"schema":1,"verdict":"violation","distinct_failures":[{}]}`), 0o644))
	run, _ = Original(results, replay.Dir)
	require.Empty(t, run, "the replay has a failure of its own")
}

// Catches a replay that gives up after seconds, because it replays the last, short attempt of an earlier replay.
func TestAReplayOfAReplayHasTheSameBudget(t *testing.T) {
	failed := &Recording{Dir: t.TempDir()}
	failed.Options.Duration = 20 * time.Second
	attempt := &Recording{Dir: t.TempDir()}
	attempt.Options.Duration = 3 * time.Second
	files, err := failed.Files(t.TempDir(), "outage", "")
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(attempt.Dir, originFile), files[originFile], 0o644))
	require.Equal(t, 40*time.Second, attempt.DefaultBudget())

	older := `{"schema":1,"run":"runs/run/20260102T030405Z","signature":"outage"}`
	require.NoError(t, os.WriteFile(filepath.Join(attempt.Dir, originFile), []byte(older), 0o644))
	require.Equal(t, 6*time.Second, attempt.DefaultBudget())
}

// Catches a replay that cannot tell, but is stored as a pass or marks a commit as good.
func TestAnUnmetConditionIsPartOfTheVerdict(t *testing.T) {
	run, err := rundir.Create(t.TempDir(), rundir.Info{Name: "replay", Options: []byte(`{"lose_unsynced":false}`)})
	require.NoError(t, err)
	require.NoError(t, run.Close())
	passed := runner.Conclusion{Dir: run.Dir(), Report: checker.Report{Verdict: record.Pass}}
	for powerLoss, want := range []int{gitGood, GitSkip} {
		recorded := Recording{Faults: everyTenSeconds(1), Options: runner.Options{LoseUnsynced: powerLoss > 0}}
		result, err := recorded.Try(Trial{}, func(Script) (runner.Conclusion, error) { return passed, nil })
		require.NoError(t, err)
		require.NoError(t, result.Qualify(t.Context()))
		require.Equal(t, want, result.GitBisectCode())
		stored, _ := rundir.LoadVerdict(run.Dir())
		require.Equal(t, want == GitSkip,
			slices.ContainsFunc(stored.Reasons, func(r record.Reason) bool { return r.Text == result.String() }))
	}
}

func TestAConclusionNamesOnlyTheFirstConditions(t *testing.T) {
	require.Equal(t, cannotTell("a; b; c; and 2 more"), Result{Unmet: []string{"a", "b", "c", "d", "e"}}.String())
}

func TestNoChangeMakesAFailureAbsentBeforeItIsDue(t *testing.T) {
	recorded := Recording{Failure: checker.Failure{Signature: "crash: timer", At: 28 * time.Second}}
	recorded.Info.Timeline = record.Timeline{Load: time.Second, End: time.Minute}
	for end, want := range map[time.Duration]recurrence.Answer{
		20 * time.Second: recurrence.Undecided, 30 * time.Second: recurrence.Absent,
	} {
		run, err := rundir.Create(t.TempDir(), rundir.Info{Name: "replay", Options: []byte(`{}`),
			Timeline: record.Timeline{Load: time.Second, End: end}})
		require.NoError(t, err)
		require.NoError(t, run.Close())
		play := func(Script) (runner.Conclusion, error) {
			return runner.Conclusion{Dir: run.Dir(), Report: checker.Report{Verdict: record.Pass}}, nil
		}
		for change := range recurrence.NoFaults + 1 {
			result, err := recorded.Try(Trial{Change: change, Script: Script{For: 27 * time.Second}}, play)
			require.NoError(t, err)
			require.Equal(t, want, result.Answer(), "change %d", change)
		}
	}
}
