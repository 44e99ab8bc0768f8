package runner

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/nemesis"
)

// Catches a proof that runs beside another fault, and one that blocks other faults after it has ended or given up.
func TestAFaultCanHaveTheClusterToItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		claims := newClaims([]string{"n1", "n2", "n3"})
		view := &laneView{Observer: &realtime{}, lane: nemesis.ClassMembership, claims: claims}
		own := nemesis.ResourcesOf(nemesis.TheMembership, []string{"n1"})
		other := func(r ...nemesis.Resource) error {
			defer claims.giveUp(nemesis.ClassNetwork)
			return claims.acquire(nemesis.ClassNetwork, r)
		}
		require.NoError(t, view.Claim(own...))
		require.NoError(t, other(nemesis.ClaimLinks))

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := view.Exclude(ctx)
		require.Error(t, err)
		require.NoError(t, other(nemesis.Resource{Kind: nemesis.TheProcess, Node: "n2"}))
		_, watched := view.Service(time.Now())
		require.False(t, watched)

		time.AfterFunc(time.Second, func() { claims.release(nemesis.ClassNetwork) })
		release, err := view.Exclude(t.Context())
		require.NoError(t, err)
		_, watched = view.Service(time.Now())
		require.True(t, watched)
		require.Error(t, other(nemesis.ClaimLinks))

		release()
		require.NoError(t, other(nemesis.ClaimLinks))
		require.Error(t, other(own...))
	})
}
