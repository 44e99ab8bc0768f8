package sim

import (
	"hash/fnv"
	"math"
	"math/bits"
	"math/rand/v2"
	"time"
)

// dice is the random source for one purpose, so that what one purpose draws never moves what another
// one draws.
type dice struct{ pcg rand.PCG }

func newDice(seed uint64, purpose string) dice {
	h := fnv.New64a()
	_, _ = h.Write([]byte(purpose))
	return dice{*rand.NewPCG(seed, h.Sum64())}
}

func (d *dice) next() uint64 { return d.pcg.Uint64() }

// below draws from [0, n).
func (d *dice) below(n int) int {
	hi, _ := bits.Mul64(d.pcg.Uint64(), uint64(n))
	return int(hi)
}

// between draws from [lo, hi).
func (d *dice) between(lo, hi time.Duration) time.Duration {
	return lo + time.Duration(d.below(int(hi-lo)))
}

// long draws a time whose logarithm is even between those of lo and hi: mostly short, sometimes long. Every processor
// rounds these operations alike, so that a seed means the same on all of them; math.Pow differs in its last bits.
func (d *dice) long(lo, hi time.Duration) time.Duration {
	const bits = 53
	share, ratio := d.pcg.Uint64()>>(64-bits), float64(hi)/float64(lo)
	times := 1.0 // ratio to the power of share/2^bits, from the lowest bit on
	for range bits {
		if share&1 == 1 {
			times *= ratio
		}
		times = math.Sqrt(times)
		share >>= 1
	}
	return time.Duration(float64(lo) * times)
}

// odds are how likely something is, of 2^64.
type odds uint64

// chances is the odds of something with a probability below 1.
func chances(p float64) odds { return odds(p * (1 << 32) * (1 << 32)) }

// hit draws whether something happens. What never happens draws nothing.
func (d *dice) hit(o odds) bool { return o > 0 && d.pcg.Uint64() < uint64(o) }

// pick draws one of several.
func pick[T any](d *dice, from ...T) T { return from[d.below(len(from))] }
