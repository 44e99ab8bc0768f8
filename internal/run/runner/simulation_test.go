package runner

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster"
	"coup/internal/judge"
	"coup/nemesis"
)

// A fakeSimulation is a fakeWorld that checks its own invariants.
type fakeSimulation struct {
	*fakeWorld
	failure   *Failure
	unsettled error
	settled   time.Duration
}

func (s *fakeSimulation) Cluster() cluster.Cluster { return fakeCluster{s.fakeWorld} }
func (s *fakeSimulation) Failure() *Failure        { return s.failure }
func (s *fakeSimulation) Close()                   { s.ended = true }

func (s *fakeSimulation) Settle() error {
	s.settled = s.now
	return s.unsettled
}

// try runs a trial, and calls happen at 10 s.
func try(t *testing.T, o Options, happen func(*fakeSimulation, *fakeFault)) (*fakeSimulation,
	record.Evidence, checker.Report) {
	t.Helper()
	w := &fakeSimulation{fakeWorld: newFakeWorld()}
	fault := &fakeFault{name: "stop", world: w.fakeWorld}
	w.at(10*time.Second, func() { happen(w, fault) })
	trial := Trial{Options: o, Faults: []nemesis.Fault{fault.fault()}, World: w}
	evidence := trial.Play(t.Context())
	return w, evidence, trial.Judge(t.Context(), evidence)
}

// Catches a trial whose evidence lacks something that a run directory would hold, and final reads that start before the
// world has settled.
func TestATrialIsAWholeRun(t *testing.T) {
	w, evidence, report := try(t, testOptions(), func(*fakeSimulation, *fakeFault) {})
	require.Equal(t, record.Pass, report.Verdict, "%v", report.Reasons)
	require.NotEmpty(t, evidence.Ops)
	require.NotEmpty(t, evidence.Faults)
	require.NotEmpty(t, evidence.Observations)
	require.Positive(t, evidence.Timeline.Final)
	require.GreaterOrEqual(t, w.settled, evidence.Timeline.Quiet)
	require.LessOrEqual(t, w.settled, evidence.Timeline.Final)
}

// Catches a broken invariant that is missing from the verdict, or is misclassified.
func TestASimulationFailureIsInTheVerdict(t *testing.T) {
	for _, c := range []struct {
		check   string
		verdict record.Verdict
		checker string
	}{
		{"I7", record.Violation, judge.NameInvariants},
		{"L1", record.Unavailable, judge.NameLiveness},
		{"L2", record.Unavailable, judge.NameLiveness},
		{"L3", record.Violation, judge.NameLiveness},
		{"node", record.Violation, NameProcesses},
	} {
		_, evidence, report := try(t, testOptions(), func(w *fakeSimulation, _ *fakeFault) {
			w.failure, w.ended = &Failure{Check: c.check, Text: "n1 voted twice", At: w.now}, true
		})
		require.Equal(t, c.verdict, report.Verdict, c.check)
		require.Equal(t, c.checker, report.Reasons[0].Checker)
		require.Equal(t, c.check+" does not hold at 10.000 s: n1 voted twice.", report.Reasons[0].Text)
		require.Zero(t, evidence.Timeline.Final)
		for _, reason := range report.Reasons {
			require.NotContains(t, reason.Text, "Interrupted", "the world ended by itself")
		}
	}
}

func TestAWorldThatDoesNotSettle(t *testing.T) {
	_, evidence, report := try(t, testOptions(),
		func(w *fakeSimulation, _ *fakeFault) { w.unsettled = errors.New("no such node") })
	require.Equal(t, record.Harness, report.Verdict)
	require.Contains(t, report.Reasons[0].Text, "no such node")
	require.Zero(t, evidence.Timeline.Final)
}

// Catches a cluster with background faults that is required to make progress like a healthy one.
func TestBackgroundFaultsExcuseMissingProgress(t *testing.T) {
	check := func(background ...string) record.Verdict {
		w := &fakeSimulation{fakeWorld: newFakeWorld()}
		w.at(10*time.Second, func() { w.refuse = func(int) bool { return w.now < 35*time.Second } })
		trial := Trial{Options: testOptions(), World: w}
		trial.Options.Trouble = background
		return trial.Judge(t.Context(), trial.Play(t.Context())).Verdict
	}
	require.Equal(t, record.Unavailable, check())
	require.Equal(t, record.Pass, check("crashes"))
}

// Catches an interrupt that goes unnoticed in virtual time.
func TestATrialCanBeInterrupted(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	w := &fakeSimulation{fakeWorld: newFakeWorld()}
	w.at(10*time.Second, cancel)
	evidence := Trial{Options: testOptions(), World: w}.Play(ctx)
	require.Less(t, evidence.Timeline.End, 12*time.Second)
	require.Equal(t, "Interrupted after 10s.", evidence.Findings[0].Text)
}
