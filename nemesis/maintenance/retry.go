package maintenance

import (
	"context"
	"errors"
	"slices"
	"time"

	"coup/cluster"
	"coup/nemesis"
)

// retryWriteWait is how long a retry waits for a write, beyond the time of a failover.
const retryWriteWait = 5 * time.Second

// callUndisturbed is like call, for a call that no fault is aimed at. Healing repeats it if it fails.
func (r *Caller) callUndisturbed(node string) error {
	follower := node != r.scene.Leader && r.follows(node)
	err := r.call(node)
	if err == nil && follower && r.follows(node) {
		r.learn(func(o *operationState) { o.onFollowers = true })
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil && !errors.Is(err, ErrNothingToMaintain) {
		r.refusing, r.lastRefused = append(nemesis.Without(r.refusing, node), node), true
	}
	return err
}

// CallingOnce returns a fault of the scenario UnderLoad that makes a single call, at one of the preferred nodes if it
// can. Healing repeats the call if it fails.
func CallingOnce(f nemesis.Fault, preferred []string) nemesis.Fault {
	f.Do = func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		r := OperationOf(f).Begin(ctx, s)
		r.Prefer(preferred, r.order)
		nodes, _, err := r.Complete(ctx, 1)
		if err != nil {
			return r.giveUp(nodes, "")
		}
		return r.active(nil, nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: nodes})
	}
	return f
}

// follows reports whether a node's latest status shows it as the follower of a leader.
func (r *Caller) follows(node string) bool {
	w, watches := r.scene.View.(nemesis.Watcher)
	return watches && slices.ContainsFunc(w.Watch().Nodes, func(n nemesis.WatchedNode) bool {
		return n.ID == node && n.Role == nemesis.RoleFollower && n.Leader != ""
	})
}

// retryRefused repeats an operation that has worked before, and that the system has refused in this fault. It does so
// on each follower that refused if followers can perform it, and on any node if no call has succeeded.
func (r *Caller) retryRefused(ctx context.Context) {
	o := r.known()
	if !o.worked || o.abandoned || r.lastError == "" {
		return
	}
	for _, node := range slices.Clone(r.refusing) {
		if o.onFollowers && !r.retry(ctx, func() []string {
			if r.follows(node) {
				return []string{node}
			}
			return r.eligible(ctx, nemesis.IDs(r.scene.Cluster))
		}) {
			return
		}
	}
	if !r.accepted() || r.lastRefused {
		r.retry(ctx, func() []string { return r.eligible(ctx, nemesis.IDs(r.scene.Cluster)) })
	}
}

// retry calls the nodes in turn until a call succeeds, or for the outage limit. Each call follows a new write, which
// shows that the cluster serves, and gives the operation something to do.
func (r *Caller) retry(ctx context.Context, nodes func() []string) (succeeded bool) {
	r.retrying = true
	var first time.Time
	for turn := 0; turn < maxRepeats && nemesis.Pause(ctx, time.Duration(min(turn, 8))*CallInterval); turn++ {
		if !r.awaitWrite(ctx) {
			return false
		}
		at := nodes()
		if len(at) == 0 {
			return false
		}
		if err := r.call(at[turn%len(at)]); err == nil || turn == 0 && errors.Is(err, ErrNothingToMaintain) {
			return err == nil
		}
		if first.IsZero() {
			first = time.Now()
		} else if time.Since(first) > r.state.OutageLimit {
			r.learn(func(o *operationState) { o.abandoned = true })
			return false
		}
	}
	return false
}

// awaitWrite reports whether the cluster acknowledges another write soon.
func (r *Caller) awaitWrite(ctx context.Context) bool {
	w, watches := r.scene.View.(nemesis.Watcher)
	if !watches {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, retryWriteWait+cluster.TraitsOf(r.scene.Cluster).Failover)
	defer cancel()
	for before := w.Watch().Writes; nemesis.Pause(ctx, effectPoll); {
		if w.Watch().Writes > before {
			return true
		}
	}
	return false
}
