package runner

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster"
	"coup/history"
	"coup/systems"
	"coup/systems/inprocess"
	"coup/workload"
)

// misbehaving is a set of registers whose requests pass through a function.
type misbehaving struct {
	*inprocess.Registers
	do func(ctx context.Context, op workload.Op, correct func() history.Event) history.Event
}

func (s *misbehaving) Client() workload.Client { return s }

func (s *misbehaving) Connect(systems.Settings, func() []cluster.Node) (systems.Connection, error) {
	return s, nil
}

func (s *misbehaving) Do(ctx context.Context, op workload.Op) history.Event {
	time.Sleep(time.Millisecond)
	return s.do(ctx, op, func() history.Event { return s.Registers.Do(ctx, op) })
}

func timeOut(ctx context.Context, op workload.Op) history.Event {
	<-ctx.Done()
	done := op.Invocation(0)
	done.Type, done.Error = history.Info, "timeout"
	if !op.F.Changes() {
		done.Type = history.Fail
	}
	return done
}

// runMisbehaving runs a setup on one node, and returns its report and how long it took.
func runMisbehaving(t *testing.T, s Setup, system *misbehaving) (checker.Report, time.Duration) {
	begun := time.Now()
	system.Registers = inprocess.NewRegisters()
	s.System = system
	s.Options.Nodes, s.Options.Results, s.Options.Rate = 1, t.TempDir(), 20
	s.Start = func(context.Context, cluster.Options) (cluster.Cluster, error) { return inprocess.Cluster{}, nil }
	done, err := Run(t.Context(), t.Context(), s, nil)
	require.NoError(t, err)
	return done.Report, time.Since(begun)
}

// Catches a verdict that waits for the rest of the run, and a run that ends before an outage has reached its limit.
func TestAHangGetsItsVerdictWithin45Seconds(t *testing.T) {
	const onset, long = 10 * time.Second, 90 * time.Second
	for name, c := range map[string]struct {
		duration, lasts time.Duration
		readsWork       bool
		known           []checker.KnownFailure
		want            record.Verdict
		stops           bool
	}{
		"all requests":            {duration: long, lasts: time.Hour, want: record.Unavailable, stops: true},
		"changes":                 {duration: long, lasts: time.Hour, readsWork: true, want: record.Unavailable, stops: true},
		"just before the limit":   {duration: onset + 19*time.Second, lasts: time.Hour, want: record.Unavailable, stops: true},
		"within the outage limit": {duration: long, lasts: 18 * time.Second, want: record.Pass},
		"a known failure": {duration: long, lasts: 30 * time.Second, want: record.Unavailable,
			known: []checker.KnownFailure{{Signature: "outage", Link: "https://example.com/1"}}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := Defaults()
				o.Duration = c.duration
				from := time.Now().Add(onset)
				report, took := runMisbehaving(t, Setup{Options: o, Known: c.known}, &misbehaving{
					do: func(ctx context.Context, op workload.Op, correct func() history.Event) history.Event {
						if since := time.Since(from); since > 0 && since < c.lasts && (op.F.Changes() || !c.readsWork) {
							return timeOut(ctx, op)
						}
						return correct()
					}})
				require.Equal(t, c.want, report.Verdict, report.Reasons)
				require.Greater(t, took, onset+checker.MaxGap)
				require.Equal(t, c.stops, took < onset+45*time.Second, took)
			})
		})
	}
}

// Catches a run that stops before any read has shown whether a missed write comes back.
func TestAViolatedKeyIsReadAgain(t *testing.T) {
	for signature, forGood := range map[string]bool{"stale value": false, "lost write": true} {
		synctest.Test(t, func(t *testing.T) {
			o := Defaults()
			o.Duration, o.StopAtViolation, o.Concurrency = 30*time.Second, true, 1
			from := time.Now().Add(5 * time.Second)
			var mu sync.Mutex
			missed := ""
			report, _ := runMisbehaving(t, Setup{Options: o}, &misbehaving{
				do: func(_ context.Context, op workload.Op, correct func() history.Event) history.Event {
					mu.Lock()
					defer mu.Unlock()
					done := correct()
					first := missed == "" && time.Now().After(from) && done.Value != nil
					if op.F == history.Read && (first || forGood && op.Key == missed) {
						missed, done.Value = op.Key, nil
					}
					return done
				}})
			require.Len(t, report.DistinctFailures, 1)
			require.Equal(t, signature, report.DistinctFailures[0].Signature)
			require.Equal(t, !forGood, report.DistinctFailures[0].Transient)
		})
	}
}
