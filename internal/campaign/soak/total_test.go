package soak

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/checker/stats"
	"coup/history"
)

// Catches a soak that ends long before its duration is over, and a window that is too short for its faults.
func TestWindowsFillTheSoak(t *testing.T) {
	const between = 5 * time.Second // time for healing and checking
	for _, whole := range []time.Duration{time.Minute, 90 * time.Second, 2 * time.Minute,
		10 * time.Minute, 8 * time.Hour} {
		spent := time.Duration(0)
		for last := false; !last; spent += between {
			var length time.Duration
			length, last = nextWindow(time.Minute, whole-spent)
			require.GreaterOrEqual(t, length, time.Minute)
			spent += length
		}
		require.GreaterOrEqual(t, spent, whole)
		require.LessOrEqual(t, spent, whole+2*between, whole)
	}
}

// Catches a soak report that describes only one window, or shows a failed checker as passed.
func TestMergedReport(t *testing.T) {
	window := func(ok int, slowest time.Duration, checked record.Verdict) checker.Report {
		return checker.Report{
			Stats: stats.Stats{
				Invoked: ok + 2, OK: ok, Gap: record.Span{To: slowest},
				Ops:      []stats.OpStats{{F: history.Read, Invoked: ok + 2, OK: ok, Fail: 2, Max: slowest}},
				Failures: []stats.Failures{{Error: "not_leader", Count: 2, Calm: 1, During: map[string]int{"split": 1}}},
			},
			Faults: []checker.FaultCount{{Fault: "split", Planned: 2, Installed: 1, Verdict: record.Pass}},
			Checkers: []checker.Result{{Name: "votes", Verdict: checked, Summary: string(checked) + "!"},
				{Name: "leaders", Verdict: record.Pass}},
		}
	}
	var sum total
	sum.add(1, window(10, time.Second, record.Pass), 0)
	sum.add(2, window(20, 3*time.Second, record.Violation), time.Minute)
	whole := sum.whole(Report{Verdict: record.Violation, Took: 10 * time.Second,
		Reasons: []record.Reason{{Verdict: record.Violation, Checker: "votes"}}})
	require.Equal(t, stats.Stats{
		Invoked: 34, OK: 30, Throughput: 3, Gap: record.Span{From: 60 * time.Second, To: 63 * time.Second},
		Ops:      []stats.OpStats{{F: history.Read, Invoked: 34, OK: 30, Fail: 4, Max: 3 * time.Second}},
		Failures: []stats.Failures{{Error: "not_leader", Count: 4, Calm: 2, During: map[string]int{"split": 2}}},
	}, whole.Stats)
	require.Equal(t, checker.FaultCount{Fault: "split", Planned: 4, Installed: 2, Verdict: record.Pass}, whole.Faults[0])
	require.Equal(t, []checker.Result{
		{Name: "votes", Verdict: record.Violation, Summary: "Window 2: violation!"},
		{Name: "leaders", Verdict: record.Pass, Summary: "found nothing wrong in 2 windows"},
	}, whole.Checkers)
}

func TestTheLastWindowsShareTheRemainingTime(t *testing.T) {
	for left, want := range map[time.Duration]time.Duration{600: 60, 119: 60, 70: 40, 60: 60, 45: 45, 5: 30} {
		require.Equal(t, want*time.Second, boundedWindow(time.Minute, left*time.Second))
	}
}
