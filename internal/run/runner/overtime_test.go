package runner

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/nemesis"
)

// Catches a run that is inconclusive because a fault found no leader in its slot, and one that waits forever for a
// fault that can never be installed.
func TestAMissedFaultIsRepeatedInOvertime(t *testing.T) {
	for _, c := range []struct {
		name     string
		from     time.Duration // when the fault can first be installed
		overtime time.Duration
		verdict  record.Verdict
	}{
		{"in its time", 0, 10 * time.Minute, record.Pass},
		{"later", time.Minute, 10 * time.Minute, record.Pass},
		{"later, with no time for it", time.Minute, 0, record.Inconclusive},
		{"never", time.Hour, 2 * time.Minute, record.Inconclusive},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := &fakeSimulation{fakeWorld: newFakeWorld()}
			fault := &fakeFault{name: "stop", world: w.fakeWorld, install: func(int) nemesis.Outcome {
				if w.now < c.from {
					return nemesis.Outcome{Result: nemesis.ResultSkipped, Reason: "no leader"}
				}
				return nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: []string{"n1"}}
			}}
			o := testOptions()
			o.Overtime = c.overtime
			trial := Trial{Options: o, Faults: []nemesis.Fault{fault.fault()}, World: w}
			evidence := trial.Play(t.Context())
			report := trial.Judge(t.Context(), evidence)
			require.Equal(t, c.verdict, report.Verdict, "%v", report.Reasons)
			lasted := evidence.Timeline.Quiet - evidence.Timeline.Load
			require.Less(t, lasted, o.Duration+virtualOvertime*c.overtime+time.Minute+2*time.Second)
			if c.from == 0 {
				require.Less(t, lasted, o.Duration+2*time.Second, "nothing was missing")
			}
		})
	}
}

// Catches a fault that can never be installed and uses up the overtime of those that can.
func TestOvertimeIsForAllMissingFaults(t *testing.T) {
	w := &fakeSimulation{fakeWorld: newFakeWorld()}
	never := &fakeFault{name: "never", world: w.fakeWorld, install: func(int) nemesis.Outcome {
		return nemesis.Outcome{Result: nemesis.ResultSkipped, Reason: "no leader"}
	}}
	came := 0
	later := &fakeFault{name: "later", world: w.fakeWorld, install: func(int) nemesis.Outcome {
		if w.now < time.Minute {
			return nemesis.Outcome{Result: nemesis.ResultSkipped, Reason: "no leader"}
		}
		came++
		return nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: []string{"n1"}}
	}}
	o := testOptions()
	o.Overtime = 2 * time.Minute
	trial := Trial{Options: o, Faults: []nemesis.Fault{never.fault(), later.fault()}, World: w}
	trial.Play(t.Context())
	require.NotZero(t, came)
}
