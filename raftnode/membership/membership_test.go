package membership

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/raftnode/api"
	"coup/raftnode/raft"
	"coup/raftnode/replica"
	"coup/raftnode/store"
)

// A town fakes the other nodes, whose responses the test controls.
type town struct {
	asked   atomic.Int64 // number of membership queries
	mu      sync.Mutex
	nodes   map[raft.NodeID]func() (api.Status, error)
	members func() (api.Configuration, error)
}

func (w *town) Status(_ context.Context, id raft.NodeID) (api.Status, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if ask := w.nodes[id]; ask != nil {
		return ask()
	}
	return api.Status{}, errors.New("connection refused")
}

func (w *town) Members(_ context.Context, cluster uint64) (api.Configuration, error) {
	w.asked.Add(1)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.members == nil {
		return api.Configuration{}, errors.New("nobody leads")
	}
	c, err := w.members()
	if err == nil && apart(cluster, c.Cluster) {
		return api.Configuration{}, errors.New("another cluster's")
	}
	return c, err
}

func (w *town) set(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
}

func (w *town) says(id raft.NodeID, phase api.Phase, founders ...raft.NodeID) {
	w.set(func() {
		w.nodes[id] = func() (api.Status, error) {
			return api.Status{ID: id, Phase: phase, Founders: founders}, nil
		}
	})
}

func (w *town) leads(index uint64, c raft.Configuration) {
	w.set(func() {
		w.members = func() (api.Configuration, error) {
			return api.Configuration{Configuration: c, Index: index, Committed: true, Term: 7, Leader: "n2", Node: "n2"}, nil
		}
	})
}

func newTown() *town { return &town{nodes: make(map[raft.NodeID]func() (api.Status, error))} }

var three = []raft.NodeID{"n1", "n2", "n3"}

// beginning runs Begin in the background and returns a channel for its result.
func beginning(t *testing.T, n *Node, s store.Store) <-chan error {
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	done := make(chan struct{})
	go func() { defer close(done); ended <- n.Begin(ctx, s) }()
	t.Cleanup(func() { cancel(); <-done })
	return ended
}

func options(w *town, change func(*Options)) Options {
	o := Options{ID: "n1", Peers: w, Every: time.Millisecond}
	change(&o)
	return o
}

func founder(o *Options) { o.Founders = three }
func joiner(o *Options)  { o.Join = true }

func waitsFor(t *testing.T, n *Node, what string) {
	t.Helper()
	require.Eventually(t, func() bool {
		standing, begun := n.Standing(replica.Status{})
		return !begun && bytes.Contains([]byte(standing.Waiting), []byte(what))
	}, 20*time.Second, time.Millisecond, what)
}

// blank reports whether nothing has been stored.
func blank(t *testing.T, s store.Store) bool {
	st, err := s.Load()
	require.NoError(t, err)
	return st.HardState == raft.HardState{} && len(st.Base.Configuration.Voters) == 0
}

// Three nodes that are started together bootstrap a cluster. None begins before all have stored the configuration, so a
// node that has begun is evidence that a founder with an empty disk has lost its data.
func TestFoundersBeginTogether(t *testing.T) {
	w, s := newTown(), store.NewMemory()
	o := options(w, founder)
	o.Addresses = map[raft.NodeID]string{"n1": "h1"}
	n := New(o)
	ended := beginning(t, n, s)
	waitsFor(t, n, "n2 does not respond; n3 does not respond")
	w.says("n2", api.PhaseBlank, three...)
	w.says("n3", api.PhaseBlank, "n1", "n3")
	waitsFor(t, n, "n3 was started with different initial members: [n1 n3]")
	w.says("n3", api.PhaseJoining)
	waitsFor(t, n, "n3 is not an initial member")
	w.set(func() { w.nodes["n3"] = func() (api.Status, error) { return api.Status{ID: "n9"}, nil } })
	waitsFor(t, n, "expected node n3 at its address, but found n9")
	standing, _ := n.Standing(replica.Status{})
	require.Equal(t, api.PhaseBlank, standing.Phase)
	require.Equal(t, three, standing.Founders)

	w.says("n3", api.PhaseBlank, three...)
	waitsFor(t, n, "n2 has not yet recorded that it is an initial member")
	standing, _ = n.Standing(replica.Status{})
	require.Equal(t, api.PhaseFounded, standing.Phase)
	require.Equal(t, three, standing.Founders)
	w.says("n2", api.PhaseFounded, three...)
	waitsFor(t, n, "n3 has not yet recorded that it is an initial member")
	w.says("n3", api.PhaseFounded, three...)
	require.NoError(t, <-ended)
	st, err := s.Load()
	require.NoError(t, err)
	require.Equal(t, raft.Configuration{Voters: three, Addresses: o.Addresses}, st.Base.Configuration)
	_, begun := n.Standing(replica.Status{})
	require.True(t, begun)
}

