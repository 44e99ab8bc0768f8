package replica

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/raftnode/fsm"
	"coup/raftnode/raft"
	"coup/raftnode/store"
)

// group is a set of replicas with a bus in memory.
type group struct {
	t      *testing.T
	bus    *memoryBus
	names  []raft.NodeID
	nodes  map[raft.NodeID]*Replica
	stores map[raft.NodeID]*store.Memory
	seed   uint64
	cut    raft.NodeID // this node is partitioned from all others
}

func newGroup(t *testing.T, size int) *group {
	g := &group{t: t, bus: newMemoryBus(), nodes: map[raft.NodeID]*Replica{},
		stores: map[raft.NodeID]*store.Memory{}}
	for i := range size {
		g.names = append(g.names, raft.NodeID(fmt.Sprintf("n%d", i+1)))
	}
	for _, id := range g.names {
		g.stores[id] = store.NewMemory()
		g.start(id, g.stores[id])
	}
	return g
}

// stale returns the value of key k in a node's own state.
func stale(t *testing.T, r *Replica) Result {
	got, err := r.Stale("k")
	require.NoError(t, err)
	return got
}

func (g *group) start(id raft.NodeID, s store.Store) {
	g.seed++
	r, err := New(Config{ID: id, Voters: g.names, Store: s, Bus: g.bus, Seed: g.seed,
		Raft: raft.Config{ElectionTicks: 10, HeartbeatTicks: 2}})
	require.NoError(g.t, err)
	g.nodes[id] = r
	g.bus.Register(id, r.Receive)
}

func (g *group) stop(id raft.NodeID) {
	delete(g.nodes, id)
	g.bus.Unregister(id)
}

func (g *group) process() {
	for moved := true; moved; {
		for _, id := range g.names {
			if r := g.nodes[id]; r != nil {
				require.NoError(g.t, r.Process())
			}
		}
		moved = false
		for len(g.bus.transit) > 0 {
			if m := g.bus.transit[0]; g.cut != "" && (m.From == g.cut || m.To == g.cut) {
				g.bus.Drop()
				continue
			}
			g.bus.Deliver()
			moved = true
		}
	}
}

func (g *group) tick(n int) {
	for range n {
		for _, id := range g.names {
			if r := g.nodes[id]; r != nil {
				r.Tick()
			}
		}
		g.bus.Advance(50 * time.Millisecond)
		g.process()
	}
}

func (g *group) leader() *Replica {
	for range 200 {
		g.tick(1)
		for _, id := range g.names {
			if r := g.nodes[id]; r != nil && r.Status().Role == raft.Leader {
				return r
			}
		}
	}
	require.FailNow(g.t, "no leader")
	return nil
}

// answer records a callback's arguments and how often it was called.
type answer struct {
	Result
	err   error
	calls int
}

func (a *answer) done(r Result, err error) { a.Result, a.err, a.calls = r, err, a.calls+1 }

func TestWriteThenRead(t *testing.T) {
	g := newGroup(t, 3)
	leader := g.leader()
	var wrote, read answer
	leader.Propose(fsm.Command{Op: fsm.Write, Key: "k", Value: "v"}, wrote.done)
	require.Zero(t, wrote.calls, "answered before a majority has it")
	g.process()
	require.Equal(t, 1, wrote.calls)
	require.NoError(t, wrote.err)
	require.EqualValues(t, 2, wrote.Revision, "after the no-op")
	require.Equal(t, leader.Status().ID, wrote.Node)

	leader.Read("k", Linearizable, read.done)
	require.Zero(t, read.calls, "answered before leadership is confirmed")
	g.process()
	require.Equal(t, 1, read.calls)
	require.Equal(t, "v", read.Value)
	require.Equal(t, wrote.Revision, read.Revision)
	require.Equal(t, leader.Status().Term, read.Term)

	g.tick(3)
	for _, r := range g.nodes {
		require.Equal(t, "v", stale(t, r).Value)
	}
}

