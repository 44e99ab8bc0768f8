package soak

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/growth"
	"coup/checker/record"
	"coup/checker/stats"
	"coup/cluster"
	"coup/cluster/footprint"
	"coup/history"
	"coup/internal/campaign/replay"
	"coup/internal/judge/age"
	"coup/systems/inprocess"
)

// swelling is a cluster whose data has grown by 100 MiB whenever it is measured.
type swelling struct {
	inprocess.Cluster
	size atomic.Int64
}

func (c *swelling) Footprint(context.Context, string, bool) (footprint.Node, error) {
	return footprint.Node{Data: c.size.Add(100 << 20)}, nil
}

// limited is a system that declares how much its data may grow.
type limited struct {
	senile
	bytes float64
}

func (l limited) GrowthLimits() map[string]float64 { return map[string]float64{"data": l.bytes} }

// soakSwelling soaks a swelling cluster until a trend is named. With warm, each window counts as one of the last.
func soakSwelling(t *testing.T, limit float64, warm bool) Report {
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	s := inProcessSoak(t, false)
	if warm {
		s.Replay = &Replay{Age: age.Age{Time: time.Hour}}
		s.Options.Duration = s.Window
	}
	s.System = limited{s.System.(senile), limit}
	s.Start = func(context.Context, cluster.Options) (cluster.Cluster, error) { return &swelling{}, nil }
	s.WindowEnded = func(w Window) {
		latest := filepath.Join(s.Options.Results, "runs", "latest", "soak.json")
		if text, _ := os.ReadFile(latest); strings.Contains(string(text), `"trends"`) || w.Number == 20 {
			interrupt()
		}
	}
	report, err := s.Run(ctx, t.Context())
	require.NoError(t, err)
	return report
}

// Catches a cache that fails a long soak while it fills.
func TestATrendIsOnlyNamedDuringTheWarmUp(t *testing.T) {
	t.Parallel()
	report := soakSwelling(t, 1<<20, false)
	require.Empty(t, report.DistinctFailures)
	_, err := Check(t.Context(), report.Dir) // it rewrites the reports from what is stored
	require.NoError(t, err)
	for _, name := range []string{"summary.md", "junit.xml", "report.html"} {
		text, err := os.ReadFile(filepath.Join(report.Dir, name))
		require.NoError(t, err)
		require.Equal(t, 1, strings.Count(string(text), "data size grew by"), name)
		require.Contains(t, string(text), "node memory, open file count, thread count. That needs", name)
	}
}

func TestATrendAboveItsLimitFailsTheSoak(t *testing.T) {
	t.Parallel()
	report := soakSwelling(t, 1<<20, true)
	require.Equal(t, record.Violation, report.Verdict)
	require.Equal(t, "growth: data size keeps growing", report.DistinctFailures[0].Signature)
	checked, err := Check(t.Context(), report.Dir)
	require.NoError(t, err)
	require.Equal(t, record.Violation, checked.Verdict)
	failures, err := replay.Failures(t.Context(), report.Windows[len(report.Windows)-1].Dir)
	require.NoError(t, err)
	require.Equal(t, report.DistinctFailures[0].Signature, failures[0].Signature)
}

func TestWhenTheLimitsOfGrowthApply(t *testing.T) {
	k := &soaking{begun: time.Now().Add(-5 * time.Minute)}
	k.Window, k.Options.Duration = time.Minute, time.Hour
	require.False(t, k.hasWarmedUp(false))
	require.True(t, k.hasWarmedUp(true))
	k.report.Age.Time = warmUpTime
	require.True(t, k.hasWarmedUp(false))
	k.report.Age.Time, k.Options.Duration = 0, 5*time.Minute
	require.True(t, k.hasWarmedUp(false), "a window in overtime has used up the duration")
}

func TestAResumedSoakForgetsTheTrendsOfAWarmUp(t *testing.T) {
	for tested, trends := range map[time.Duration]int{2 * time.Minute: 0, 9 * time.Minute: 1} {
		k := &soaking{report: newReport("")}
		k.Options.Duration, k.report.Tested = 10*time.Minute, tested
		k.course.Growth.Trends = []growth.Trend{{Metric: growth.Memory}}
		require.Len(t, k.earlierGrowth().Trends, trends)
	}
}

func TestStartTime(t *testing.T) {
	e := record.Evidence{Observations: []record.Observation{{Node: "n1", Asked: 1, Time: 2},
		{Node: "n1", Asked: 12, Time: 13, Error: "refused"}, {Node: "n2", Asked: 14, Time: 15},
		{Node: "n1", Asked: 20, Time: 21}, {Node: "n1", Asked: 30, Time: 31}}}
	for began, want := range map[time.Duration]time.Duration{10: 11, -5: 0, 40: 0} {
		took, ok := startTime(e, "n1", began)
		require.Equal(t, want > 0, ok)
		require.True(t, !ok || took == want, took)
	}
	e.Faults = []record.Fault{{Attempt: record.Installed, From: 15, Killed: []string{"n1"}}}
	_, ok := startTime(e, "n1", 10)
	require.False(t, ok, "the response came from the next process")
}

func TestOnlyTheLastValueOfARegisterIsLiveData(t *testing.T) {
	write := history.Op{F: history.Write, Key: "k", In: history.Int(1), Outcome: history.OK}
	add := history.Op{F: history.Add, Key: "s", In: history.Int(1), Outcome: history.Info}
	read := history.Op{F: history.Read, Key: "other", Outcome: history.OK}
	require.EqualValues(t, entryOverhead+1000, liveData([]history.Op{write, write, write, read}, 1000, 0, false))
	require.EqualValues(t, 2*(entryOverhead+1000), liveData([]history.Op{write, write, read}, 1000, 0, true))
	require.EqualValues(t, 2*entryOverhead, liveData([]history.Op{add, add}, 0, 0, false))
}

// Catches an interruption that leaves the nodes' data behind, and a failure that does not.
func TestOnlyAProblemKeepsTheData(t *testing.T) {
	k := &soaking{report: newReport(t.TempDir())}
	k.checkWhole(true)
	require.False(t, k.needsData())
	k.addReason(record.Inconclusive, checker.NameProcesses, "n1 exited.")
	require.True(t, k.needsData())

	data := filepath.Join(k.report.Dir, "nodes", "n1", "data")
	require.NoError(t, os.MkdirAll(data, 0o755))
	require.NoError(t, k.removeData())
	require.NoDirExists(t, data)
	require.DirExists(t, filepath.Dir(data))
}

func TestEndsLeader(t *testing.T) {
	for fault, want := range map[string]bool{stats.LeaderExit: true, "kill-leader": true, "kill-all": false,
		"isolate-leader": false, "unknown": false} {
		require.Equal(t, want, endsLeader(fault), fault)
	}
}