// A founder that was stopped before the others began finds that they have begun, and continues.
func TestFounderThatIsLateBeginsOnItsOwnDisk(t *testing.T) {
	w, s := newTown(), store.NewMemory()
	require.NoError(t, s.Bootstrap(raft.Base{Configuration: raft.Configuration{Voters: three}}))
	n := New(options(w, func(*Options) {}))
	ended := beginning(t, n, s)
	waitsFor(t, n, "n2 does not respond; n3 does not respond")
	w.says("n2", api.PhaseMember)
	require.NoError(t, <-ended)
}

// Founders with identical flags may bootstrap several clusters, so names and addresses do not identify a cluster. The
// first founder assigns the cluster number and makes it durable before any other founder stores it.
func TestFoundersNoteOneNumber(t *testing.T) {
	says := func(w *town, id raft.NodeID, phase api.Phase, cluster uint64) {
		w.set(func() {
			w.nodes[id] = func() (api.Status, error) {
				return api.Status{ID: id, Phase: phase, Founders: three, Cluster: cluster}, nil
			}
		})
	}
	begin := func(w *town, id raft.NodeID) (*Node, store.Store, <-chan error) {
		o := options(w, founder)
		o.ID, o.Cluster = id, 71
		n, s := New(o), store.NewMemory()
		return n, s, beginning(t, n, s)
	}
	noted := func(s store.Store, cluster uint64) {
		t.Helper()
		st, err := s.Load()
		require.NoError(t, err)
		require.Equal(t, raft.Configuration{Voters: three, Cluster: cluster}, st.Base.Configuration)
	}
	t.Run("the first", func(t *testing.T) {
		w := newTown()
		says(w, "n2", api.PhaseBlank, 72)
		says(w, "n3", api.PhaseBlank, 73)
		n, s, ended := begin(w, "n1")
		waitsFor(t, n, "n2 has not yet recorded")
		says(w, "n2", api.PhaseFounded, 71)
		says(w, "n3", api.PhaseMember, 74)
		waitsFor(t, n, "the node at the address of n3 belongs to another cluster")
		says(w, "n3", api.PhaseFounded, 71)
		require.NoError(t, <-ended)
		noted(s, 71)
	})
	t.Run("another", func(t *testing.T) {
		w := newTown()
		says(w, "n1", api.PhaseBlank, 72)
		says(w, "n3", api.PhaseBlank, 73)
		n, s, ended := begin(w, "n2")
		waitsFor(t, n, "n1 to assign the cluster ID")
		require.True(t, blank(t, s))
		says(w, "n1", api.PhaseFounded, 72)
		waitsFor(t, n, "n3 has not yet recorded")
		says(w, "n3", api.PhaseFounded, 72)
		require.NoError(t, <-ended)
		noted(s, 72)
	})
	t.Run("the first, whose disk was lost meanwhile", func(t *testing.T) {
		w := newTown()
		says(w, "n2", api.PhaseFounded, 70)
		says(w, "n3", api.PhaseFounded, 70)
		_, s, ended := begin(w, "n1")
		require.NoError(t, <-ended)
		noted(s, 70)
	})
	t.Run("with an earlier version", func(t *testing.T) {
		w := newTown()
		says(w, "n2", api.PhaseBlank, 72)
		says(w, "n3", api.PhaseBlank, 0)
		n, s, _ := begin(w, "n1")
		waitsFor(t, n, "n2 has not yet recorded")
		noted(s, 0)
	})
}

// A sole founder creates a different cluster each time, because it cannot know whether one existed before.
func TestSoleFounderGivesItsOwnNumber(t *testing.T) {
	for _, cluster := range []uint64{7, 8} {
		s := store.NewMemory()
		o := options(newTown(), func(o *Options) { o.Founders, o.Cluster = three[:1], cluster })
		require.NoError(t, New(o).Begin(t.Context(), s))
		st, err := s.Load()
		require.NoError(t, err)
		require.Equal(t, cluster, st.Base.Configuration.Cluster)
	}
}

