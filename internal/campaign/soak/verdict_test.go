package soak

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/cluster"
	"coup/history"
	"coup/internal/run/runner"
	"coup/internal/testing/inprocess"
	"coup/systems"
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
		duration  time.Duration
		interrupt bool // after the first window
		want      checker.Verdict
	}{
		"to its end":   {inprocess.Cluster{}, inprocess.NewRegisters(), time.Second, false, checker.Pass},
		"interrupted":  {inprocess.Cluster{}, inprocess.NewRegisters(), time.Hour, true, checker.Inconclusive},
		"a lost write": {inprocess.Cluster{}, forgetful{inprocess.NewRegisters()}, time.Hour, false, checker.Violation},
		"a crash":      {crashing{}, inprocess.NewRegisters(), time.Hour, false, checker.Violation},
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
	for _, want := range []checker.Verdict{checker.Pass, checker.Violation} {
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
					} else if want == checker.Violation {
						store.Registers = inprocess.NewRegisters()
					}
				},
			}.Run(ctx, t.Context())
			require.NoError(t, err)
			require.Zero(t, report.Windows[0].Again)
			require.Positive(t, report.Windows[1].Again)
			require.Equal(t, want, report.Windows[1].Verdict, "%v", report.Reasons)
			if want == checker.Violation {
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
