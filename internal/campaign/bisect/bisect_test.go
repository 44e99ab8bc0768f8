package bisect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster/crashpoint"
	"coup/internal/campaign/replay"
	"coup/internal/run/runner"
	"coup/nemesis"
	"coup/nemesis/crashfault"
)

// newSearch returns a search over 40 faults, whose runs fail when fails says so. A run takes virtual time.
func newSearch(suspect int, fails func(Candidate) bool) *Search {
	s := &Search{Suspects: []int{suspect}, Nodes: 5, Tries: 3, Jobs: 3, Tested: func(Candidate, Outcome, Result) {}}
	for i := range 40 {
		at := time.Duration(i) * time.Second
		s.Recorded.Faults = append(s.Recorded.Faults, nemesis.Planned{ID: i + 1, Fault: "split", At: at, HealAt: at + 1})
	}
	var mu sync.Mutex
	s.Run = func(ctx context.Context, c Candidate, repeatFor time.Duration) (Outcome, error) {
		mu.Lock()
		o := Outcome{Failed: fails(c), After: time.Duration(len(c.Faults)) * time.Second, Rounds: 1}
		mu.Unlock()
		if o.Failed {
			repeatFor = o.After
		}
		if !nemesis.Pause(ctx, repeatFor) {
			return Outcome{}, nil
		}
		return o, nil
	}
	return s
}

func ids(c Candidate) (all []int) {
	for _, p := range c.Faults {
		all = append(all, p.ID)
	}
	return all
}

func needs(needed ...int) func(Candidate) bool {
	return func(c Candidate) bool {
		return !slices.ContainsFunc(needed, func(id int) bool { return !slices.Contains(ids(c), id) })
	}
}

func find(t *testing.T, s *Search) (found Result) {
	synctest.Test(t, func(t *testing.T) {
		var err error
		found, err = s.Find(t.Context())
		require.NoError(t, err)
	})
	return found
}

// Catches a result that is not minimal, or that trusts the suspect.
func TestTheNeededFaultsAreFound(t *testing.T) {
	for _, needed := range [][]int{nil, {20}, {3}, {20, 21}, {1, 17, 40}, {2, 4, 6, 8, 10}} {
		for _, jobs := range []int{1, 3, 8} {
			t.Run(fmt.Sprint(needed, " with ", jobs, " jobs"), func(t *testing.T) {
				s := newSearch(20, needs(needed...))
				s.Jobs, s.Quick = jobs, true
				found := find(t, s)
				require.True(t, found.Reproduced && found.Finished)
				require.Equal(t, needed, ids(found.Smallest))
				require.Equal(t, []int{3, 3}, []int{found.Failed, found.Tries})
			})
		}
	}
}

func TestARightSuspectSavesTheSearch(t *testing.T) {
	s := newSearch(20, needs(20))
	s.Quick = true
	require.Equal(t, 4, find(t, s).Runs, "three with the suspect, and one without any fault")
}

func TestHiddenDamageIsFirstTriedWithItsRestart(t *testing.T) {
	var failed []bool
	s := newSearch(3, needs(3, 20))
	s.Suspects, s.First.Latent, s.Jobs = []int{3, 20}, true, 1
	s.Tested = func(_ Candidate, o Outcome, _ Result) { failed = append(failed, o.Failed) }
	require.Equal(t, []int{3, 20}, ids(find(t, s).Smallest))
	require.True(t, failed[0])
}

// Catches a result that depends on which of two concurrent runs happens to fail first.
func TestTheFirstSuspectWinsOverAnotherFaultThatFailsSooner(t *testing.T) {
	s := newSearch(20, func(c Candidate) bool { return needs(20)(c) || needs(40)(c) })
	run := s.Run
	s.Run = func(ctx context.Context, c Candidate, d time.Duration) (Outcome, error) {
		if needs(20)(c) && !nemesis.Pause(ctx, 3*time.Second) {
			return Outcome{}, nil
		}
		return run(ctx, c, d)
	}
	require.Equal(t, []int{20}, ids(find(t, s).Smallest))
}

func TestRunsAreConcurrent(t *testing.T) {
	s := newSearch(20, needs(1, 40))
	run, running, most := s.Run, 0, 0
	var mu sync.Mutex
	count := func(change int) {
		mu.Lock()
		defer mu.Unlock()
		running += change
		most = max(most, running)
	}
	s.Run = func(ctx context.Context, c Candidate, d time.Duration) (Outcome, error) {
		count(1)
		defer count(-1)
		return run(ctx, c, d)
	}
	find(t, s)
	require.Equal(t, s.Jobs, most)
}

