package sweep

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/model"
	"coup/history"
	"coup/internal/run/runner"
	"coup/systems/raftnode"
)

// Catches a workload that the simulator does not run, or runs nondeterministically.
func TestEachWorkloadRunsInTheSimulator(t *testing.T) {
	for _, w := range raftnode.Workloads() {
		t.Run(w.Name(), func(t *testing.T) {
			o := everything(1, 5)
			o.Workload, o.Workers = w.Name(), 1
			r := Sweep(t.Context(), o, nil)
			require.Empty(t, r.Failures)
			oneIn := 10
			if w.Name() == "lock" {
				oneIn = 20 // most operations request a lock that another client holds
			}
			require.Greater(t, oneIn*r.OK, r.Ops)
			again := Sweep(t.Context(), o, nil)
			require.Equal(t, r.Hash, again.Hash)

			run := o.Draw(1)
			run.Options.Trouble = nil
			world, err := newSimulatedWorld(run.Options, false, nil)
			require.NoError(t, err)
			defer world.Close()
			evidence := runner.Trial{Options: run.Options, World: world}.Play(t.Context())
			done := map[history.F]int{}
			for _, op := range evidence.Ops {
				if op.Outcome == history.OK {
					done[op.F]++
				}
			}
			for _, f := range model.Does(w.Model()) {
				require.Positive(t, done[f], f)
			}
		})
	}
}
