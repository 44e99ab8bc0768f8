package runner

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/cluster"
	"coup/history"
	"coup/internal/results/rundir"
	"coup/nemesis"
	"coup/systems"
	"coup/systems/raftnode"
	"coup/workload"
)

// clientFunc adapts a function to a client.
type clientFunc func(ctx context.Context, op workload.Op) history.Event

func (f clientFunc) Do(ctx context.Context, op workload.Op) history.Event { return f(ctx, op) }

// A liveCluster has two nodes, and the second never responds.
type liveCluster struct{ fakeCluster }

func (liveCluster) Nodes() []cluster.Node { return []cluster.Node{{ID: "n1"}, {ID: "n2"}} }

func (liveCluster) Unexpected() []cluster.Death { return []cluster.Death{{Node: "n2"}} }

func newTestWorld(t *testing.T, connect func() workload.Client) *realtime {
	t.Helper()
	w := newRealtime(t.Context(), liveCluster{}, 50*time.Millisecond, connect,
		func(ctx context.Context, node cluster.Node) record.Observation {
			if node.ID == "n1" {
				return record.Observation{Node: "n1", Role: "leader", Term: 3, Leader: "n1", Reigns: []record.Leadership{{Term: 3}}}
			}
			<-ctx.Done()
			return record.Observation{Node: node.ID, Error: ctx.Err().Error()}
		})
	t.Cleanup(w.Close)
	return w
}

// waitFor runs the World until happened returns true.
func waitFor(t *testing.T, w *realtime, happened func() bool) {
	t.Helper()
	bound := w.Now() + 10*time.Second
	for !happened() {
		require.True(t, w.Wait(bound))
		require.Less(t, w.Now(), bound)
	}
}

func answer(kind history.Type) clientFunc {
	return func(_ context.Context, op workload.Op) history.Event {
		e := op.Invocation(0)
		e.Type = kind
		return e
	}
}

// Catches a client that is shared between processes, or reused after an unknown outcome.
func TestEachProcessHasAClientOfItsOwn(t *testing.T) {
	var made atomic.Int32
	kinds := []history.Type{history.OK, history.Fail, history.Info}
	w := newTestWorld(t, func() workload.Client {
		made.Add(1)
		calls := 0
		return clientFunc(func(ctx context.Context, op workload.Op) history.Event {
			calls++
			return answer(kinds[calls-1])(ctx, op)
		})
	})
	for process := range 2 {
		for _, want := range kinds {
			var got *Completion
			asked := w.Now()
			w.Submit(workload.Op{Process: process, F: history.Read, Key: "k"}, func(c Completion) { got = &c })
			require.Nil(t, got, "done is called from Wait alone")
			waitFor(t, w, func() bool { return got != nil })
			require.Equal(t, want, got.Type)
			require.GreaterOrEqual(t, got.Time, asked)
			require.LessOrEqual(t, got.Time, w.Now())
		}
	}
	require.EqualValues(t, 2, made.Load())
	require.Empty(t, w.processes)
}

// Catches an operation without a timeout, and a panic that aborts the run and its cleanup.
func TestAnOperationThatHangsOrPanics(t *testing.T) {
	w := newTestWorld(t, func() workload.Client {
		return clientFunc(func(ctx context.Context, op workload.Op) history.Event {
			if op.Key == "panic" {
				panic("nil map")
			}
			<-ctx.Done()
			return answer(history.Info)(ctx, op)
		})
	})
	done := map[string]Completion{}
	for process, key := range []string{"hang", "panic"} {
		w.Submit(workload.Op{Process: process, F: history.Write, Key: key, Value: history.Int(1)},
			func(c Completion) { done[key] = c })
	}
	waitFor(t, w, func() bool { return len(done) == 2 })
	require.NoError(t, done["hang"].Broken)
	require.ErrorContains(t, done["panic"].Broken, "nil map")
	require.Equal(t, history.Info, done["panic"].Type, "it may have been sent")
	require.Equal(t, history.Value(history.Int(1)), done["panic"].Value)
}

// Catches a fault that blocks clients, faults that overlap, and a nemesis that dies silently.
func TestInject(t *testing.T) {
	w := newTestWorld(t, func() workload.Client { return answer(history.OK) })
	release := make(chan struct{})
	var order []string
	w.Inject("", func(context.Context, cluster.Cluster, nemesis.View) error {
		<-release
		return errors.New("half-way")
	}, func(i Injected) {
		order = append(order, i.Err.Error())
		require.GreaterOrEqual(t, i.End, i.Start)
	})
	w.Inject("", func(context.Context, cluster.Cluster, nemesis.View) error { panic("boom") }, func(i Injected) {
		require.ErrorContains(t, i.Err, "panic: boom")
		order = append(order, "panic")
	})
	answered := false
	w.Submit(workload.Op{F: history.Read}, func(Completion) { answered = true })
	waitFor(t, w, func() bool { return answered })
	require.Empty(t, order)
	close(release)
	waitFor(t, w, func() bool { return len(order) == 2 })
	require.Equal(t, []string{"half-way", "panic"}, order)
}