// Catches a candidate that is discarded after one pass, and a rate that omits the runs that passed.
func TestARareFailureIsMinimizedAndItsRateIsReported(t *testing.T) {
	runs := map[string]int{}
	s := newSearch(20, func(c Candidate) bool {
		runs[c.key()]++
		return needs(20)(c) && runs[c.key()] == 2
	})
	s.Jobs = 1
	found := find(t, s)
	require.Equal(t, []int{20}, ids(found.Smallest))
	require.Equal(t, []int{1, 3}, []int{found.Failed, found.Tries})
}

func TestFaultsAreSimplifiedOnlyAsFarAsTheyStillFail(t *testing.T) {
	for name, c := range map[string]struct {
		fails     func(fault string, powerLoss bool) bool
		fault     string
		powerLoss bool
	}{
		"any kill":          {func(string, bool) bool { return true }, "kill-leader", false},
		"any power loss":    {func(_ string, powerLoss bool) bool { return powerLoss }, "kill-leader", true},
		"all nodes":         {func(fault string, _ bool) bool { return fault[:8] == "kill-all" }, "kill-all", false},
		"only the original": {func(fault string, loss bool) bool { return fault == "kill-all-syncing" && loss }, "", true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSearch(20, func(k Candidate) bool {
				i := slices.Index(ids(k), 20)
				return i >= 0 && c.fails(k.Faults[i].Fault, k.PowerLoss)
			})
			s.Recorded.PowerLoss, s.Recorded.Faults[19].Fault, s.Jobs = true, "kill-all-syncing", 1
			found := find(t, s)
			summary := Summarize(checker.Failure{}, s.Recorded, found, nil)
			require.Equal(t, cmp.Or(c.fault, "kill-all-syncing"), summary.Faults[0].Fault)
			require.Equal(t, c.fault != "", summary.Faults[0].Replaces == "kill-all-syncing")
			require.Equal(t, !c.powerLoss, summary.PlainKill)
		})
	}
}

func TestEachCrashPointHitIsReducedByItself(t *testing.T) {
	var hits []*nemesis.CrashPoint
	for i := range 9 {
		hits = append(hits, &nemesis.CrashPoint{Scope: crashpoint.All, Hit: &crashpoint.Hit{Point: fmt.Sprint("write ", i)}})
	}
	points := func(c Candidate) (all []string) {
		for _, p := range c.Faults {
			for _, hit := range replay.Hits(p) {
				all = append(all, hit.Hit.Point)
			}
		}
		return all
	}
	whole := Candidate{Faults: []nemesis.Planned{withHits(nemesis.Planned{}, hits)}}
	require.Equal(t, []string{"write 4"}, points(fewerHits(whole, []string{"write 4"})[0]), "the suspect comes first")
	for _, needed := range [][]string{{"write 0"}, {"write 8"}, {"write 2", "write 5"}} {
		s := newSearch(20, func(c Candidate) bool { return len(nemesis.Without(needed, points(c)...)) == 0 })
		s.Recorded.Faults[19] = withHits(nemesis.Planned{ID: 20, Fault: crashfault.SearchName, At: 19 * time.Second}, hits)
		require.Equal(t, 48, s.Recorded.Size())
		found := find(t, s)
		require.Equal(t, needed, points(found.Smallest))
		require.Equal(t, len(needed), found.Smallest.Size())
		if len(needed) == 1 {
			require.Empty(t, replay.Hits(found.Smallest.Faults[0])[0].Scope, "one node suffices")
		}
	}
}

// Catches a search that loses its result when it is interrupted, or that leaves the directories of other runs.
func TestAnInterruptedSearchKeepsItsBestResult(t *testing.T) {
	root := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		ctx, interrupt := context.WithCancel(t.Context())
		s := newSearch(20, needs(1, 17, 40))
		run := s.Run
		s.Run = func(ctx context.Context, c Candidate, d time.Duration) (o Outcome, err error) {
			o, _ = run(ctx, c, d)
			o.Dir, err = os.MkdirTemp(root, "")
			return o, err
		}
		s.Tested = func(_ Candidate, _ Outcome, best Result) {
			if best.Reproduced && best.Smallest.Size() < 40 {
				interrupt()
			}
		}
		found, err := s.Find(ctx)
		require.NoError(t, err)
		require.True(t, found.Reproduced && !found.Finished)
		require.True(t, needs(1, 17, 40)(found.Smallest))
		require.Less(t, found.Smallest.Size(), 40)
		require.DirExists(t, found.Dir)
	})
	left, err := os.ReadDir(root)
	require.NoError(t, err)
	require.Len(t, left, 1)
}

