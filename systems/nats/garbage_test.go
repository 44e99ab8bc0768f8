package nats

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Catches blocks that fill only at a high rate of operations, and garbage that grows with that rate.
func TestGarbageFollowsTheTime(t *testing.T) {
	c := &connection{standalone: true}
	shared, own := c.storeOf("k1"), c.storeOf("k2")
	for _, gap := range []time.Duration{time.Second / 64, time.Second} {
		g, now, trickled, bursts := new(garbage), time.Unix(1e9, 0), 0, 0
		require.Less(t, len(g.trickle(shared, true, now)), 1<<20, "the server would refuse it")
		for range 10 * time.Second / gap {
			now = now.Add(gap)
			trickled += len(g.trickle(shared, true, now))
			if bodies := g.burst(own, now); bodies != nil {
				require.Greater(t, len(strings.Join(bodies, "")), 2<<20)
				bursts++
			}
		}
		require.Equal(t, []int{10 * standaloneRate, 5}, []int{trickled, bursts})
	}
}