// Catches an unresponsive node that hides the responses of the others.
func TestObserve(t *testing.T) {
	w := newTestWorld(t, nil)
	var round *Round
	w.Observe(func(r Round) { round = &r })
	waitFor(t, w, func() bool { return round != nil })
	require.Len(t, round.Nodes, 2)
	require.Equal(t, "leader", round.Nodes[0].Role)
	require.NotEmpty(t, round.Nodes[0].Reigns)
	require.NotEmpty(t, round.Nodes[1].Error)
	require.Less(t, round.Nodes[0].Time, round.Nodes[1].Time, "each answer has its own time")
	require.Equal(t, []string{"n1"}, w.Leaders(t.Context()))
}

// Catches a second Ctrl-C that waits for a hanging fault, or a goroutine that outlives the run.
func TestClosingARealWorld(t *testing.T) {
	killCtx, hurry := context.WithCancel(t.Context())
	w := newRealtime(killCtx, liveCluster{}, time.Hour, func() workload.Client {
		return clientFunc(func(ctx context.Context, op workload.Op) history.Event {
			<-ctx.Done()
			return answer(history.Info)(ctx, op)
		})
	}, func(ctx context.Context, node cluster.Node) record.Observation {
		<-ctx.Done()
		return record.Observation{Node: node.ID, Error: ctx.Err().Error()}
	})
	never := func() { t.Error("done was called after the end") }
	w.Submit(workload.Op{F: history.Read}, func(Completion) { never() })
	w.Inject("", func(ctx context.Context, _ cluster.Cluster, _ nemesis.View) error {
		<-ctx.Done()
		return nil
	}, func(Injected) { never() })
	w.Observe(func(Round) { never() })
	hurry()
	require.False(t, w.Wait(w.Now()+time.Hour))
	w.Close()
	require.False(t, w.Wait(w.Now()+time.Hour))
}

// Catches a node that crashes after the last poll. A run whose last read crashed a node could otherwise pass.
func TestAnExitAfterTheLatestRoundCounts(t *testing.T) {
	run, err := rundir.Create(t.TempDir(), rundir.Info{Name: "run"})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, run.Close()) })
	nobody, err := raftnode.System{}.Connect(systems.Settings{}, func() []cluster.Node { return nil })
	require.NoError(t, err)
	r := &running{Options: testOptions(), Observer: Silent{}, System: raftnode.System{}, Run: run,
		cluster: liveCluster{}, exits: &exitFeed{cluster: liveCluster{}}, logs: newLogWatch(nil, run.Dir(), exitPatterns)}
	ended, end := context.WithCancel(t.Context())
	end()
	recorded := exitsOf(r.runWindow(t.Context(), ended, nobody))
	require.Len(t, recorded, 1)
	require.Equal(t, liveCluster{}.Unexpected()[0].Exit, recorded[0].Exit.Status)
}

// A shiftingCluster has a set of nodes that changes between calls.
type shiftingCluster struct {
	fakeCluster
	now *[]cluster.Node
}

func (c shiftingCluster) Nodes() []cluster.Node { return *c.now }

// Catches a response that is trusted although the node's disk has since been wiped, or the node has left.
func TestResponsesOfRemovedNodesAreIgnored(t *testing.T) {
	nodes := []cluster.Node{{ID: "n1"}, {ID: "n2", Wiped: 1}, {ID: "n3"}}
	w := newRealtime(t.Context(), shiftingCluster{now: &nodes}, time.Second, nil,
		func(_ context.Context, node cluster.Node) record.Observation {
			return record.Observation{Node: node.ID, Role: "follower", Term: 3, Leader: "n1"}
		})
	t.Cleanup(w.Close)
	response := func() (all []string) {
		for _, o := range w.queryStatuses(t.Context()) {
			all = append(all, fmt.Sprintf("%s wiped %d", o.Node, o.Wiped))
		}
		return all
	}
	require.Equal(t, []string{"n1 wiped 0", "n2 wiped 1", "n3 wiped 0"}, response())
	w.observe = func(_ context.Context, node cluster.Node) record.Observation {
		if node.ID == "n1" {
			nodes = []cluster.Node{{ID: "n1"}, {ID: "n2", Wiped: 2}}
		}
		return record.Observation{Node: node.ID, Role: "follower", Term: 3, Leader: "n1"}
	}
	require.Equal(t, []string{"n1 wiped 0"}, response())
}
