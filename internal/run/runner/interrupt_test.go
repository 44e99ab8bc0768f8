package runner

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/nemesis"
)

// Catches a cluster that is blamed for final reads that an interrupt kept the clients from sending.
func TestAnInterruptAfterTheWorkloadIsInconclusive(t *testing.T) {
	// run interrupts the run at the given time, unless that is 0. The cluster refuses requests from downFrom on.
	run := func(at, downFrom time.Duration) (checker.Report, record.Timeline) {
		ctx, interrupt := context.WithCancel(t.Context())
		defer interrupt()
		w := &fakeSimulation{fakeWorld: newFakeWorld()}
		w.refuse = func(int) bool { return w.now >= downFrom }
		if at > 0 {
			w.at(at, interrupt)
		}
		trial := Trial{Options: testOptions(), World: w,
			Faults: []nemesis.Fault{(&fakeFault{name: "stop", world: w.fakeWorld}).fault()}}
		evidence := trial.Play(ctx)
		return trial.Judge(t.Context(), evidence), evidence.Timeline
	}
	report, whole := run(0, record.Never)
	require.Equal(t, record.Pass, report.Verdict, "%v", report.Reasons)
	for _, c := range []struct{ at, downFrom time.Duration }{
		{whole.Again + time.Microsecond, record.Never},
		{whole.Final + time.Microsecond, record.Never},
		{whole.Again + time.Second, whole.Quiet}, // the cluster had only a second to recover
	} {
		report, timeline := run(c.at, c.downFrom)
		require.Equal(t, whole.Quiet, timeline.Quiet)
		require.Equal(t, record.Inconclusive, report.Verdict, "%v", report.Reasons)
	}
}
