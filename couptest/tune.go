package couptest

import (
	"os"
	"runtime"
	"runtime/debug"
	"sync"
)

// simulationGCPercent trades memory for speed. A run allocates much and keeps little, and it ends with a collection.
const simulationGCPercent = 800

// tuning is the state of the runtime's settings while calls of Simulate are in progress.
var tuning struct {
	sync.Mutex
	calls            int
	procs, gcPercent int    // the earlier settings
	releaseBallast   func() // nil unless the collector is tuned
}

// tuneRuntime configures the runtime for a simulation until the returned function is called. Virtual time leaves
// goroutines little to do in parallel, so more threads mostly spin: each call of Simulate gets one. Settings that the
// user has made through GOMAXPROCS or GOGC are respected.
func tuneRuntime() (restore func()) {
	emptyPools() // of timers that were created outside of any bubble
	adjustTuning(1)
	return func() { adjustTuning(-1) }
}

// emptyPools empties every sync.Pool, which takes two collections. A timer or channel that was created in one bubble
// crashes the program when it is used in another.
func emptyPools() {
	tuning.Lock()
	defer tuning.Unlock()
	runtime.GC()
	if tuning.releaseBallast != nil {
		// The runtime returns free memory to the operating system unless the heap's target has risen since the last
		// collection. The next run needs that memory, so lower the target for this one.
		defer debug.SetGCPercent(debug.SetGCPercent(10))
	}
	runtime.GC()
}

// The runtime sizes its heap and the stacks of new goroutines by what it finds at each collection. Between two runs it
// finds almost nothing, so each run would fault in its heap again and copy the stack of nearly every goroutine to make
// it grow. Ballast keeps both estimates up.
const (
	heapBallast       = 8 << 20 // bytes, never touched
	stackBallast      = 10 << 10
	ballastGoroutines = 64
)

// holdBallast keeps the ballast until the returned function is called.
func holdBallast() (release func()) {
	heap, released := make([]byte, heapBallast), make(chan struct{})
	var holders sync.WaitGroup
	for range ballastGoroutines {
		holders.Go(func() { holdStack(released) })
	}
	return func() {
		close(released)
		holders.Wait()
		runtime.KeepAlive(heap)
	}
}

// holdStack waits with a large stack frame. Its result only keeps the compiler from removing the frame.
//
//go:noinline
func holdStack(released chan struct{}) byte {
	var frame [stackBallast]byte
	<-released
	return frame[len(released)]
}

func adjustTuning(calls int) {
	tuning.Lock()
	defer tuning.Unlock()
	first := tuning.calls == 0
	tuning.calls += calls
	if os.Getenv("GOMAXPROCS") == "" {
		if first {
			tuning.procs = runtime.GOMAXPROCS(0)
		}
		if tuning.calls == 0 {
			runtime.GOMAXPROCS(tuning.procs)
		} else {
			runtime.GOMAXPROCS(min(tuning.calls, tuning.procs))
		}
	}
	if os.Getenv("GOGC") == "" {
		if first {
			tuning.gcPercent, tuning.releaseBallast = debug.SetGCPercent(simulationGCPercent), holdBallast()
		} else if tuning.calls == 0 {
			debug.SetGCPercent(tuning.gcPercent)
			tuning.releaseBallast()
			tuning.releaseBallast = nil
		}
	}
}
