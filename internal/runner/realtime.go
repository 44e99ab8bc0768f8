package runner

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"coup/checker"
	"coup/cluster"
	"coup/nemesis"
	"coup/workload"
)

// observeTimeout bounds one status request, unless patience gives it longer.
const observeTimeout = 400 * time.Millisecond

// realtime is the World of real nodes. Beside those of its clients it has a goroutine for each lane of actions, and for
// each status request.
type realtime struct {
	*Clients
	cluster cluster.Cluster
	observe func(ctx context.Context, node cluster.Node) checker.Observation
	lanes   map[string]chan task // used only by the loop's goroutine
	still   *standstill
}

// newRealtime starts the clock. The World ends with ctx.
func newRealtime(ctx context.Context, c cluster.Cluster, opTimeout time.Duration, connect func() workload.Client,
	observe func(context.Context, cluster.Node) checker.Observation) *realtime {
	clients := NewClients(ctx, opTimeout, connect)
	return &realtime{Clients: clients, cluster: c, observe: observe, lanes: map[string]chan task{},
		still: watchStandstill(clients.start)}
}

// Close ends all that is under way and waits for it.
func (w *realtime) Close() {
	w.Clients.Close()
	w.still.Close()
}

// Stalled is for how long this process stood still so far.
func (w *realtime) Stalled() time.Duration { return w.still.Stalled() }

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
		w.Wake(func() { done(injected) })
	}:
	case <-w.ended.Done():
	}
}

// Observe implements World.
func (w *realtime) Observe(done func(Round)) {
	w.workers.Go(func() {
		round := Round{Nodes: w.ask(w.ended), Present: names(w.cluster)}
		if watcher, ok := w.cluster.(cluster.ExitReporter); ok {
			round.Deaths = watcher.Unexpected()
		}
		w.Wake(func() { done(round) })
	})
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

// patience is how long a node may take to say what it is. One whose successor takes long is asked by a client program,
// which has to connect.
func patience(t cluster.Traits) time.Duration {
	return max(observeTimeout, min(t.Failover/10, time.Second))
}

// ask requests the status of all present nodes at once. The answers are in the order of the nodes.
func (w *realtime) ask(ctx context.Context) []checker.Observation {
	ctx, cancel := context.WithTimeout(ctx, patience(cluster.TraitsOf(w.cluster)))
	defer cancel()
	nodes := w.cluster.Nodes()
	round := make([]checker.Observation, len(nodes))
	var asked sync.WaitGroup
	for i, node := range nodes {
		asked.Go(func() {
			before := w.Now()
			round[i] = w.observe(ctx, node)
			round[i].Asked, round[i].Time, round[i].Wiped = before, w.Now(), node.Wiped
		})
	}
	asked.Wait()
	return standing(round, w.cluster.Nodes())
}

// standing drops the answers of nodes that have left since, or whose disk was emptied. It is not
// known whether such an answer is from before.
func standing(round []checker.Observation, now []cluster.Node) []checker.Observation {
	return slices.DeleteFunc(round, func(o checker.Observation) bool {
		return !slices.ContainsFunc(now, func(n cluster.Node) bool { return n.ID == o.Node && n.Wiped == o.Wiped })
	})
}

// Leaders implements nemesis.View.
func (w *realtime) Leaders(ctx context.Context) []string { return leaders(w.ask(ctx)) }

// Ask implements nemesis.Observer.
func (w *realtime) Ask(ctx context.Context, node string) (nemesis.Standing, error) {
	for _, n := range w.cluster.Nodes() {
		if n.ID != node {
			continue
		}
		said := w.observe(ctx, n)
		if said.Error != "" {
			return nemesis.Standing{}, errors.New(said.Error)
		}
		return nemesis.Standing{Leader: said.Leader, Commit: said.Commit, Applied: said.Applied}, nil
	}
	return nemesis.Standing{}, fmt.Errorf("there is no %s", node)
}

var _ interface {
	nemesis.View
	nemesis.Observer
} = (*realtime)(nil)
