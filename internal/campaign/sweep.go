package campaign

import (
	"cmp"
	"context"
	"runtime"
	"slices"
	"sync"
	"time"
)

// Seeds selects the runs of a sweep.
type Seeds struct {
	First   uint64
	Count   int           // consecutive seeds; 0 means no limit
	Again   []uint64      // seeds to run before those; each runs only once
	Budget  time.Duration // no run starts later; 0 means no limit
	Workers int           // concurrent runs; 0 means one for each CPU
}

// Sweep calls run for each seed, in several goroutines. It passes each result to record, never concurrently. No further
// run starts once ctx is done or record has returned false, but the runs in progress are still recorded.
func Sweep[R any](ctx context.Context, s Seeds, run func(seed uint64) R, record func(R) (goOn bool)) {
	var mu sync.Mutex
	begun, again, next, over := time.Now(), s.Again, s.First, false
	take := func() (seed uint64, more bool) {
		mu.Lock()
		defer mu.Unlock()
		if over || ctx.Err() != nil || s.Budget > 0 && time.Since(begun) >= s.Budget {
			return 0, false
		}
		if len(again) > 0 {
			seed, again = again[0], again[1:]
			return seed, true
		}
		for slices.Contains(s.Again, next) {
			next++
		}
		seed, next = next, next+1
		return seed, s.Count == 0 || seed-s.First < uint64(s.Count)
	}
	var workers sync.WaitGroup
	for range cmp.Or(s.Workers, runtime.GOMAXPROCS(0)) {
		workers.Go(func() {
			for seed, more := take(); more; seed, more = take() {
				result := run(seed)
				mu.Lock()
				over = !record(result) || over
				mu.Unlock()
			}
		})
	}
	workers.Wait()
}
