// Package allocation measures how much memory a function allocates, for tests that put a bound on it.
package allocation

import "runtime"

// Of returns the number of bytes that all goroutines allocate while f runs, including memory that is freed again.
func Of(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}
