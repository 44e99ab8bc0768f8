package disk

import (
	"hash/fnv"
	"math/rand/v2"
	"time"
)

// FlushTime is how long the writeback takes that the kernel starts by itself when a program replaces a file.
const FlushTime = 100 * time.Millisecond

// Chance returns the random source that decides which unsynced data survives a power loss. Half of the time it returns
// nil, which means that none survives. life counts the node's starts. The result depends only on the arguments.
func Chance(seed uint64, name string, life int) *rand.Rand {
	hash := fnv.New64()
	_, _ = hash.Write([]byte(name))
	chance := rand.New(rand.NewPCG(seed, hash.Sum64()+uint64(life)))
	if chance.IntN(2) == 0 {
		return nil
	}
	return chance
}
