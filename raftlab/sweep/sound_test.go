package sweep

import (
	"os"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/internal/run/runner"
	"coup/nemesis/catalogue"
	"coup/raftlab/sim"
	"coup/raftlab/tracecheck"
)

// Catches false positives in the trace checker: correct nodes must pass under every fault in the simulator. COUP_SEEDS
// sets the number of seeds.
func TestSoundNodesBehave(t *testing.T) {
	seeds := 30
	if text := os.Getenv("COUP_SEEDS"); text != "" {
		var err error
		seeds, err = strconv.Atoi(text)
		require.NoError(t, err)
	}
	o := Options{MinNodes: 3, MaxNodes: 7, Faults: catalogue.All(), Troubles: sim.Troubles(), Ops: DefaultOps}
	for seed := range uint64(seeds) {
		run := o.Draw(seed)
		c := tracecheck.New()
		world, err := newSimulatedWorld(run.Options, true, c.Take)
		require.NoError(t, err)
		runner.Trial{Options: run.Options, Faults: run.Faults, World: world}.Play(t.Context())
		world.Close()
		summary, broken, _ := c.Finding()
		if testing.Verbose() {
			t.Log(seed, summary, broken)
		}
		require.Empty(t, broken, "seed %d, %s: %s", seed, run.Command(), summary)
	}
}
