package crashfault

import (
	"context"
	"slices"
	"time"

	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/internal/faultspec"
	"coup/nemesis"
	"coup/nemesis/primitive"
)

const (
	// loadTime is how long the trigger Load waits.
	loadTime = 2 * time.Second
	// settleTime is how long a node stays armed after it has caught up, because it cleans up in the background.
	settleTime = 400 * time.Millisecond
	// electionTime bounds the wait for a new leader, in addition to the system's own failover time.
	electionTime = 5 * time.Second
)

// lagging returns the node that falls behind in the trigger Serve.
func (r *crashInjection) lagging() string { return nemesis.Without(r.order, r.node)[0] }

// prepare does the part of a trigger that precedes arming the node.
func (r *crashInjection) prepare(ctx context.Context, a crashpoint.Attempt, node string) error {
	t, lag := a.Trigger, r.lag
	if a.Long {
		lag *= longLagFactor
	}
	if t == crashpoint.Serve {
		if err := r.Revive(ctx, node); err != nil {
			return err
		}
		t, node = crashpoint.Lag, r.lagging()
	}
	if t != crashpoint.Lag && t != crashpoint.Restart {
		if err := r.Revive(ctx, node); err != nil || t != crashpoint.Stop {
			return err
		}
		return r.scene.AwaitResponse(ctx, node) // a process that has just started does not handle SIGTERM yet
	}
	if !slices.Contains(r.restarted, node) {
		r.restarted = append(r.restarted, node)
	}
	_, _, err := primitive.KillNodes(ctx, r.Cluster, []string{node})
	if t == crashpoint.Lag && err == nil {
		nemesis.Pause(ctx, lag)
	}
	return err
}

// startTrigger runs provoke in the background. waiting is canceled and provoked is closed when it returns.
func (r *crashInjection) startTrigger(ctx context.Context, t crashpoint.Trigger) (waiting context.Context,
	stopWaiting func(), provoked <-chan struct{}) {
	waiting, stopWaiting = context.WithCancel(ctx)
	done, down := make(chan struct{}), r.down // a hit changes r.down
	go func() {
		defer close(done)
		defer stopWaiting()
		r.provoke(ctx, waiting, t, r.node, down)
	}()
	return waiting, stopWaiting, done
}

// provoke does the rest of a trigger, and returns when the node has had time to react. waiting is canceled at a hit.
// Actions on the cluster use ctx instead, so that none is left half done. down are the nodes that the previous hit
// has killed.
func (r *crashInjection) provoke(ctx, waiting context.Context, t crashpoint.Trigger, node string, down []string) {
	if r.During != nil && t == r.Trigger {
		select {
		case <-r.During.Start():
			nemesis.Pause(waiting, settleTime)
		case <-waiting.Done():
		}
		return
	}
	switch t {
	case crashpoint.Load:
		nemesis.Pause(waiting, loadTime)
	case crashpoint.Stop:
		r.stop(ctx, waiting, node)
		nemesis.Pause(waiting, settleTime)
	case crashpoint.Election:
		r.elect(ctx, waiting)
		r.awaitRecovery(waiting, node)
	case crashpoint.Serve:
		if r.Revive(ctx, r.lagging()) == nil {
			r.awaitRecovery(waiting, r.lagging())
		}
	default:
		// If a sweep has hit only its peers, the node is running. It may be hit at any moment, and must then stay down.
		start, await := append(nemesis.Without(down, node), node), []string{node}
		if len(down) > 0 && !slices.Contains(down, node) {
			start, await = down, start
		}
		for _, id := range start {
			if r.Revive(ctx, id) != nil { // healing tries again, and reports it
				return
			}
		}
		_ = r.Each(await, func(id string) error {
			r.awaitRecovery(waiting, id)
			return nil
		})
	}
}

// stop shuts a node down, and notes the result unless a hit has disturbed the shutdown.
func (r *crashInjection) stop(ctx, waiting context.Context, node string) {
	switch err := r.EndProcess(ctx, nemesis.StopAction, node, r.Cluster.(cluster.Stopper).Stop); {
	case waiting.Err() != nil:
	case err == nil:
		r.cleanShutdown = true
	case faultspec.IsHungShutdown(err.Error()):
		r.hungShutdown = new(true)
	}
}

// elect partitions the leader until the other nodes have elected another one.
func (r *crashInjection) elect(ctx, waiting context.Context) {
	old := r.scene.Leader
	if old == "" {
		return
	}
	partition, _ := primitive.Isolating.Hit(ctx, r.Cluster, []string{old})
	if partition == nil {
		return
	}
	r.scene.AwaitLeaderOtherThan(waiting, electionTime+cluster.TraitsOf(r.Cluster).Failover, old)
	nemesis.Pause(waiting, settleTime) // the new leader writes entries that conflict with those of the old one
	if partition.Heal(ctx).Result != nemesis.ResultHealed {
		r.unhealed = append(r.unhealed, partition)
	}
}

// awaitRecovery waits until a node has caught up or died, for a bounded time. Whether it had to recover is for the
// checkers to decide.
func (r *crashInjection) awaitRecovery(ctx context.Context, node string) {
	if r.afterHit == crashpoint.FirstStart { // AwaitCluster follows, so a hung cluster would be awaited twice
		var stop context.CancelFunc
		ctx, stop = context.WithTimeout(ctx, primitive.FormationTime(r.Cluster)/3)
		defer stop()
	}
	alive, cancel := context.WithCancel(ctx)
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		for nemesis.Pause(alive, 2*nemesis.ProofPause) {
			if state, err := r.Process(ctx, node); err == nil && state.State == "dead" {
				cancel()
			}
		}
	}()
	if r.scene.AwaitCaughtUp(alive, node) == nil {
		nemesis.Pause(alive, settleTime)
	}
	cancel()
	<-watched
}
