package runner

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
	"coup/nemesis"
	"coup/workload"
)

// Catches a pass for a cluster in which a kind of operation or a node never recovers, and a false alarm for one whose
// followers reject clients. The first fault ends after 10 s.
func TestAPassRequiresRecovery(t *testing.T) {
	late := func(refuses func(workload.Op) bool) func(time.Duration, workload.Op) bool {
		return func(now time.Duration, op workload.Op) bool { return now > 10*time.Second && refuses(op) }
	}
	for name, c := range map[string]struct {
		refuses            func(time.Duration, workload.Op) bool
		convergenceSummary bool // there is no fault
		want               record.Verdict
		reason             string
	}{
		"no write ever": {func(_ time.Duration, op workload.Op) bool { return op.F == history.Write }, false,
			record.Inconclusive, "No write ever succeeded"},
		"no read ever": {func(_ time.Duration, op workload.Op) bool { return op.F == history.Read }, false,
			record.Inconclusive, "No read ever succeeded"},
		"no read any more": {late(func(op workload.Op) bool { return op.F == history.Read }), false, record.Unavailable, ""},
		"no cas any more": {late(func(op workload.Op) bool { return op.F == history.CAS }), false, record.Unavailable,
			"No cas succeeded"},
		"a node that refuses all": {late(func(op workload.Op) bool { return op.Node == "n3" }), false, record.Unavailable,
			" at n3 succeeded from"},
		"a node that refuses all for no reason": {late(func(op workload.Op) bool { return op.Node == "n3" }), true,
			record.Unavailable, " at n3 succeeded from"},
		"a node that only reads now": {late(func(op workload.Op) bool { return op.Node == "n3" && op.F != history.Read }),
			false, record.Unavailable, " at n3 succeeded from"},
		"a node that never served": {func(_ time.Duration, op workload.Op) bool { return op.Node == "n3" },
			false, record.Inconclusive, "n3 never completed one"},
		"a node that writes, but never served a cas": {func(_ time.Duration, op workload.Op) bool {
			return op.Node == "n3" && op.F == history.CAS
		}, false, record.Inconclusive, "No cas at n3 succeeded"},
		"a node to be read from": {func(_ time.Duration, op workload.Op) bool { return op.Node == "n3" && op.F != history.Read },
			false, record.Pass, ""},
		"only the leader serves": {func(now time.Duration, op workload.Op) bool {
			return (op.Node == "n1") != (now < 10*time.Second) || op.Node == "n3"
		}, false, record.Pass, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := &fakeSimulation{fakeWorld: newFakeWorld()}
			w.refuses = func(op workload.Op) bool { return c.refuses(w.now, op) }
			o := testOptions()
			o.Results = t.TempDir()
			var faults []nemesis.Fault
			if !c.convergenceSummary {
				faults = append(faults, (&fakeFault{name: "stop", world: w.fakeWorld}).fault())
			}
			done, err := Run(t.Context(), t.Context(), Setup{
				Options: o, Faults: faults, Observer: Silent{},
				Simulate: func(string) (Simulation, error) { return w, nil },
			}, nil)
			require.NoError(t, err)
			require.Equal(t, c.want, done.Report.Verdict, "%v", done.Report.Reasons)
			if c.reason != "" {
				require.Contains(t, done.Report.Reasons[0].Text, c.reason)
			}
		})
	}
}