// Catches a session that expires early, while its client still believes that it holds a lock.
func TestSessionLastsForItsTime(t *testing.T) {
	g := newGroup(t, 1)
	leader := g.leader()
	var keeps answer // this session keeps the log's clock running
	leader.Propose(fsm.Command{Op: fsm.OpenSession, TTL: 1 << 20}, keeps.done)
	g.process()
	for phase := range timeEvery {
		var opened, used answer
		leader.Propose(fsm.Command{Op: fsm.OpenSession, TTL: 30 * leader.tick}, opened.done)
		g.process()
		g.tick(30)
		leader.Propose(fsm.Command{Op: fsm.Touch, Session: opened.Session}, used.done)
		g.process()
		require.Equal(t, fsm.OK, used.Code, phase)
		g.tick(1)
	}
}

// Catches a log clock that could not be advanced for a while and then jumps, expiring sessions that were used in the
// meantime.
func TestSessionOutlivesARefusedTime(t *testing.T) {
	g := newGroup(t, 3)
	leader := g.leader()
	var keeps, wrote, opened, used answer // the first keeps the log's clock running
	leader.Propose(fsm.Command{Op: fsm.OpenSession, TTL: 1 << 20}, keeps.done)
	for leader.sinceTime != timeEvery-5 {
		g.tick(1)
	}
	// A transfer to a node that lacks an entry lasts until it is abandoned. Meanwhile nothing is proposed.
	for _, id := range g.names {
		if id != leader.id {
			g.cut = id
		}
	}
	leader.Propose(fsm.Command{Op: fsm.Write, Key: "k"}, wrote.done)
	g.process()
	require.NoError(t, leader.Transfer(g.cut))
	for leader.Status().Transferee != "" {
		g.tick(1)
	}
	leader.Propose(fsm.Command{Op: fsm.OpenSession, TTL: 4 * leader.tick}, opened.done)
	g.process()
	require.NotZero(t, opened.Session)
	g.tick(3)
	leader.Propose(fsm.Command{Op: fsm.Touch, Session: opened.Session}, used.done)
	g.process()
	require.Equal(t, fsm.OK, used.Code)
}

// Catches sessions that expire because the whole cluster stalled, when no client could have kept them alive.
func TestSessionOutlivesAFrozenCluster(t *testing.T) {
	g := newGroup(t, 1)
	leader := g.leader()
	var opened, used answer
	leader.Propose(fsm.Command{Op: fsm.OpenSession, TTL: timeEvery * leader.tick}, opened.done)
	g.process()
	leader.Pass(100 * timeEvery)
	g.process()
	leader.Propose(fsm.Command{Op: fsm.Touch, Session: opened.Session}, used.done)
	g.process()
	require.Equal(t, fsm.OK, used.Code)
}

func TestFollowerRefusesAtOnce(t *testing.T) {
	g := newGroup(t, 3)
	leader := g.leader()
	g.tick(2)
	for id, r := range g.nodes {
		if r == leader {
			continue
		}
		var wrote, read answer
		r.Propose(fsm.Command{Op: fsm.Write, Key: "k"}, wrote.done)
		r.Read("k", Linearizable, read.done)
		for _, a := range []answer{wrote, read} {
			var notLeader *raft.NotLeaderError
			require.ErrorAs(t, a.err, &notLeader, "%s", id)
			require.Equal(t, leader.Status().ID, notLeader.Leader)
		}
	}
}

func TestReadIsRefusedAndWriteSupersededWhenLeadershipIsLost(t *testing.T) {
	g := newGroup(t, 3)
	old := g.leader()
	g.tick(3)
	oldID := old.Status().ID
	g.cut = oldID
	var wrote, read answer
	old.Propose(fsm.Command{Op: fsm.Write, Key: "k", Value: "lost"}, wrote.done)
	old.Read("k", Linearizable, read.done)
	g.tick(60)
	require.Zero(t, wrote.calls, "its fate is not known yet")
	require.Equal(t, 1, read.calls)
	var notLeader *raft.NotLeaderError
	require.ErrorAs(t, read.err, &notLeader)

	leader := g.leader()
	require.NotEqual(t, oldID, leader.Status().ID)
	var other answer
	leader.Propose(fsm.Command{Op: fsm.Write, Key: "k", Value: "kept"}, other.done)
	g.process()
	require.NoError(t, other.err)
	g.cut = ""
	g.tick(30)
	require.Equal(t, 1, wrote.calls)
	require.ErrorIs(t, wrote.err, ErrSuperseded)
	require.Equal(t, "kept", stale(t, old).Value)
	require.Equal(t, []Leadership{{Term: 1, Over: true}}, old.Status().Leaderships)
}

