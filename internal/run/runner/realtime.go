package runner

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"coup/checker/record"
	"coup/cluster"
	"coup/nemesis"
	"coup/systems"
	"coup/workload"
)

// realtime is the World for real nodes. In addition to the clients' goroutines, it runs one goroutine for each lane of
// actions and one for each status request.
type realtime struct {
	*Clients
	cluster cluster.Cluster
	observe func(ctx context.Context, node cluster.Node) record.Observation
	lanes   map[string]chan task // used only by the loop's goroutine
	stalls  *stallDetector
	service serviceLog
	status  statusTimeout
	writer  soleWriter
	control *workloadControl // nil if there is no workload
	polling chan struct{}    // full during a round of status requests, and while they are paused
}

// newRealtime starts the clock. The World ends with ctx.
func newRealtime(ctx context.Context, c cluster.Cluster, opTimeout time.Duration, connect func() workload.Client,
	observe func(context.Context, cluster.Node) record.Observation) *realtime {
	clients := NewClients(ctx, opTimeout, connect)
	w := &realtime{Clients: clients, cluster: c, observe: observe, lanes: map[string]chan task{},
		stalls: detectStalls(clients.start), polling: make(chan struct{}, 1)}
	w.supervise()
	return w
}

// Close cancels everything in progress and waits for it to return.
func (w *realtime) Close() {
	w.Clients.Close()
	w.stalls.Close()
}

// Stalled returns the total time for which this process has been stalled.
func (w *realtime) Stalled() time.Duration { return w.stalls.Stalled() }

// Inject implements World. Each lane has a goroutine of its own.
func (w *realtime) Inject(lane string, act Action, done func(Injected)) {
	actions, known := w.lanes[lane]
	if !known {
		actions = w.serve(func() workload.Client { return nil })
		w.lanes[lane] = actions
	}
	select {
	case actions <- func(workload.Client) {
		injected := w.act(act)
		if lane != logsLane {
			w.writer.disturb(time.Now())
		}
		w.Wake(func() { done(injected) })
	}:
	case <-w.ended.Done():
	}
}

// Observe implements World.
func (w *realtime) Observe(done func(Round)) {
	w.workers.Go(func() {
		resume := w.PauseStatus(w.ended)
		round := Round{Nodes: w.queryStatuses(w.ended), Present: names(w.cluster)}
		resume()
		if supervised, ok := w.cluster.(cluster.Supervised); ok {
			round.Failure = supervised.Failure()
		}
		w.Wake(func() { done(round) })
	})
}

// PauseStatus implements primitive.StatusPauser.
func (w *realtime) PauseStatus(ctx context.Context) (resume func()) {
	select {
	case w.polling <- struct{}{}:
		return func() { <-w.polling }
	case <-ctx.Done():
		return func() {}
	}
}

func (w *realtime) act(act Action) (injected Injected) {
	injected.Start = w.Now()
	stalled := w.Stalled()
	defer func() {
		if p := recover(); p != nil {
			injected.Err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
		}
		injected.End, injected.Stalled = w.Now(), w.Stalled()-stalled
	}()
	injected.Err = act(w.ended, w.cluster, w)
	return injected
}

// queryStatuses requests the status of all current nodes concurrently, and returns the responses in node order.
func (w *realtime) queryStatuses(ctx context.Context) []record.Observation {
	traits := cluster.TraitsOf(w.cluster)
	timeout := w.status.get(traits)
	begun := time.Now()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	nodes := w.cluster.Nodes()
	round := make([]record.Observation, len(nodes))
	var asked sync.WaitGroup
	for i, node := range nodes {
		asked.Go(func() {
			before := w.Now()
			round[i] = w.observe(ctx, node)
			round[i].Asked, round[i].Time, round[i].Wiped = before, w.Now(), node.Wiped
			if traits.Leader {
				w.status.record(node.ID, begun, timeout, round[i].Error != "" && time.Since(begun) >= timeout)
			}
		})
	}
	asked.Wait()
	return stillPresent(round, w.cluster.Nodes())
}

// stillPresent drops the responses of nodes that were removed or wiped during the request, because such a response may
// be from before or after the change.
func stillPresent(round []record.Observation, now []cluster.Node) []record.Observation {
	return slices.DeleteFunc(round, func(o record.Observation) bool {
		return !slices.ContainsFunc(now, func(n cluster.Node) bool { return n.ID == o.Node && n.Wiped == o.Wiped })
	})
}

// Leaders implements nemesis.View.
func (w *realtime) Leaders(ctx context.Context) []string { return leaders(w.queryStatuses(ctx)) }

// Ask implements nemesis.Observer.
func (w *realtime) Ask(ctx context.Context, node string) (nemesis.Standing, error) {
	for _, n := range w.cluster.Nodes() {
		if n.ID != node {
			continue
		}
		response := w.observe(ctx, n)
		if response.Error != "" {
			return nemesis.Standing{}, errors.New(response.Error)
		}
		return nemesis.Standing{Leader: response.Leader, Commit: response.Commit, Applied: response.Applied,
			Term: response.Term}, nil
	}
	return nemesis.Standing{}, fmt.Errorf("there is no %s", node)
}

var _ interface {
	nemesis.View
	nemesis.Observer
} = (*realtime)(nil)

// AwaitLeader waits until all nodes of a cluster follow one leader, and returns it.
func AwaitLeader(ctx context.Context, c cluster.Cluster, nodes systems.Connection) (string, error) {
	bound := max(leaderBound, cluster.TraitsOf(c).Start)
	ctx, cancel := context.WithTimeout(ctx, bound)
	defer cancel()
	world := newRealtime(ctx, c, observeTimeout, nodes.Client, nodes.Observe)
	defer world.Close()
	for {
		round := world.queryStatuses(ctx)
		why := disagreement(round)
		if why.none() {
			return round[0].Leader, nil
		}
		select {
		case <-time.After(pollInterval):
		case <-ctx.Done():
			return "", fmt.Errorf("no leader within %v: %s", bound, why.text)
		}
	}
}
