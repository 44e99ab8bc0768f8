package sim

import (
	"hash/fnv"
	"math"
	"math/bits"
	"math/rand/v2"
	"time"
)

// dice is a random source dedicated to one purpose, so that the choices made for one purpose never shift those made for
// another.
type dice struct{ pcg rand.PCG }

func newDice(seed uint64, purpose string) dice {
	h := fnv.New64a()
	_, _ = h.Write([]byte(purpose))
	return dice{*rand.NewPCG(seed, h.Sum64())}
}

func (d *dice) next() uint64 { return d.pcg.Uint64() }

// below returns a random number in [0, n).
func (d *dice) below(n int) int {
	hi, _ := bits.Mul64(d.pcg.Uint64(), uint64(n))
	return int(hi)
}

// between returns a random duration in [lo, hi).
func (d *dice) between(lo, hi time.Duration) time.Duration {
	return lo + time.Duration(d.below(int(hi-lo)))
}

// long returns a log-uniform random duration between lo and hi: usually short, sometimes long. It uses only operations
// that every CPU rounds identically, so that a seed gives the same run everywhere. math.Pow differs between CPUs in its
// last bits.
func (d *dice) long(lo, hi time.Duration) time.Duration {
	const bits = 53
	share, ratio := d.pcg.Uint64()>>(64-bits), float64(hi)/float64(lo)
	times := 1.0 // ratio to the power of share/2^bits, computed from the lowest bit up
	for range bits {
		if share&1 == 1 {
			times *= ratio
		}
		times = math.Sqrt(times)
		share >>= 1
	}
	return time.Duration(float64(lo) * times)
}

// odds is a probability in units of 1/2^64.
type odds uint64

// chances converts a probability below 1 to odds.
func chances(p float64) odds { return odds(p * (1 << 32) * (1 << 32)) }

// hit returns true with probability o. If o is zero, it consumes no random number.
func (d *dice) hit(o odds) bool { return o > 0 && d.pcg.Uint64() < uint64(o) }

// pick returns one of its arguments at random.
func pick[T any](d *dice, from ...T) T { return from[d.below(len(from))] }