// Catches a result without evidence, when the faults never fail again or the harness does.
func TestNothingIsFound(t *testing.T) {
	s := newSearch(20, func(Candidate) bool { return false })
	found := find(t, s)
	require.False(t, found.Reproduced)
	require.Positive(t, found.Runs)

	s.Run = func(context.Context, Candidate, time.Duration) (Outcome, error) {
		return Outcome{Problem: "no disk"}, nil
	}
	found, err := s.Find(t.Context())
	require.ErrorContains(t, err, "no disk")
	require.Zero(t, found.Runs)
	s.Run = func(context.Context, Candidate, time.Duration) (Outcome, error) {
		return Outcome{}, errors.New("no fork")
	}
	_, err = s.Find(t.Context())
	require.ErrorContains(t, err, "no fork")
}

func TestADifferentFailureDoesNotCount(t *testing.T) {
	recorded := checker.Failure{Signature: "crash: a"}
	run := checker.Report{Verdict: record.Violation,
		DistinctFailures: []checker.Failure{{Signature: "crash: b", Title: "B"}}}
	var s Search
	s.UseSimulation(nil, recorded, func(context.Context, []nemesis.Planned) (runner.Conclusion, error) {
		return runner.Conclusion{Report: run}, nil
	})
	o, _ := s.Run(t.Context(), Candidate{}, 0)
	require.False(t, o.Failed)
	require.Equal(t, "B", o.Other)
	run.DistinctFailures = append(run.DistinctFailures, recorded)
	o, _ = s.Run(t.Context(), Candidate{}, 0)
	require.True(t, o.Failed)
}

func TestALaterSearchDoesNotReplaceABetterResult(t *testing.T) {
	dir := t.TempDir()
	for _, c := range []struct{ faults, kept int }{{3, 3}, {1, 1}, {2, 1}} {
		s := Summary{Schema: 1, Signature: "crash: a", Faults: make([]replay.Step, c.faults),
			Run: filepath.Join(dir, "..", "b")}
		require.NoError(t, s.Save(dir))
		saved, err := LoadSummary(dir)
		require.NoError(t, err)
		require.Len(t, saved.Faults, c.kept)
		require.Equal(t, s.Run, saved.Run)
	}
}

func TestAnInterruptedSearchDoesNotReplaceAFinishedOne(t *testing.T) {
	dir := t.TempDir()
	for _, finished := range []bool{true, false} {
		s := Summary{Schema: 1, Signature: "crash: a", Faults: make([]replay.Step, 1), Run: dir, Finished: finished}
		require.NoError(t, s.Save(dir))
	}
	saved, err := LoadSummary(dir)
	require.NoError(t, err)
	require.True(t, saved.Finished)
}

// Catches a second bug that only a line of progress mentions, and whose run is removed.
func TestTheFirstRunOfAnotherFailureIsKept(t *testing.T) {
	s, parent := newSearch(7, needs(7)), t.TempDir()
	run := s.Run
	s.Run = func(ctx context.Context, c Candidate, repeatFor time.Duration) (Outcome, error) {
		o, err := run(ctx, c, repeatFor)
		if !o.Failed && err == nil {
			o.Other = "another bug"
			o.Dir, err = os.MkdirTemp(parent, "")
		}
		return o, err
	}
	found := find(t, s)
	require.Len(t, found.Deviations, 1)
	require.Greater(t, found.Deviations[0].Runs, 1)
	kept, err := filepath.Glob(filepath.Join(parent, "*"))
	require.NoError(t, err)
	require.Equal(t, []string{found.Deviations[0].Run}, kept)
}

func TestAnUndecidedRunWithoutFaultsConfirmsNothing(t *testing.T) {
	s := Search{Recorded: Candidate{Faults: []nemesis.Planned{{ID: 1, Fault: "split"}}}, Suspects: []int{1},
		Tries: 1, Jobs: 1, Tested: func(Candidate, Outcome, Result) {}}
	s.Run = func(_ context.Context, c Candidate, _ time.Duration) (Outcome, error) {
		if c.Size() == 0 {
			return Outcome{Problem: "it ended early"}, nil
		}
		return Outcome{Failed: true, Rounds: 1}, nil
	}
	found, err := s.Find(t.Context())
	require.ErrorContains(t, err, "it ended early")
	require.True(t, found.Reproduced)
	require.False(t, found.Finished)
}
