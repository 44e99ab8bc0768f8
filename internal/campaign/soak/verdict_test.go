package soak

import (
	"context"
	"crypto/rand"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster"
	"coup/history"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
	"coup/systems"
	"coup/systems/inprocess"
	"coup/workload"
)

// forgetful is a system in which every register is absent, whatever was written.
type forgetful struct{ *inprocess.Registers }

func (f forgetful) Connect(systems.Settings, func() []cluster.Node) (systems.Connection, error) {
	return f, nil
}

func (f forgetful) Client() workload.Client { return f }

func (f forgetful) Do(ctx context.Context, op workload.Op) history.Event {
	done := f.Registers.Do(ctx, op)
	if op.F == history.Read {
		done.Value = nil
	}
	return done
}

// crashing is a cluster whose only node has exited on its own.
type crashing struct{ inprocess.Cluster }

func (crashing) Unexpected() []cluster.Death {
	return []cluster.Death{{Node: "n1", Exit: "exit status 2", Log: []string{"panic: index out of range"}}}
}

// shortWindows returns the options for windows of one second on an in-process node.
func shortWindows(t *testing.T) runner.Options {
	o := runner.Defaults()
	o.Nodes, o.Results = 1, t.TempDir()
	o.Rate, o.WarmUp, o.Overtime = 2000, 0, time.Second // enough for the slowest machine
	return o
}

// Catches a soak that passes although it was interrupted or one of its windows failed, and one that continues after
// that.
func TestTheVerdictOfASoak(t *testing.T) {
	for name, c := range map[string]struct {
		cluster   cluster.Cluster
		system    systems.System
		duration  time.Duration // at least one whole window runs; a stall in it must not call for another
		interrupt bool          // after the first window
		want      record.Verdict
	}{
		"to its end":   {inprocess.Cluster{}, inprocess.NewRegisters(), time.Millisecond, false, record.Pass},
		"interrupted":  {inprocess.Cluster{}, inprocess.NewRegisters(), time.Hour, true, record.Inconclusive},
		"a lost write": {inprocess.Cluster{}, forgetful{inprocess.NewRegisters()}, time.Hour, false, record.Violation},
		"a crash":      {crashing{}, inprocess.NewRegisters(), time.Hour, false, record.Violation},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, interrupt := context.WithCancel(t.Context())
			defer interrupt()
			o := shortWindows(t)
			o.Duration = c.duration
			report, err := Soak{
				Setup: runner.Setup{
					Options: o, System: c.system, Observer: runner.Silent{},
					Start: func(context.Context, cluster.Options) (cluster.Cluster, error) { return c.cluster, nil },
				},
				Window: time.Second,
				WindowEnded: func(w Window) {
					if c.interrupt || w.Number > 1 { // no case should reach a second window
						interrupt()
					}
				},
			}.Run(ctx, t.Context())
			require.NoError(t, err)
			require.Equal(t, c.want, report.Verdict, "%v", report.Reasons)
			require.Len(t, report.Windows, 1)
		})
	}
}

// Catches a soak that never rereads what earlier windows wrote, and one that does but fails to report lost data.
func TestWindowsReadEarlierOnesAgain(t *testing.T) {
	for _, want := range []record.Verdict{record.Pass, record.Violation} {
		t.Run(string(want), func(t *testing.T) {
			t.Parallel()
			ctx, interrupt := context.WithCancel(t.Context())
			defer interrupt()
			o, store := shortWindows(t), &replaceable{inprocess.NewRegisters()}
			o.Duration = time.Hour
			report, err := Soak{
				Setup: runner.Setup{Options: o, System: store, Observer: runner.Silent{},
					Start: func(context.Context, cluster.Options) (cluster.Cluster, error) { return inprocess.Cluster{}, nil }},
				Window: time.Second,
				WindowEnded: func(w Window) {
					if w.Number == 2 {
						interrupt()
					} else if want == record.Violation {
						store.Registers = inprocess.NewRegisters()
					}
				},
			}.Run(ctx, t.Context())
			require.NoError(t, err)
			require.Zero(t, report.Windows[0].Again)
			require.Positive(t, report.Windows[1].Again)
			require.Equal(t, want, report.Windows[1].Verdict, "%v", report.Reasons)
			if want == record.Violation {
				require.Equal(t, checker.NameDurability, report.Reasons[0].Checker)
				require.Contains(t, report.Reasons[0].Text, "w1-")
			}
		})
	}
}

// replaceable is a system whose registers can be replaced between two windows.
type replaceable struct{ *inprocess.Registers }

func (r *replaceable) Connect(systems.Settings, func() []cluster.Node) (systems.Connection, error) {
	return r, nil
}

// rebuilt is a system whose code is different whenever coup looks at it.
type rebuilt struct{ forgetful }

func (rebuilt) Code() (string, []string) { return rand.Text(), nil }

// Catches a failure that is blamed on a build that never ran, and a lost write that passes for a listed stale value
// because its window had no final reads.
func TestAFailedWindowCanBeIdentified(t *testing.T) {
	o := shortWindows(t)
	o.Duration, o.StopAtViolation = time.Second, true
	origin := Origin{Known: []checker.KnownFailure{{Signature: "stale value", Link: "1"}}, Start: "a"}
	report, err := Soak{Window: time.Second, WindowEnded: func(Window) {}, Origin: origin,
		Setup: runner.Setup{Options: o, System: rebuilt{forgetful{inprocess.NewRegisters()}}, Observer: runner.Silent{},
			Known: origin.Known,
			Start: func(context.Context, cluster.Options) (cluster.Cluster, error) { return inprocess.Cluster{}, nil }},
	}.Run(t.Context(), t.Context())
	require.NoError(t, err)
	begun, recorded, err := Recorded(report.Dir)
	require.NoError(t, err)
	require.Equal(t, origin, recorded.Origin)
	window, err := rundir.LoadInfo(report.Windows[0].Dir)
	require.NoError(t, err)
	require.Equal(t, begun.Build, window.Build)
	require.NotContains(t, string(window.Options), "stop_at_violation")
}
