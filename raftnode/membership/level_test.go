package membership

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/raftnode/api"
	"coup/raftnode/fsm"
	"coup/raftnode/raft"
	"coup/raftnode/replica"
	"coup/raftnode/store"
)

// leading fakes the replica of a leader of n1, n2 and a read-only n3. Its state starts at the first feature level.
type leading struct {
	level atomic.Uint64
	asked atomic.Int64
}

func (l *leading) Status(context.Context) (replica.Status, error) {
	l.asked.Add(1)
	return replica.Status{Level: l.level.Load(), Role: raft.Leader, Configuration: raft.Configuration{
		Voters: []raft.NodeID{"n1", "n2"}, ReadOnly: []raft.NodeID{"n3"},
	}}, nil
}

func (l *leading) Raise(_ context.Context, level uint64) error {
	l.level.Store(level)
	return nil
}

// Catches entries that a member with an older version cannot apply, even if that member is read-only.
func TestRulesChangeOnceAllMembersKnowThem(t *testing.T) {
	w := newTown()
	knows := func(id raft.NodeID, level uint64) {
		w.set(func() {
			w.nodes[id] = func() (api.Status, error) { return api.Status{ID: id, LatestLevel: level}, nil }
		})
	}
	r := &leading{}
	r.level.Store(fsm.FirstLevel)
	done := make(chan struct{})
	go func() {
		defer close(done)
		New(options(w, func(*Options) {})).KeepLevel(t.Context(), r)
	}()
	stays := func() {
		t.Helper()
		for asked := r.asked.Load(); r.asked.Load() < asked+3; {
			time.Sleep(time.Millisecond)
		}
		require.EqualValues(t, fsm.FirstLevel, r.level.Load())
	}
	knows("n2", fsm.LatestLevel)
	stays() // n3 does not respond
	knows("n3", 0)
	stays() // an older version
	knows("n3", fsm.LatestLevel+1)
	<-done
	require.EqualValues(t, fsm.LatestLevel, r.level.Load())
}

// Catches a new cluster that stays at an old feature level until a founder that died right after bootstrap returns.
func TestNewClusterBeginsAtTheLatestLevel(t *testing.T) {
	w := newTown()
	for _, id := range []raft.NodeID{"n2", "n3"} {
		w.set(func() {
			w.nodes[id] = func() (api.Status, error) {
				said := api.Status{ID: id, LatestLevel: fsm.LatestLevel}
				said.Phase, said.Founders, said.Cluster = api.PhaseFounded, []raft.NodeID{"n1", "n2", "n3"}, 7
				return said, nil
			}
		})
	}
	n := New(options(w, func(o *Options) { o.Founders = []raft.NodeID{"n1", "n2", "n3"} }))
	require.NoError(t, n.Begin(t.Context(), store.NewMemory()))
	w.set(func() { delete(w.nodes, "n2") })
	r := &leading{}
	r.level.Store(fsm.FirstLevel)
	n.KeepLevel(t.Context(), r)
	require.EqualValues(t, fsm.LatestLevel, r.level.Load())
}
