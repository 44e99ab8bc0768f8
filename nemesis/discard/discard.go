// Package discard shortens the actions of faults once a run has decided to discard its cluster. Such a cluster may be
// broken, and waiting for it would only delay the verdict.
package discard

import (
	"context"
	"time"
)

// Grace is how long an action may still take. It lets an ordinary action finish and record its evidence.
const Grace = 1500 * time.Millisecond

// A Signal announces that the cluster will be discarded.
type Signal struct {
	raised context.Context
	raise  context.CancelFunc
}

// NewSignal returns a signal that has not been raised.
func NewSignal() *Signal {
	raised, raise := context.WithCancel(context.Background())
	return &Signal{raised, raise}
}

// Raise starts the grace period of all actions in progress. It is idempotent.
func (s *Signal) Raise() { s.raise() }

// Raised reports whether Raise has been called.
func (s *Signal) Raised() bool { return s.raised.Err() != nil }

type signalKey struct{}

// Attach returns a context that carries the signal, even through context.WithoutCancel.
func (s *Signal) Attach(ctx context.Context) context.Context {
	return context.WithValue(ctx, signalKey{}, s)
}

// Raised reports whether ctx carries a signal that has been raised.
func Raised(ctx context.Context) bool {
	signal, attached := ctx.Value(signalKey{}).(*Signal)
	return attached && signal.Raised()
}

// WithTimeout is like context.WithTimeout, but the result lasts at most Grace while the signal of ctx is raised.
func WithTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	signal, attached := ctx.Value(signalKey{}).(*Signal)
	if !attached {
		return ctx, cancel
	}
	stop := context.AfterFunc(signal.raised, func() {
		select {
		case <-time.After(Grace):
			cancel()
		case <-ctx.Done():
		}
	})
	return ctx, func() {
		stop()
		cancel()
	}
}
