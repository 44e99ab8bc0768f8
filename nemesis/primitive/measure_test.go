package primitive

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
)

// Catches bounds that cause false alarms, and bounds that accept an unaffected link or an effect that is off by a
// factor of four.
func TestBinomialBounds(t *testing.T) {
	for _, share := range []float64{0.01, 0.05, 0.1, 0.2, 0.5, 0.9} {
		d := cluster.Degradation{Kind: cluster.Loss, Share: share}
		n := sample(d)
		least, most := bounds(n, share)
		within := 0.0
		for k := least; k <= most; k++ {
			within += binomial(n, k, share)
		}
		require.InDelta(t, 1, within, 3*improbable, "%g of %d", share, n)
		require.Greater(t, least, int(share*float64(n)/20), "far from nothing")
		few := int(share * float64(n) / 4)
		require.Less(t, few, n-1)
		healedUnseen := 0.0
		for k := range few + 1 {
			healedUnseen += binomial(n, k, share)
		}
		require.Less(t, healedUnseen, 1e-6, "a heal that heals nothing is seen")
		if share < 0.2 {
			require.Less(t, most, int(4*share*float64(n)))
		}
		require.NoError(t, checkDegraded(d, cluster.Measurement{Sent: n, Received: n - int(share*float64(n))}))
		require.Error(t, checkDegraded(d, cluster.Measurement{Sent: n, Received: n}))
		require.NoError(t, recovered(d, cluster.Measurement{Sent: n, Received: n}))
		require.Error(t, recovered(d, cluster.Measurement{Sent: n, Received: n - int(share*float64(n))}))
	}
	least, most := bounds(100, 1)
	require.Equal(t, []int{100, 100}, []int{least, most})
}

// Catches packet corruption that could reach the process, because no checksum failed.
func TestDamageMustBeSeenByChecksums(t *testing.T) {
	d := cluster.Degradation{Kind: cluster.Corrupt, Share: 0.1}
	m := cluster.Measurement{Sent: 300, Received: 270, Damaged: 30}
	require.NoError(t, checkDegraded(d, m))
	m.Damaged = 0
	require.ErrorContains(t, checkDegraded(d, m), "only 0 were dropped for their checksums")
}

// Catches a rate limit that has no effect, lets nothing through or is never lifted, and a measurement that is too slow.
func TestLimitsAreSeen(t *testing.T) {
	d := cluster.Degradation{Kind: cluster.Limit, Rate: 100}
	m := cluster.Measurement{Sent: sample(d), Received: 108, Took: time.Second}
	require.NoError(t, checkDegraded(d, m))
	m.Received = m.Sent
	require.ErrorContains(t, checkDegraded(d, m), "expected 100 per second")
	m.Received = 0
	require.ErrorContains(t, checkDegraded(d, m), "none of")
	m.Took, m.Received = 10*time.Second, m.Sent
	require.ErrorContains(t, checkDegraded(d, m), "too few to verify")

	m.Took, m.Received = time.Second, m.Sent*4/5
	require.NoError(t, recovered(d, m), "a busy machine loses datagrams by itself")
	m.Received = 108
	require.ErrorContains(t, recovered(d, m), "were lost")
}