// A joining node belongs to the cluster that allowed it to begin, even before it is added. It must not give another
// cluster the votes that it has to withhold from this one.
func TestNewcomerIsOfTheClusterThatLetItBegin(t *testing.T) {
	w, s := newTown(), store.NewMemory()
	w.leads(6, raft.Configuration{Voters: three[1:], Cluster: 7})
	require.NoError(t, New(options(w, joiner)).Begin(t.Context(), s))
	st, err := s.Load()
	require.NoError(t, err)
	require.Equal(t, raft.Configuration{Cluster: 7}, st.Base.Configuration)

	// The process exited before it stored the term. The cluster number remains valid, and other clusters are ignored.
	half := store.NewMemory()
	require.NoError(t, half.Bootstrap(raft.Base{Configuration: raft.Configuration{Cluster: 8}}))
	n := New(options(w, joiner))
	ended := beginning(t, n, half)
	waitsFor(t, n, "another cluster's")
	w.leads(9, raft.Configuration{Voters: three[1:], Cluster: 8})
	require.NoError(t, <-ended)
}

// A sole founder bootstraps at once, and a node that has begun before queries no other node.
func TestWhoAsksNobody(t *testing.T) {
	alone := New(options(newTown(), func(o *Options) { o.Founders = []raft.NodeID{"n1"} }))
	require.NoError(t, alone.Begin(t.Context(), store.NewMemory()))
	used := store.NewMemory()
	require.NoError(t, used.Bootstrap(raft.Base{Configuration: raft.Configuration{Voters: three}}))
	require.NoError(t, used.Save(&raft.HardState{Term: 1}, nil))
	require.NoError(t, New(options(newTown(), joiner)).Begin(t.Context(), used))
	require.ErrorIs(t, New(options(newTown(), func(*Options) {})).Begin(t.Context(), store.NewMemory()), errBlank)
}

// The central guarantee: an initial member that lost its disk does not begin as a member, because it may have voted. It
// waits to be removed, and then begins with an empty log in the leader's term.
func TestFounderWithAWipedDiskDoesNotBegin(t *testing.T) {
	w, s := newTown(), store.NewMemory()
	w.says("n2", api.PhaseMember)
	n := New(options(w, founder))
	ended := beginning(t, n, s)
	waitsFor(t, n, "a leader to confirm that n1 is not a member: nobody leads")
	w.leads(4, raft.Configuration{Voters: three})
	waitsFor(t, n, "n1 to be removed")
	standing, _ := n.Standing(replica.Status{})
	require.Equal(t, api.PhaseJoining, standing.Phase)
	require.Empty(t, standing.Founders)
	w.leads(5, raft.Configuration{Voters: three[1:], Outgoing: three})
	waitsFor(t, n, "n1 to be removed")
	w.set(func() {
		w.members = func() (api.Configuration, error) {
			return api.Configuration{Voters: three[1:], Index: 6}, nil
		}
	})
	waitsFor(t, n, "a membership change to finish")
	require.True(t, blank(t, s))
	w.leads(6, raft.Configuration{Voters: three[1:]})
	require.NoError(t, <-ended)
	st, err := s.Load()
	require.NoError(t, err)
	require.Equal(t, raft.HardState{Term: 7, Joined: 6}, st.HardState)
	require.Empty(t, st.Base.Configuration.Voters)

	// After a restart the node remembers that it may begin, regardless of the current configuration and of its flags.
	w.leads(8, raft.Configuration{Voters: three})
	for _, how := range []func(*Options){joiner, founder} {
		require.NoError(t, New(options(w, how)).Begin(t.Context(), s))
	}
}

