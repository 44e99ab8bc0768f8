package runner

import (
	"coup/checker/record"
	"coup/history"
	"coup/nemesis"
	"coup/workload"
)

// A tracker derives state from the events of a run. The loop calls it on its own goroutine, after it has recorded an
// event. A feature adds its tracker with loop.track, and needs no other change to the loop.
type tracker interface {
	// completed reports the result of a request. done is valid only during the call.
	completed(request workload.Op, done *history.Op)
	// observed reports a round of status responses.
	observed(round []record.Observation)
	// faulted reports an attempt to inject or heal a fault.
	faulted(nemesis.Event)
}

// nopTracker ignores all events. A tracker embeds it, and implements only the methods that it needs.
type nopTracker struct{}

func (nopTracker) completed(workload.Op, *history.Op) {}
func (nopTracker) observed([]record.Observation)      {}
func (nopTracker) faulted(nemesis.Event)              {}

// A reviser is a tracker that may change a request of the workload before it is sent.
type reviser interface {
	revise(workload.Op) workload.Op
}
