package runner

import (
	"context"
	"slices"
	"time"

	"coup/checker/record"
)

// awaitLastExits gives the environment time to report a server that has died under a wrapper script, which it does only
// once the script has had time to restart it. Local nodes need no wait: they report such an exit when they are killed.
func (r *running) awaitLastExits(ctx context.Context) {
	if r.loop != nil && r.logs != nil && r.logs.remote != nil && r.loop.timeline.Final > 0 {
		select {
		case <-time.After(r.loop.exitsKnownBy() - time.Since(r.clock)):
		case <-ctx.Done():
		}
	}
}

// exitsKnownBy returns when the exits of all nodes that have stopped responding must have been reported, or 0.
func (l *loop) exitsKnownBy() (at time.Duration) {
	for node, status := range l.monitor.last {
		last := l.exits.responses.before(node, record.Never)
		reported := func(i record.Incident) bool { return i.Exit != nil && i.Node == node && i.At >= last }
		if status.Error != "" && last > 0 && !slices.ContainsFunc(l.exits.incidents, reported) {
			at = max(at, last+maxExitDelay)
		}
	}
	return at
}
