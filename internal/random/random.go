// Package random derives all random choices of a run from its seed.
package random

import (
	"hash/fnv"
	"math/rand/v2"
)

// Stream returns the random source for one purpose. The streams are independent, so a seed keeps its fault schedule
// even if, for example, the operations change.
func Stream(seed uint64, purpose string) *rand.Rand {
	h := fnv.New64a()
	_, _ = h.Write([]byte(purpose))
	return rand.New(rand.NewPCG(seed, h.Sum64()))
}
