package nemesis

import (
	"context"
	"errors"
	"slices"
	"time"

	"coup/cluster"
	"coup/cluster/crashpoint"
)

const (
	// loadTime is how long the trigger Load waits.
	loadTime = 2 * time.Second
	// settleTime is how long a node stays armed after it has caught up, because it cleans up in the background.
	settleTime = 400 * time.Millisecond
	// electionTime bounds the wait for a new leader, in addition to the system's own failover time.
	electionTime = 5 * time.Second
)

// canTrigger returns why the fault cannot use a trigger on a cluster, or nil if it can.
func (c crashFault) canTrigger(t crashpoint.Trigger, on cluster.Cluster) error {
	traits := cluster.TraitsOf(on)
	switch t {
	case crashpoint.Lag, crashpoint.Serve:
		if len(on.Nodes()) < 2 {
			return errors.New("a single node cannot fall behind")
		}
	case crashpoint.Election:
		if c.action == "isolate" {
			return errors.New("it is a network partition itself")
		}
		if len(on.Nodes()) < 3 || !traits.Leader {
			return errors.New("it needs at least 3 nodes that report their leader")
		}
		return ToCut(on)
	case crashpoint.Stop:
		if c.action == "pause" || on.Environment() == "docker" {
			return errors.New("coup cannot act on this node while it waits for it to stop")
		}
		return ToStop(on)
	case crashpoint.FirstStart:
		switch {
		case c.action != "kill":
			return errors.New("only kill acts during the first start")
		case traits.Attached != nil || len(traits.Services) > 0:
			return errors.New("coup cannot start this cluster from scratch, because it has state outside the nodes' disks")
		}
		return ToWriteDisks(on)
	}
	return nil
}

// triggers returns the triggers that the fault may use in a running cluster.
func (c crashFault) triggers(on cluster.Cluster) []crashpoint.Trigger {
	if c.trigger != "" && c.trigger != crashpoint.FirstStart {
		return []crashpoint.Trigger{c.trigger}
	}
	return slices.DeleteFunc(crashpoint.Triggers(), func(t crashpoint.Trigger) bool {
		return t == crashpoint.FirstStart || c.canTrigger(t, on) != nil
	})
}

// lagging returns the node that falls behind in the trigger Serve.
func (r *crashRun) lagging() string { return Without(r.order, r.node)[0] }

// prepare does the part of a trigger that precedes arming the node.
func (r *crashRun) prepare(ctx context.Context, a crashpoint.Attempt, node string) error {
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
		return r.scene.answers(ctx, node) // a process that has just started does not handle SIGTERM yet
	}
	_, _, err := KillNodes(ctx, r.Cluster, []string{node})
	if t == crashpoint.Lag && err == nil {
		Pause(ctx, lag)
	}
	return err
}

// startTrigger runs provoke in the background. waiting is canceled and provoked is closed when it returns.
func (r *crashRun) startTrigger(ctx context.Context, t crashpoint.Trigger) (waiting context.Context, stopWaiting func(),
	provoked <-chan struct{}) {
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
func (r *crashRun) provoke(ctx, waiting context.Context, t crashpoint.Trigger, node string, down []string) {
	switch t {
	case crashpoint.Load:
		Pause(waiting, loadTime)
	case crashpoint.Stop:
		_ = r.Cluster.(cluster.Stopper).Stop(ctx, node) // it fails if the node is hit
		Pause(waiting, settleTime)
	case crashpoint.Election:
		r.elect(ctx, waiting)
		r.awaitRecovery(waiting, node)
	case crashpoint.Serve:
		if r.Revive(ctx, r.lagging()) == nil {
			r.awaitRecovery(waiting, r.lagging())
		}
	default:
		// If a sweep has hit only its peers, the node is running. It may be hit at any moment, and must then stay down.
		start, await := append(Without(down, node), node), []string{node}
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

// elect partitions the leader until the other nodes have elected another one.
func (r *crashRun) elect(ctx, waiting context.Context) {
	old := r.scene.Leader
	if old == "" {
		return
	}
	partition, _ := Isolating.Hit(ctx, r.Cluster, []string{old})
	if partition == nil {
		return
	}
	r.scene.awaitLeaderOtherThan(waiting, electionTime+cluster.TraitsOf(r.Cluster).Failover, old)
	Pause(waiting, settleTime) // the new leader writes entries that conflict with those of the old one
	if partition.Heal(ctx).Result != ResultHealed {
		r.unhealed = append(r.unhealed, partition)
	}
}

// awaitRecovery waits until a node has caught up or died, for a bounded time. Whether it had to recover is for the
// checkers to decide.
func (r *crashRun) awaitRecovery(ctx context.Context, node string) {
	if r.afterHit == crashpoint.FirstStart { // AwaitCluster follows, so a hung cluster would be awaited twice
		var stop context.CancelFunc
		ctx, stop = context.WithTimeout(ctx, formBound(r.Cluster)/3)
		defer stop()
	}
	alive, cancel := context.WithCancel(ctx)
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		for Pause(alive, 2*ProofPause) {
			if state, err := r.Process(ctx, node); err == nil && state.State == "dead" {
				cancel()
			}
		}
	}()
	if r.scene.caughtUp(alive, node) == nil {
		Pause(alive, settleTime)
	}
	cancel()
	<-watched
}