// A node that was added before it first ran may begin if it is a learner that its leader has not heard from. Catches a
// node that begins although it may have voted, or although its leader expects the log of an earlier disk.
func TestLearnerThatWasAddedBeforeItRanBegins(t *testing.T) {
	w, s := newTown(), store.NewMemory()
	n := New(options(w, joiner))
	heard := func(id raft.NodeID, term, match uint64) {
		progress := map[raft.NodeID]raft.PeerProgress{"n1": {Match: match}}
		w.set(func() {
			said := api.Status{ID: id, Term: term, Progress: progress}
			w.nodes["n2"] = func() (api.Status, error) { return said, nil }
		})
	}
	heard("n2", 7, 0)
	w.leads(5, raft.Configuration{Voters: three})
	ended := beginning(t, n, s)
	waitsFor(t, n, "n1 to be removed")
	w.leads(6, raft.Configuration{Voters: three[1:], Outgoing: three, LearnersNext: three[:1]})
	asked := func() {
		before := w.asked.Load()
		require.Eventually(t, func() bool { return w.asked.Load() > before+2 }, 20*time.Second, time.Millisecond)
		require.True(t, blank(t, s))
	}
	asked()
	learner := raft.Configuration{Voters: three[1:], Learners: three[:1]}
	for _, not := range []func(){
		func() { heard("n2", 7, 3) }, func() { heard("n2", 8, 0) }, func() { heard("n3", 7, 0) },
		func() { w.set(func() { delete(w.nodes, "n2") }) },
	} {
		not()
		w.leads(7, learner)
		asked()
	}
	heard("n2", 7, 0)
	require.NoError(t, <-ended)
	st, err := s.Load()
	require.NoError(t, err)
	require.Equal(t, raft.HardState{Term: 7, Joined: 7}, st.HardState)
}

// Catches a read-only peer that waits to be removed because it was added before it ran.
func TestReadOnlyPeerThatWasAddedBeforeItRanBegins(t *testing.T) {
	w, s := newTown(), store.NewMemory()
	w.leads(7, raft.Configuration{Voters: three[1:], ReadOnly: three[:1]})
	require.NoError(t, New(options(w, joiner)).Begin(t.Context(), s))
	st, err := s.Load()
	require.NoError(t, err)
	require.Equal(t, raft.HardState{Term: 7, Joined: 7}, st.HardState)
}

// A partitioned leader adds a node at an index far beyond the commit index, and the next leader adds it again. The node
// must not withhold its vote until the log reaches the first index: without that vote there may be no leader, and so
// the log would never grow.
func TestNewcomerVotesWhateverBecameOfWhoAddedIt(t *testing.T) {
	w, s := newTown(), store.NewMemory()
	w.leads(0, raft.Configuration{Voters: three[1:]})
	require.NoError(t, New(options(w, joiner)).Begin(t.Context(), s))
	r, err := raft.New(raft.Config{ID: "n1", Storage: s})
	require.NoError(t, err)
	step := func(m raft.Message) raft.Message {
		m.To = "n1"
		require.NoError(t, r.Step(m))
		ready, err := r.Ready()
		require.NoError(t, err)
		require.NoError(t, s.Save(ready.HardState, ready.Entries))
		r.Advance()
		return ready.Messages[0]
	}
	step(raft.Message{Type: raft.MsgHeartbeat, From: "n3", Term: 7, Epoch: 1000})
	e := raft.Entry{Index: 1, Term: 8, Type: raft.EntryConfiguration,
		Data: raft.EncodeConfiguration(raft.Configuration{Voters: three})}
	e.Checksum = raft.NextChecksum(0, e)
	require.False(t, step(raft.Message{Type: raft.MsgAppend, From: "n2", Term: 8, Epoch: 1, Entries: []raft.Entry{e}}).
		Reject)
	for range raft.DefaultElectionTicks {
		r.Tick()
	}
	require.False(t, step(raft.Message{Type: raft.MsgVote, From: "n2", Term: 9, Index: 1, LogTerm: 8}).Reject)
}

// Bootstrapping a directory that was initialized by joining must fail, not silently drop the initial members.
func TestHalfBegunDirectoryIsNotFounded(t *testing.T) {
	s := store.NewMemory()
	require.NoError(t, s.Bootstrap(raft.Base{}))
	n := New(options(newTown(), func(o *Options) { o.Founders = []raft.NodeID{"n1"} }))
	require.ErrorIs(t, n.Begin(t.Context(), s), store.ErrNotEmpty)
}

// The reason for waiting is logged, but not on every query.
func TestWaitingIsLoggedNowAndThen(t *testing.T) {
	var log bytes.Buffer
	o := options(newTown(), joiner)
	o.Logger, o.Remind = slog.New(slog.NewTextHandler(&log, nil)), time.Hour
	n := New(o)
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	require.ErrorIs(t, n.Begin(ctx, store.NewMemory()), context.DeadlineExceeded)
	require.Equal(t, 1, bytes.Count(log.Bytes(), []byte("nobody leads")), log.String())
}

// watched is a fake replica whose status the test controls.
type watched struct {
	mu     sync.Mutex
	state  replica.Status
	paused bool
}

func (r *watched) Status(context.Context) (replica.Status, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.state, nil
}

func (r *watched) Pause(p bool) { r.set(func() { r.paused = p }) }

