package server

import "runtime"

// bulkBytes is the size from which a body counts as bulk data.
const bulkBytes = 64 << 10

// coders is a semaphore for goroutines that encode or decode bulk data as JSON. It leaves CPU time for the loop, whose
// heartbeats would otherwise wait behind megabyte-sized values on a busy machine.
var coders = make(chan struct{}, max(1, runtime.NumCPU()/2))

// coding acquires a slot in coders if bytes is large enough to count as bulk data. Call done to release it.
func coding(bytes int) (done func()) {
	if bytes < bulkBytes {
		return func() {}
	}
	coders <- struct{}{}
	return func() { <-coders }
}
