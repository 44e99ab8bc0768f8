package sim

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Catches a response that is sent before the node's write is durable. The only voter would lose that write in a crash,
// and the client's next command would see a state that contradicts the response.
func TestAnswersLeaveOnceTheyAreDurable(t *testing.T) {
	for seed := range uint64(10) {
		w, err := New(Options{Seed: seed, Nodes: 1, Trouble: []string{"operator"}})
		require.NoError(t, err)
		random := rand.New(rand.NewPCG(seed, 0))
		for w.now < 30*time.Second && w.failure == nil && w.step(time.Minute) {
			if n := w.nodes[0]; n.alive() && n.waits && random.IntN(10) == 0 {
				w.crash(n)
			}
		}
		require.NoError(t, w.Err(), "seed %d", seed)
		require.Positive(t, w.Reached().CrashesInWrite)
	}
}
