package crashimage

import (
	"sync/atomic"
	"time"
)

// A lane is a kind of trial that gets a share of the time.
type lane struct {
	whole bool // the whole cluster runs, and not only the node that crashed
	// steady restricts it to the classes that occur throughout the workload. They come last by rarity, so a system with
	// hundreds of others would never have its ordinary commits checked.
	steady bool
	share  float64

	spent             time.Duration // the trials that run at a time are charged equally for it
	running, finished int           // trials
	watching          atomic.Int32  // running trials that are in their watch, which is free
	returned          []*state      // chosen, but not tried yet
	exhausted         bool
}

// lanes returns the lanes and their shares. A single server needs only one.
func (e *explorer) lanes() []*lane {
	if e.single || e.controls.tried && !e.controls.sampling {
		e.alone.share = 1
		return []*lane{&e.alone}
	}
	// A node alone is cheaper, and only its recovery can be crashed in turn. But nothing checks its data.
	if e.alone.share = 1.0 / 8; e.serial {
		e.alone.share = 2.0 / 3
	}
	e.whole.share, e.steady.share = (1-e.alone.share)/2, (1-e.alone.share)/2
	return []*lane{&e.alone, &e.whole, &e.steady}
}

// nextLane returns the lane that is furthest behind its share, or nil if none has states left.
func (e *explorer) nextLane() (next *lane) {
	e.charge()
	for _, l := range e.lanes() {
		if !l.exhausted && (next == nil || l.spent.Seconds()/l.share < next.spent.Seconds()/next.share) {
			next = l
		}
	}
	return next
}

// charge divides the time since its last call among the lanes.
func (e *explorer) charge() {
	elapsed := time.Since(e.charged)
	e.charged = e.charged.Add(elapsed)
	for _, l := range []*lane{&e.alone, &e.whole, &e.steady} {
		working := l.running - int(l.watching.Load())
		l.spent += elapsed * time.Duration(working) / time.Duration(max(e.crew.working(), working, 1))
	}
}

// isSerial reports whether the trials of a lane need the network of the run, so that no other can run beside them.
func (e *explorer) isSerial(l *lane) bool { return e.serial && (l.whole || e.single) }

// batchSize returns the number of states for the next pass. Each pass replays the traces from their start, so it should
// be long. But it takes its states in the order of time and not of value, so it must end well within the budget.
func (e *explorer) batchSize(l *lane) int {
	least := 2 * (max(e.CPUs, 1) + 1)
	if e.isSerial(l) {
		least = 2
	}
	if !e.single && !e.controls.tried {
		return minTrials - 1 // they run beside the control of the whole cluster, and must not delay it
	} else if l.finished == 0 {
		return least
	}
	left := e.Budget - time.Since(e.begun)
	length := max(left/4, min(left, max(2*time.Second, e.Budget/6))).Seconds() * min(2*l.share, 1)
	pace := max(l.spent/time.Duration(l.finished), time.Millisecond)
	return max(least, min(8*l.finished, int(length/pace.Seconds())))
}
