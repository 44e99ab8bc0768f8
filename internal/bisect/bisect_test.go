package bisect

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/nemesis"
)

// cluster returns a search over a schedule of eight faults. Among the runs that have all the needed faults, every n-th
// fails, where n is the argument every.
func cluster(tries, every int, needed ...int) *Search {
	s := &Search{Tries: tries, Target: checker.Reason{Verdict: checker.Violation, Checker: checker.NameVotes}}
	for id := range 8 {
		s.Schedule = append(s.Schedule, nemesis.Planned{ID: id})
	}
	done := 0
	s.Run = func(part []nemesis.Planned) (checker.Report, string, error) {
		there := map[int]bool{}
		for _, p := range part {
			there[p.ID] = true
		}
		for _, id := range needed {
			if !there[id] {
				// A different checker reports a violation that the search is not looking for.
				return checker.Report{Verdict: checker.Violation,
					Reasons: []checker.Reason{{Verdict: checker.Violation, Checker: checker.NameLeaders}}}, "", nil
			}
		}
		if done++; done%every != 0 {
			return checker.Report{Verdict: checker.Pass}, "", nil
		}
		return checker.Report{Verdict: checker.Violation, Reasons: []checker.Reason{s.Target}}, "", nil
	}
	s.Tested = func([]nemesis.Planned, bool, int) {}
	return s
}

// Catches a subset that is not minimal, one that fails a different checker, and one that is discarded after a single
// passing run.
func TestTheSmallestPartIsFound(t *testing.T) {
	for _, c := range []struct {
		tries, every int
		needed       []int
	}{{1, 1, []int{2, 5}}, {1, 1, nil}, {3, 2, []int{7}}, {1, 1, []int{0, 1, 2, 3, 4, 5, 6, 7}}} {
		found, err := cluster(c.tries, c.every, c.needed...).Find(t.Context())
		require.NoError(t, err)
		require.True(t, found.Again)
		require.True(t, found.Least)
		var ids []int
		for _, p := range found.Smallest {
			ids = append(ids, p.ID)
		}
		require.Equal(t, c.needed, ids)
		require.NotZero(t, found.Failed)
		require.Equal(t, c.tries, found.Of)
	}
}

// Catches a result without evidence, when the schedule never fails again, the harness fails, or there is no time.
func TestNothingIsFound(t *testing.T) {
	s := cluster(2, 100)
	found, err := s.Find(t.Context())
	require.NoError(t, err)
	require.False(t, found.Again)
	require.Equal(t, 2, found.Runs)

	s = cluster(1, 1)
	s.Run = func([]nemesis.Planned) (checker.Report, string, error) {
		return checker.Report{Verdict: checker.Harness,
			Reasons: []checker.Reason{{Verdict: checker.Harness, Text: "no disk"}}}, "", nil
	}
	_, err = s.Find(t.Context())
	require.ErrorContains(t, err, "no disk")
	s.Run = func([]nemesis.Planned) (checker.Report, string, error) {
		return checker.Report{}, "", errors.New("no engine")
	}
	_, err = s.Find(t.Context())
	require.ErrorContains(t, err, "no engine")

	over, cancel := context.WithCancel(t.Context())
	cancel()
	found, err = cluster(1, 1, 1).Find(over)
	require.NoError(t, err)
	require.False(t, found.Again)
	require.Zero(t, found.Runs)
}

// Catches a failure that counts as not reproduced because another history checker reported it first and ended the run.
func TestWhoeverComplainsFirstCounts(t *testing.T) {
	s := cluster(1, 1, 3)
	s.Target.Checker = checker.NameLinearizability
	s.Beside = []string{checker.NameLinearizability, checker.NameVotes}
	run := s.Run
	s.Run = func(part []nemesis.Planned) (checker.Report, string, error) {
		report, dir, err := run(part)
		for i, r := range report.Reasons {
			if r.Checker == checker.NameLinearizability {
				report.Reasons[i].Checker = checker.NameVotes
			}
		}
		return report, dir, err
	}
	found, err := s.Find(t.Context())
	require.NoError(t, err)
	require.True(t, found.Again)
	require.Equal(t, 3, found.Smallest[0].ID)
}

// Catches a search that keeps faults that were injected after the failure.
func TestWhatCameLaterIsNoCause(t *testing.T) {
	s := cluster(1, 1, 1)
	for i := range s.Schedule {
		s.Schedule[i].At = time.Duration(i) * time.Minute
	}
	s.Target.At = 90 * time.Second
	var sizes []int
	s.Tested = func(part []nemesis.Planned, _ bool, _ int) { sizes = append(sizes, len(part)) }
	found, err := s.Find(t.Context())
	require.NoError(t, err)
	require.Equal(t, 1, found.Smallest[0].ID)
	require.Equal(t, []int{8, 2}, sizes[:2])
	require.Equal(t, s.Target.At, s.Shown())
}
