package nemesis

import (
	"context"
	"time"

	"coup/history"
)

// A ClientWatcher is a View that can see the results of the workload.
type ClientWatcher interface {
	// Service describes the operations that were invoked after a time and have completed. ok is false if the view
	// cannot tell, or if another fault may be active.
	Service(since time.Time) (s Service, ok bool)
}

// Service summarizes the results of client operations.
type Service struct {
	Tried   bool // an operation has completed, with any outcome
	Changed bool // a change was acknowledged
}

// Service calls [ClientWatcher.Service]. It returns false if the view does not watch the clients.
func (s *Scene) Service(since time.Time) (Service, bool) {
	if w, can := s.View.(ClientWatcher); can {
		return w.Service(since)
	}
	return Service{}, false
}

// A RunClock is a View that knows the time since the run began.
type RunClock interface {
	Elapsed() time.Duration
}

// Elapsed returns the time on the run's clock, or 0 if the view has none.
func (s *Scene) Elapsed() time.Duration {
	if clock, has := s.View.(RunClock); has {
		return clock.Elapsed()
	}
	return 0
}

// A WorkloadController is a View through which a fault can direct the clients.
type WorkloadController interface {
	// StopClients keeps clients from starting operations until resume is called. It waits briefly for the writes in
	// flight. resume is nil if the workload cannot be stopped.
	StopClients(ctx context.Context) (resume func())
	// Maintain sends a maintenance operation of the workload to a node, and records it in the history.
	Maintain(ctx context.Context, f history.F, node string) (history.Type, error)
}

// A WorkloadNotifier is a View through which a fault can let the workload prepare. Each method waits until the
// workload can have reacted.
type WorkloadNotifier interface {
	// AnnounceStop says that the clients are about to be stopped for one of the workload's own operations.
	AnnounceStop(ctx context.Context)
	// AnnounceLag says that a follower is about to be partitioned for a long time.
	AnnounceLag(ctx context.Context, node string)
}
