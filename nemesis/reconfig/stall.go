package reconfig

import (
	"context"
	"time"

	"coup/cluster"
	"coup/history/membership"
	"coup/nemesis"
)

const (
	// stallLimit is how long coup's own requests may keep failing in a cluster without a failure, in addition to two
	// failovers and its start time. Waiting longer would only delay the verdict.
	stallLimit = 25 * time.Second
	// lastChance is how long each attempt to restore the members takes after that.
	lastChance = time.Second
)

// stalledSince returns when the first of coup's own requests failed that no progress has followed. Progress is a change
// that is acknowledged or seen, a listing of the original members, or the end of a failure.
func stalledSince(h *membership.History) (since time.Duration, stalled bool) {
	listed := h.Initial
	for _, r := range h.Requests {
		switch {
		case r.Result != membership.OK:
			if r.Client == 0 && !stalled {
				since, stalled = r.Invoke, true
			}
		case r.Listed == nil:
			stalled = false
		case !r.Listed.Equal(listed) || r.Listed.Equal(h.Initial):
			listed = *r.Listed
			stalled = false
		}
	}
	for _, f := range h.Failures {
		since = max(since, f.Healed)
		stalled = stalled && f.Healed != 0
	}
	return since, stalled
}

// patience returns how much longer coup waits for progress, which may be negative. There are only the limits of the
// fault if each addition copies the data to a new process, or if other faults may be to blame.
func (a *adminClients) patience() time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	since, stalled := stalledSince(&a.history)
	if !stalled || a.stopsWhenRemoved() || a.setting == besideFaults {
		return Patience
	}
	traits := cluster.TraitsOf(a.nodes)
	start := max(traits.Start, traits.Restart(len(a.nodes.Nodes())))
	return since + stallLimit + 2*a.failover + start - a.now()
}

// untilStalled repeats step until it succeeds, ctx is done or the patience has run out.
func (a *adminClients) untilStalled(ctx context.Context, step func(context.Context) error) error {
	ctx, giveUp := context.WithCancel(ctx)
	defer giveUp()
	return nemesis.Eventually(ctx, restorePause, func() error {
		bounded, cancel := context.WithTimeout(ctx, max(lastChance, a.patience()))
		defer cancel()
		err := step(bounded)
		if a.patience() <= 0 {
			giveUp()
		}
		return err
	})
}
