package requests

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheChanceOfOnlyFailuresIsTheirProbability(t *testing.T) {
	const tolerated = 0.15
	for _, n := range []int{5, 20} {
		e := excess{}.plus(count{failed: n, all: n}, tolerated)
		require.InEpsilon(t, math.Pow(tolerated, float64(n)), e.chance(), 1e-9)
	}
}
