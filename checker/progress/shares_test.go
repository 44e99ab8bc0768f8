package progress

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/doubt"
	"coup/checker/record"
	"coup/history"
)

// Catches a pass of a record in which half of all requests fail, and a doubt about a share that the probe has tested.
func TestAShareOfFailuresThatWasNotProbedIsNoPass(t *testing.T) {
	for name, c := range map[string]struct {
		from, to, oneIn int
		node, text      string
		probed          bool
		faults          []record.Fault
		doubted         bool
	}{
		"half, until the end":    {from: 45_000, to: 60_000, oneIn: 2, doubted: true},
		"half, for a while":      {from: 10_000, to: 40_000, oneIn: 2, doubted: true},
		"half at one node":       {from: 10_000, to: 40_000, oneIn: 2, node: "n1", doubted: true},
		"within the limit":       {from: 10_000, to: 25_000, oneIn: 2},
		"a tenth":                {from: 10_000, to: 60_000, oneIn: 10},
		"a third from the start": {to: 60_000, oneIn: 3},
		"a rate limit":           {from: 10_000, to: 60_000, oneIn: 2, text: "server is busy"},
		"under a fault":          {from: 10_000, to: 40_000, oneIn: 2, faults: activeFault(9000, 30_000, false)},
		"between two checks":     {from: 10_000, to: 40_000, oneIn: 2, probed: true, doubted: true},
		"until the final check":  {from: 10_000, to: 60_000, oneIn: 2, probed: true},
		"until another check": {from: 10_000, to: 40_000, oneIn: 2, probed: true,
			faults: activeFault(45_000, 46_000, false)},
	} {
		random := rand.New(rand.NewPCG(1, 1))
		e := steadyWrites(failing("no "+c.text, c.from, c.to, func(op *history.Op) bool {
			return (c.node == "" || op.Asked == c.node) && random.IntN(c.oneIn) == 0
		}), c.faults...)
		if c.probed {
			e.Timeline.Baseline = at(5000)
		}
		found := Availability(e, Options{})
		require.Empty(t, found.Broken, name)
		require.Equal(t, c.doubted, found.Doubts[0] == doubt.RateLimit, "%s: %v", name, found.Unknown)
		require.LessOrEqual(t, len(found.Unknown), 1, name)
	}
}
