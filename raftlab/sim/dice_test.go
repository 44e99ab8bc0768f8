package sim

import (
	"fmt"
	"hash/fnv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Catches a seed that produces different values on another CPU architecture, if the test runs there: arm64 fuses
// multiplication and addition, and math.Pow differs between architectures.
func TestAllProcessorsDrawTheSame(t *testing.T) {
	drawn := fnv.New64a()
	trouble := ambientFault{dice: newDice(1, "test"), slack: 0.05}
	limited := badness{}
	for i := range time.Duration(100_000) {
		long, tick := trouble.dice.long(10*time.Millisecond, 3*time.Second), trouble.tickRate(10*time.Millisecond)
		fmt.Fprintln(drawn, long, tick, limited.pass(20, i*10*time.Millisecond))
	}
	require.Equal(t, uint64(0x40a5a173feb7a846), drawn.Sum64())
}
