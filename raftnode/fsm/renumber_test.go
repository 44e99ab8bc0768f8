package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a restored state that would reuse revisions issued by the old cluster, or that is changed in any other way.
func TestRenumber(t *testing.T) {
	m := sample(t)
	whole := content(t, m.state, 1<<20)
	want := restored(t, m.state)
	want.applied += 1000
	for size := 1; size <= len(whole); size++ {
		r := Renumber{By: 1000}
		var moved []byte
		for left := whole; len(left) > 0; left = left[min(size, len(left)):] {
			data, err := r.Next(left[:min(size, len(left))])
			require.NoError(t, err)
			moved = append(moved, data...)
		}
		got, err := restore(append(moved, r.End()...))
		require.NoError(t, err, "pieces of %d bytes", size)
		requireSame(t, want, got)
	}
	r := Renumber{By: 1}
	_, err := r.Next([]byte("something else, and long enough"))
	require.ErrorIs(t, err, errDamagedSnapshot)
}