func TestRestartRebuildsStateFromLog(t *testing.T) {
	g := newGroup(t, 3)
	var wrote answer
	g.leader().Propose(fsm.Command{Op: fsm.Write, Key: "k", Value: "v"}, wrote.done)
	g.process()
	require.NoError(t, wrote.err)
	for _, id := range g.names {
		g.stop(id)
	}
	for _, id := range g.names {
		g.start(id, g.stores[id])
	}
	var read answer
	g.leader().Read("k", Linearizable, read.done)
	g.tick(5)
	require.Equal(t, "v", read.Value)
	require.Equal(t, wrote.Revision, read.Revision)
}

// A node without members and with an empty disk waits until it is added: it may have forgotten a vote.
func TestBlankNodeWaitsAndGivesNoVote(t *testing.T) {
	b, disk := newMemoryBus(), store.NewMemory()
	for range 2 { // the same holds after a restart
		r, err := New(Config{ID: "n4", Store: disk, Bus: b})
		require.NoError(t, err)
		for range 100 {
			r.Tick()
		}
		require.NoError(t, r.Process())
		require.Equal(t, raft.Follower, r.Status().Role)
		r.Receive(raft.Message{Type: raft.MsgVote, From: "n2", To: "n4", Term: 9, ID: 1, Index: 5, LogTerm: 8})
		require.NoError(t, r.Process())
		require.True(t, b.Drop().Reject)
	}
}

// Catches a leader whose heartbeats wait until all bulk data is written and applied.
func TestBulkDataIsDoneInTurns(t *testing.T) {
	r, err := New(Config{ID: "n1", Voters: []raft.NodeID{"n1"}, Store: store.NewMemory(), Bus: newMemoryBus()})
	require.NoError(t, err)
	for !r.Core().Leads() || r.TicksUntilWork() == 0 {
		r.Tick()
		require.NoError(t, r.Process())
	}
	const values = 8
	written := 0
	for range values {
		r.Propose(fsm.Command{Op: fsm.Write, Key: "k", Value: strings.Repeat("x", 1<<20)}, func(_ Result, err error) {
			require.NoError(t, err)
			written++
		})
	}
	for turns := 0; written < values; turns++ {
		before := written
		require.NoError(t, r.Process())
		require.LessOrEqual(t, written, before+1)
		require.Less(t, turns, 3*values)
		if written < values {
			require.Zero(t, r.TicksUntilWork(), "the next turn follows at once")
		}
	}
}

// failing is a store whose writes fail once err is set.
type failing struct {
	store.Store
	err error
}

func (f *failing) Save(hs *raft.HardState, entries []raft.Entry) error {
	if f.err != nil {
		return f.err
	}
	return f.Store.Save(hs, entries)
}

// A node whose disk write fails must not send any message that relies on the write, such as a vote.
func TestFailedWriteStopsTheNodeBeforeItSpeaks(t *testing.T) {
	b := newMemoryBus()
	disk := &failing{Store: store.NewMemory()}
	r, err := New(Config{ID: "n1", Voters: []raft.NodeID{"n1", "n2", "n3"}, Store: disk, Bus: b,
		Raft: raft.Config{ElectionTicks: 10, HeartbeatTicks: 2}})
	require.NoError(t, err)
	disk.err = errors.New("the disk is gone")
	r.Receive(raft.Message{Type: raft.MsgVote, From: "n2", To: "n1", Term: 1, ID: 1})
	require.ErrorIs(t, r.Process(), disk.err)
	require.Empty(t, b.transit)
}

// Catches a node that keeps an unbounded number of pending requests. No request in this test is ever committed or
// confirmed.
func TestWhoeverWaitsIsCounted(t *testing.T) {
	g := newGroup(t, 3)
	leader := g.leader()
	g.cut = leader.id
	refused := 0
	count := func(_ Result, err error) {
		require.ErrorIs(t, err, raft.ErrOverloaded)
		refused++
	}
	for range maxWaiting + 3 {
		leader.Propose(fsm.Command{Op: fsm.Write, Key: "k"}, count)
	}
	require.Equal(t, 3, refused)
	require.Len(t, leader.proposals, maxWaiting)
	for range maxWaiting + 3 {
		leader.Read("k", Linearizable, count)
	}
	require.Equal(t, 6, refused)
	require.Len(t, leader.asked, maxWaiting)
}
