package nemesis

import (
	"context"
	"errors"
	"sync"
	"time"

	"coup/cluster"
	"coup/internal/process"
	"coup/nemesis/discard"
)

// An Executor acts on the nodes of a cluster. With real nodes it acts in parallel and retries verification until a
// timeout. In the simulator, where no time passes during a call, it acts on one node at a time and verifies once.
type Executor struct{ Cluster cluster.Cluster }

// Each calls do for every node, even if some calls fail, and returns their joined errors.
func (m Executor) Each(nodes []string, do func(id string) error) error {
	failures := make([]error, len(nodes))
	var group sync.WaitGroup
	for i, id := range nodes {
		if cluster.IsSequential(m.Cluster) {
			failures[i] = do(id)
		} else {
			group.Go(func() { failures[i] = do(id) })
		}
	}
	group.Wait()
	return errors.Join(failures...)
}

const (
	// ProofTime is the timeout for verifying a fault, including retries.
	ProofTime = 3 * time.Second
	// MeasureTime is the timeout for a verification that sends thousands of datagrams.
	MeasureTime = 6 * time.Second
	// ProofPause is the delay between verification attempts.
	ProofPause = 100 * time.Millisecond
	// HealTime is the timeout for one attempt to heal a fault.
	HealTime = 20 * time.Second
)

// Prove repeats attempt until it succeeds or ProofTime has passed.
func (m Executor) Prove(ctx context.Context, attempt func(context.Context) error) error {
	return m.ProveWithin(ctx, ProofTime, attempt)
}

// ProveWithin is like Prove, with bound as the timeout.
func (m Executor) ProveWithin(ctx context.Context, bound time.Duration, attempt func(context.Context) error) error {
	if cluster.IsSequential(m.Cluster) {
		return attempt(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, bound)
	defer cancel()
	return Eventually(ctx, ProofPause, func() error { return attempt(ctx) })
}

// Eventually calls check, with a delay of rest between calls, until it succeeds or ctx is done. In the latter case it
// returns the last error from before ctx was done, if there is one.
func Eventually(ctx context.Context, rest time.Duration, check func() error) (err error) {
	for {
		latest := check()
		if latest == nil {
			return nil
		}
		if err == nil || ctx.Err() == nil {
			err = latest
		}
		if !Pause(ctx, rest) {
			return err
		}
	}
}

// Healing returns a context that is not canceled with ctx, because an interrupted run must still heal its faults. With
// real nodes it times out after healTime, or after the time that a supervisor needs for a restart.
func (m Executor) Healing(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx = context.WithoutCancel(ctx)
	if cluster.IsSequential(m.Cluster) {
		return ctx, func() {}
	}
	if s, ok := m.Cluster.(cluster.Supervised); ok {
		return context.WithTimeout(ctx, max(HealTime, s.RestartTime()))
	}
	return discard.WithTimeout(ctx, HealTime)
}

// Pause sleeps for d. It returns false if ctx was done first.
func Pause(ctx context.Context, d time.Duration) bool {
	return process.Sleep(ctx, d) == nil
}
