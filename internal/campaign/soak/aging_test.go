package soak

import (
	"context"
	"encoding/xml"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/checker/stats"
	"coup/cluster"
	"coup/history"
	"coup/internal/campaign/replay"
	"coup/internal/judge/age"
	"coup/internal/run/runner"
	"coup/systems"
	"coup/systems/inprocess"
	"coup/workload"
)

// senile is a system whose registers are all absent from the third window on.
type senile struct {
	*inprocess.Registers
	old *atomic.Bool
}

func (s senile) Connect(systems.Settings, func() []cluster.Node) (systems.Connection, error) {
	return s, nil
}
func (s senile) Client() workload.Client { return s }

func (s senile) Do(ctx context.Context, op workload.Op) history.Event {
	done := s.Registers.Do(ctx, op)
	if op.F == history.Read && s.old.Load() {
		done.Value = nil
	}
	return done
}

// inProcessSoak returns a soak of an in-process system, which has the bug of senile if buggy is set.
func inProcessSoak(t *testing.T, buggy bool) Soak {
	o, system := shortWindows(t), senile{inprocess.NewRegisters(), new(atomic.Bool)}
	o.Duration, o.Rate, o.StopAtViolation = time.Hour, 500, true
	return Soak{Window: time.Second, WindowEnded: func(w Window) { system.old.Store(buggy && w.Number >= 2) },
		Options: o, System: system, Observer: runner.Silent{},
		Start: func(context.Context, cluster.Options) (cluster.Cluster, error) { return inprocess.Cluster{}, nil }}
}

// Catches a replay that passes a bug which needs an old cluster, and reports that hide or repeat its message.
func TestAFailureOfAnOldCluster(t *testing.T) {
	t.Parallel()
	failed, err := inProcessSoak(t, true).Run(t.Context(), t.Context())
	require.NoError(t, err)
	require.Equal(t, record.Violation, failed.Verdict)
	window := failed.Windows[2]
	recording, err := replay.Load(window.Dir)
	require.NoError(t, err)
	require.NoError(t, recording.Focus(window.Report.DistinctFailures[0]))
	require.Equal(t, failed.Windows[1].Age, recording.Info.Window.Age)
	require.GreaterOrEqual(t, recording.Age.Writes, failed.Windows[1].Age.Writes)
	require.Greater(t, failed.Windows[1].Age.Writes, failed.Windows[0].Age.Writes)

	again := func(t *testing.T, buggy bool, target age.Age) Report {
		s, r := inProcessSoak(t, buggy), *recording
		r.Age = target
		s.Replay = &Replay{Age: target, Last: s.Setup, Doubt: func(dir string) string {
			_, doubt := r.Doubts(dir)
			return doubt
		}}
		s.Replay.Last.Options.Duration = 2 * time.Second
		report, err := s.Run(t.Context(), t.Context())
		require.NoError(t, err)
		checked, err := Check(t.Context(), report.Dir)
		require.NoError(t, err)
		require.Equal(t, report.Verdict, checked.Verdict, "%v", checked.Reasons)
		require.ErrorContains(t, Resumable(report.Dir), "it is a replay")
		return report
	}
	t.Run("recurs, and ends the replay", func(t *testing.T) {
		t.Parallel()
		report := again(t, true, age.Age{Time: time.Hour})
		require.Equal(t, record.Violation, report.Verdict)
		require.Len(t, report.Windows, 3)
	})
	t.Run("is gone from a fixed program", func(t *testing.T) {
		t.Parallel()
		report := again(t, false, recording.Age)
		require.Equal(t, record.Pass, report.Verdict, "%v", report.Reasons)
		require.Empty(t, report.Age.Lacks(recording.Age))
	})
	t.Run("stays open if the age is out of reach", func(t *testing.T) {
		t.Parallel()
		report := again(t, false, age.Age{Term: 41})
		require.Equal(t, record.Inconclusive, report.Verdict)
		require.Contains(t, report.Reasons[0].Text, "too young, with 0 of 41 terms")
	})
	t.Run("stays open if its soak did not record the age", func(t *testing.T) {
		old := *recording
		old.Info.Window = nil
		_, doubt := old.Doubts(window.Dir)
		require.Contains(t, doubt, "repeat that soak")
	})
	t.Run("has its own message, once", func(t *testing.T) {
		proof := failed.Whole.DistinctFailures[0].Reasons[0]
		require.True(t, strings.HasPrefix(failed.Reasons[proof].Text, "Window 3: "))
		text, err := os.ReadFile(filepath.Join(failed.Dir, "junit.xml"))
		require.NoError(t, err)
		var suite struct {
			Failures []struct {
				Message string `xml:"message,attr"`
			} `xml:"testcase>failure"`
		}
		require.NoError(t, xml.Unmarshal(text, &suite))
		require.NotEmpty(t, suite.Failures)
		for _, f := range suite.Failures {
			require.True(t, strings.HasPrefix(f.Message, "Window 3: "), f.Message)
		}
	})
}

// progressLog records the progress of a run.
type progressLog struct {
	runner.Silent
	all []runner.Progress
}

func (l *progressLog) Progress(p runner.Progress) { l.all = append(l.all, p) }

// Catches a status line whose count restarts, or whose remaining time is that of the window.
func TestProgressCoversTheWholeSoak(t *testing.T) {
	k := &soaking{report: newReport(t.TempDir())}
	k.Options.Duration, k.report.Tested = time.Hour, 10*time.Minute
	k.total.add(1, checker.Report{Stats: stats.Stats{Ops: []stats.OpStats{{F: history.Read, OK: 100, Fail: 3}}}}, 0)
	var log progressLog
	(&heartbeat{Observer: &log, soak: k}).Progress(runner.Progress{Now: time.Minute, Left: time.Second, OK: 5})
	require.Equal(t, []runner.Progress{{Now: time.Minute, Left: 49 * time.Minute, OK: 105, Fail: 3}}, log.all)
}
