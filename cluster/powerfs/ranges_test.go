//go:build linux

package powerfs

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAPageSetEqualsABitmap(t *testing.T) {
	const pages = 24
	random := rand.New(rand.NewPCG(1, 0))
	var set pageSet
	var want [pages]bool
	for range 2000 {
		first, end, adds := random.Int64N(pages), random.Int64N(pages+1), random.IntN(2) == 0
		if end = min(end, first+5); adds {
			set.add(first, end)
		} else {
			set.remove(first, end)
		}
		for page := first; page < end; page++ {
			want[page] = adds
		}
		for i := 1; i < len(set); i++ {
			require.Less(t, set[i-1].end, set[i].first)
		}
		first, end = random.Int64N(pages), random.Int64N(pages+1)
		var has, covered [pages]bool
		cover := func(from, to int64, member bool) {
			require.Less(t, from, to)
			for page := from; page < to; page++ {
				require.True(t, want[page] == member && !covered[page])
				covered[page] = true
			}
		}
		for from, to := range set.within(first, end) {
			cover(from, to, true)
		}
		for from, to := range set.gaps(first, end) {
			cover(from, to, false)
		}
		for page := range int64(pages) {
			has[page] = set.has(page)
			require.True(t, covered[page] == (first <= page && page < end))
		}
		require.Equal(t, want, has)
	}
}
