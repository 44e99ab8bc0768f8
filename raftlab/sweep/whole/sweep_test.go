package whole

import (
	"os"
	"runtime/debug"
	"strconv"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/checker/register"
	"coup/history"
)

// A run allocates much and retains little, so trading memory for fewer garbage collections pays off.
func TestMain(m *testing.M) {
	debug.SetGCPercent(400)
	m.Run()
}

// number returns a sweep setting from the environment: COUP_WHOLE_SEEDS is the number of runs, and COUP_WHOLE_FIRST is
// the first seed.
func number(t *testing.T, name string, otherwise uint64) uint64 {
	text := os.Getenv(name)
	if text == "" {
		return otherwise
	}
	n, err := strconv.ParseUint(text, 10, 32)
	require.NoError(t, err)
	return n
}

// Catches bugs in the code around the replica: a loop that sleeps too long, bytes that are never released, or a
// response that guarantees too much.
func TestWholeNodes(t *testing.T) {
	t.Parallel()
	answered, loaded := 0, 0
	seeds, first := number(t, "COUP_WHOLE_SEEDS", 12), number(t, "COUP_WHOLE_FIRST", 0)
	for seed := first; seed < first+seeds; seed++ {
		var w *world
		synctest.Test(t, func(*testing.T) { w = play(seed) })
		answered += requireSound(t, seed, w)
		reasons, done, err := w.load.judge(t.Context())
		require.NoError(t, err, "seed %d", seed)
		require.Empty(t, reasons, "seed %d, workload %s", seed, w.load.kind.Name())
		loaded += done
	}
	require.Greater(t, answered, int(seeds)*100)
	require.Greater(t, loaded, int(seeds)*20)
}

// requireSound checks the nodes' actions and the clients' history, and returns the number of responses.
func requireSound(t *testing.T, seed uint64, w *world) (answered int) {
	require.Empty(t, w.failure, "seed %d", seed)
	_, broken, _ := w.actions.Finding()
	require.Empty(t, broken, "seed %d", seed)
	for _, n := range w.nodes {
		require.True(t, w.actions.Judged(n.id), "seed %d: nothing that %s did was judged", seed, n.id)
		require.Zero(t, w.actions.Unjudged(n.id), "seed %d: actions of %s", seed, n.id)
	}
	ops, err := history.Ops(w.events)
	require.NoError(t, err, "seed %d", seed)
	judged := checker.Linearizability(t.Context(), record.Evidence{Ops: ops}, checker.Options{Workers: 1})
	for _, key := range judged.Suspect {
		require.NotEqual(t, register.NotLinearizable, key.Outcome, "seed %d: %+v", seed, key)
	}
	for _, op := range ops {
		if op.Outcome == history.OK {
			answered++
		}
	}
	return answered
}
