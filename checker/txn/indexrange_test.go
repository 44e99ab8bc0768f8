package txn

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches an inference that skips a predecessor, or visits a transaction that is none.
func TestAnIndexRangeOmitsOnlyWhatItHasReturned(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	bits := func(s indexRange) uint64 { return 1<<s.to - 1<<s.from }
	for range 1000 {
		var done indexRange
		var want, got uint64
		for range 5 {
			from := random.IntN(20)
			next := indexRange{from, from + random.IntN(8)}
			want |= bits(next)
			for _, part := range done.extend(next) {
				got |= bits(part)
			}
			require.Equal(t, want, got)
		}
	}
}