func (r *watched) set(change func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change()
}

// A node that waits to be added reports that, and is not mistaken for a removed node. A removed node knows of its
// removal, reports how to rejoin, and stays silent until it is a member again, even if no leader is left to confirm
// that.
func TestStandingFollowsTheCluster(t *testing.T) {
	w, s := newTown(), store.NewMemory()
	without, with := raft.Configuration{Voters: three[1:]}, raft.Configuration{Voters: three}
	w.leads(6, without)
	o := options(w, joiner)
	o.Disagreements = func(c raft.Configuration) []string { return []string{"--peers"} }
	n := New(o)
	standing, begun := n.Standing(replica.Status{})
	require.Equal(t, api.Standing{}, standing, "nothing is known before the disk was looked at")
	require.False(t, begun)
	require.NoError(t, n.Begin(t.Context(), s))
	r := &watched{}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { defer close(done); n.Watch(ctx, r) }()
	t.Cleanup(func() { cancel(); <-done })
	stands := func(phase api.Phase, waiting string, paused bool) {
		t.Helper()
		require.Eventually(t, func() bool {
			st, _ := r.Status(ctx)
			standing, begun := n.Standing(st)
			r.mu.Lock()
			defer r.mu.Unlock()
			return begun && standing.Phase == phase && bytes.Contains([]byte(standing.Waiting), []byte(waiting)) &&
				(waiting != "" || standing.Waiting == "") && r.paused == paused
		}, 20*time.Second, time.Millisecond)
	}
	stands(api.PhaseOutside, "n1 to be added", false)
	w.leads(8, raft.Configuration{Voters: three[1:], Learners: three[:1]})
	stands(api.PhaseOutside, "the leader n2 to send the log", false)
	r.set(func() {
		r.state.Configuration, r.state.ConfigurationIndex, r.state.Leader, r.state.LastIndex = with, 8, "n2", 9
	})
	stands(api.PhaseMember, "", false)
	standing, _ = n.Standing(r.state)
	require.Equal(t, []string{"--peers"}, standing.Disagreements)

	r.set(func() { r.state.Leader = "" })
	w.set(func() { w.members = nil })
	stands(api.PhaseMember, "a leader: nobody leads", false)
	w.leads(12, without)
	stands(api.PhaseRemoved, "was removed from the cluster", true)
	w.set(func() { w.members = nil })
	r.set(func() { r.state.ConfigurationIndex = 14 })
	stands(api.PhaseMember, "a leader: nobody leads", false)
	w.leads(15, without)
	stands(api.PhaseRemoved, "was removed from the cluster", true)
	w.leads(16, with)
	stands(api.PhaseMember, "the leader n2", false)

	// If a leader replicates to the node, the report of its removal was wrong.
	w.leads(17, without)
	stands(api.PhaseRemoved, "was removed from the cluster", true)
	r.set(func() { r.state.Leader = "n3" })
	stands(api.PhaseMember, "", false)

	// A cluster that was founded before cluster numbers existed is different from any cluster that has one.
	numbered := without
	numbered.Cluster = 7
	w.leads(18, numbered)
	r.set(func() { r.state.Leader = "" })
	stands(api.PhaseMember, "n2 leads another cluster", false)
}

// A read-only peer never hears from a leader, which does not mean that it was removed. If it is removed, it still finds
// out.
func TestReadOnlyPeerFindsOutThatItWasRemoved(t *testing.T) {
	w, s := newTown(), store.NewMemory()
	require.NoError(t, s.Bootstrap(raft.Base{}))
	require.NoError(t, s.Save(&raft.HardState{Term: 3}, nil))
	fed := raft.Configuration{Voters: three[1:], ReadOnly: three[:1]}
	w.leads(6, fed)
	n := New(options(w, joiner))
	require.NoError(t, n.Begin(t.Context(), s))
	r := &watched{}
	r.state.Configuration, r.state.ConfigurationIndex, r.state.LastIndex = fed, 6, 9
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { defer close(done); n.Watch(ctx, r) }()
	t.Cleanup(func() { cancel(); <-done })
	standing, _ := n.Standing(r.state)
	require.Equal(t, api.Standing{Phase: api.PhaseMember}, standing)
	w.leads(10, raft.Configuration{Voters: three[1:]})
	require.Eventually(t, func() bool {
		standing, _ := n.Standing(r.state)
		return standing.Phase == api.PhaseRemoved
	}, 20*time.Second, time.Millisecond)
}
