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
	procs, gcPercent int // the earlier settings
}

// tuneRuntime configures the runtime for a simulation until the returned function is called. Virtual time leaves
// goroutines little to do in parallel, so more threads mostly spin: each call of Simulate gets one. Settings that the
// user has made through GOMAXPROCS or GOGC are respected.
func tuneRuntime() (restore func()) {
	emptyPools() // of timers that were created outside of any bubble
	adjustTuning(1)
	return func() { adjustTuning(-1) }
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
			tuning.gcPercent = debug.SetGCPercent(simulationGCPercent)
		} else if tuning.calls == 0 {
			debug.SetGCPercent(tuning.gcPercent)
		}
	}
}
