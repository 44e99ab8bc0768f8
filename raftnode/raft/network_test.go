package raft

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/raftnode/raft/confchange"
	"coup/raftnode/raft/invariant"
)

// network is a set of cores, their disks, and the messages between them. It checks the invariants after every step.
type network struct {
	t         require.TestingT
	nodes     map[NodeID]*Raft
	disks     map[NodeID]*disk
	names     []NodeID
	flying    []Message
	cut       func(from, to NodeID) bool
	config    Config
	seed      uint64
	upstreams map[NodeID][]NodeID // of nodes that joined later
	applied   map[NodeID][]Entry
	answers   map[NodeID][]ReadState
	checker   *invariant.Checker

	committed  []Entry // entries ever committed on any node
	truncated  int     // suffixes that were replaced
	installed  int     // snapshots installed from other nodes
	patient    int     // ticks that did nothing, as TicksUntilWork predicted
	isReadOnly int     // entries that read-only peers applied
	lastReady  int     // leaders that their predecessor chose
	leased     int     // reads served under a lease
	followed   int     // reads served by a follower

	chosen map[uint64]bool   // terms for which a leader told a node to campaign
	lives  map[NodeID]uint64 // each node's incarnation number
}

func newNetwork(t require.TestingT, size int, seed uint64) *network {
	n := &network{
		t: t, nodes: map[NodeID]*Raft{}, disks: map[NodeID]*disk{}, seed: seed,
		applied: map[NodeID][]Entry{}, answers: map[NodeID][]ReadState{}, checker: invariant.New(),
		upstreams: map[NodeID][]NodeID{}, chosen: map[uint64]bool{}, lives: map[NodeID]uint64{},
	}
	for i := range size {
		n.names = append(n.names, NodeID(fmt.Sprintf("n%d", i+1)))
	}
	for _, id := range n.names {
		n.disks[id] = newDisk(slices.Clone(n.names)...)
		n.start(id)
	}
	return n
}

// join starts a node with an empty disk. All existing nodes are its upstreams if it becomes a read-only peer.
func (n *network) join(id NodeID) {
	n.upstreams[id] = slices.Clone(n.names)
	n.names = append(n.names, id)
	n.disks[id] = newDisk()
	n.start(id)
}

func (n *network) start(id NodeID) {
	c := n.config
	n.seed++
	c.ID, c.Storage, c.Seed, c.Upstreams = id, n.disks[id], n.seed, n.upstreams[id]
	r, err := New(c)
	require.NoError(n.t, err)
	n.nodes[id], n.applied[id], n.lives[id] = r, nil, n.seed
	n.holds(n.checker.Start(id, core{r}, n.disks[id]))
	if n.disks[id].snapshot.Index > 0 {
		n.restore(id)
	}
}

func (n *network) crash(id NodeID) {
	delete(n.nodes, id)
	n.checker.Stop(id)
}

// holds fails the test if an invariant is broken.
func (n *network) holds(err error) {
	if err != nil {
		require.NoError(n.t, err)
	}
}

func (n *network) restore(id NodeID) {
	s := n.disks[id].snapshot
	n.applied[id] = n.disks[id].restored(n.t)
	m := invariant.Mark{Index: s.Index, Term: s.Term, Checksum: s.Checksum}
	n.holds(n.checker.Restore(id, m, s.Configuration, stateHash(n.applied[id])))
}

// stateHash differs for states that came from different entries, because checksums are cumulative.
func stateHash(applied []Entry) uint64 { return uint64(applied[len(applied)-1].Checksum) }

func (n *network) send(id NodeID, messages []Message) {
	for _, m := range messages {
		n.holds(n.checker.Sent(id, promise(m)))
		if m.Type == MsgReadIndex {
			m.ID = n.lives[id]
		}
		n.flying = append(n.flying, m)
	}
}

// process does a driver's work for each pending Ready. If crashAt is positive, the node crashes after that many of the
// three stages: sending early messages, writing, and sending the other messages.
func (n *network) process(id NodeID, crashAt int) {
	r := n.nodes[id]
	for r != nil {
		last := n.disks[id].LastIndex()
		rd, err := r.Ready()
		require.NoError(n.t, err)
		if rd.Empty() {
			break
		}
		n.send(id, rd.Early)
		if crashAt == 1 {
			n.crash(id)
			return
		}
		if len(rd.Entries) > 0 && rd.Entries[0].Index <= last {
			n.truncated++
		}
		n.disks[id].save(rd)
		if crashAt == 2 {
			n.crash(id)
			return
		}
		if rd.Install != nil {
			n.installed++
			n.restore(id)
		}
		n.send(id, rd.Messages)
		if crashAt == 3 {
			n.crash(id)
			return
		}
		if r.isReadOnly() {
			n.isReadOnly += len(rd.Committed)
		}
		for _, e := range rd.Committed {
			n.apply(id, e)
		}
		n.answers[id] = append(n.answers[id], rd.Reads...)
		r.Advance()
	}
	n.holds(n.checker.Step(id))
}

func (n *network) apply(id NodeID, e Entry) {
	n.applied[id] = append(n.applied[id], e)
	n.holds(n.checker.Apply(id, invariant.Mark{Index: e.Index, Term: e.Term, Checksum: e.Checksum},
		stateHash(n.applied[id])))
	if int(e.Index) > len(n.committed) {
		n.committed = append(n.committed, e)
	}
}

// snapshot publishes a snapshot of a node's applied entries, and truncates its log up to the snapshot, except for the
// last keep entries.
func (n *network) snapshot(id NodeID, keep uint64) {
	r := n.nodes[id]
	if r.Applied() <= r.LatestSnapshot().Index {
		return
	}
	b, err := r.BaseAt(r.Applied())
	require.NoError(n.t, err)
	if len(b.Configuration.Voters) == 0 {
		return // a new member that has not yet reached the entry that added it
	}
	r.Snapshotted(n.disks[id].publish(b, n.applied[id]))
	b, err = r.BaseAt(r.Truncatable(keep, 4*keep))
	require.NoError(n.t, err)
	n.disks[id].truncate(b)
	r.Truncated(b)
}

// deliver hands message i to its receiver, if that is up.
func (n *network) deliver(i int, keep bool) {
	m := n.flying[i]
	if !keep {
		n.flying = slices.Delete(n.flying, i, i+1)
	}
	r := n.nodes[m.To]
	if r == nil || n.cut != nil && n.cut(m.From, m.To) {
		if sender := n.nodes[m.From]; sender != nil {
			sender.Unreachable(m)
		}
		return
	}
	if m.Type == MsgReadIndexReply && m.ID != n.lives[m.To] {
		return // the bus never delivers a reply to a request from before a restart
	}
	if m.Type == MsgVote && m.Transfer {
		n.chosen[m.Term] = true
	}
	require.NoError(n.t, r.Step(m))
}

// tick passes a tick to a node that has no other work. It also checks TicksUntilWork: a tick that is not due must
// change nothing, or a driver that relies on it would be late.
func (n *network) tick(r *Raft) {
	patience, role, term, leader := r.TicksUntilWork(), r.Role(), r.Term(), r.Leader()
	r.Tick()
	if patience == 1 {
		return
	}
	require.Equal(n.t, []any{role, term, leader}, []any{r.Role(), r.Term(), r.Leader()}, "with a patience of %d", patience)
	require.GreaterOrEqual(n.t, r.TicksUntilWork(), patience-1)
	rd, err := r.Ready()
	require.NoError(n.t, err)
	require.True(n.t, rd.Empty(), "with a patience of %d", patience)
	n.patient++
}

// settle ticks all nodes and delivers all messages in order, rounds times.
func (n *network) settle(rounds int) {
	for range rounds {
		for _, id := range n.names {
			n.process(id, 0)
			if r := n.nodes[id]; r != nil {
				n.tick(r)
				n.process(id, 0)
			}
		}
		n.drain()
	}
}

func (n *network) drain() {
	for len(n.flying) > 0 {
		to := n.flying[0].To
		n.deliver(0, false)
		n.process(to, 0)
	}
}

// leader returns the leader with the highest term, or nil.
func (n *network) leader() *Raft {
	var best *Raft
	for _, id := range n.names {
		if r := n.nodes[id]; r != nil && r.role == Leader && (best == nil || r.term > best.term) {
			best = r
		}
	}
	return best
}

// elect advances time until a node becomes leader.
func (n *network) elect() *Raft {
	for range 20 {
		n.settle(10)
		if l := n.leader(); l != nil {
			return l
		}
	}
	require.FailNow(n.t, "no leader after 200 ticks")
	return nil
}

func (n *network) isolate(cut ...NodeID) {
	n.cut = func(from, to NodeID) bool { return slices.Contains(cut, from) != slices.Contains(cut, to) }
}

func (n *network) heal() { n.cut = nil }

// TestRandomSchedules catches most bugs in elections, replication, commitment, membership and snapshots. The invariants
// must hold after every step under random delays, losses, duplicates, partitions, membership changes, snapshots,
// truncations, and crashes at every point of a write. Once healed, the cluster must elect a leader, respond and
// converge.
func TestRandomSchedules(t *testing.T) {
	seeds := 400
	if testing.Short() {
		seeds = 50
	}
	elections, truncated, installed, changed, promoted, isReadOnly, lastReady, leased, followed, patient := 0,
		0, 0, 0, 0, 0, 0, 0, 0, 0
	for seed := range seeds {
		n := runRandomSchedule(t, uint64(seed))
		elections += n.checker.Leaders()
		truncated += n.truncated
		installed += n.installed
		isReadOnly += n.isReadOnly
		lastReady += n.lastReady
		leased += n.leased
		followed += n.followed
		patient += n.patient
		joined := false
		for _, e := range n.committed {
			if e.Type == EntryConfiguration {
				changed++
				c, err := decodeConfiguration(&e)
				require.NoError(t, err)
				joined = joined || slices.Contains(c.Voters, "s1") || slices.Contains(c.Voters, "s2")
			}
		}
		if joined {
			promoted++
		}
	}
	require.Greater(t, elections, 2*seeds, "the schedules force too few elections to prove anything")
	require.Greater(t, truncated, seeds/8, "the schedules truncate too few suffixes to prove anything")
	require.Greater(t, installed, seeds/4, "the schedules install too few snapshots to prove anything")
	require.Greater(t, changed, seeds, "the schedules change members too rarely to prove anything")
	require.Greater(t, promoted, seeds/10, "too few newcomers become voters to prove anything")
	require.Greater(t, isReadOnly, seeds, "read-only peers are fed too little to prove anything")
	require.Greater(t, lastReady, seeds/10, "leadership is handed over too rarely to prove anything")
	require.Greater(t, leased, seeds, "leases answer too few reads to prove anything")
	require.Greater(t, followed, seeds, "followers answer too few reads to prove anything")
	require.Greater(t, patient, 100*seeds, "too few ticks do nothing to prove anything")
}

func runRandomSchedule(t *testing.T, seed uint64) *network {
	rng := rand.New(rand.NewPCG(seed, 1))
	n := newNetwork(t, 3+2*rng.IntN(2), seed*1000)
	dropRate, duplicateRate, crashRate := rng.IntN(20), rng.IntN(20), rng.IntN(8)
	batchRate := []int{0, 0, 30, 70}[rng.IntN(4)] // percentage of events that are batched with later ones
	changeRate, snapshotRate, keep := rng.IntN(4), rng.IntN(4), uint64(rng.IntN(8))
	// With leases all clocks advance together, also those of nodes that are down.
	leases := rng.IntN(3) == 0
	if leases {
		n.config.LeaseDrift = 10
		for _, id := range n.names {
			n.start(id)
		}
	}
	if changeRate > 0 {
		n.join("s1")
		n.join("s2")
	}
	readID := uint64(0)
	floor := map[uint64]uint64{} // for each read, the lowest index that it may see
	for step := range 4000 {
		id := n.names[rng.IntN(len(n.names))]
		r := n.nodes[id]
		switch k := rng.IntN(100); {
		case r == nil:
			if rng.IntN(10) == 0 {
				n.start(id)
			}
		case k < 25 && !leases:
			r.Tick()
		case k < 25:
			if rng.IntN(len(n.names)) == 0 {
				for _, r := range n.nodes {
					r.Tick()
				}
			}
		case k < 70 && len(n.flying) > 0:
			i := rng.IntN(min(len(n.flying), 12))
			id = n.flying[i].To
			if rng.IntN(100) < dropRate {
				n.nodes[id].dropped(n, i)
			} else {
				n.deliver(i, rng.IntN(100) < duplicateRate)
			}
		case k < 80:
			_, _, _ = r.Propose([]byte(fmt.Sprint(step)))
		case k < 85:
			if l := n.leader(); l != nil && rng.IntN(6) < changeRate {
				id = l.config.ID
				_, _, _ = l.ProposeChange(n.randomChanges(rng))
			} else if rng.IntN(10) < snapshotRate {
				n.snapshot(id, keep)
			} else if l != nil && rng.IntN(10) == 0 {
				id = l.config.ID
				_ = l.Transfer(n.names[rng.IntN(len(n.names))])
			}
		case k < 92:
			readID++
			floor[readID] = n.checker.BeginRead()
			ask := []func(uint64) error{r.ReadIndex, r.LeaseRead, r.FollowerReadIndex}[rng.IntN(3)]
			_ = ask(readID)
		case k == 92:
			n.isolate(n.names[:1+rng.IntN(len(n.names)-1)]...)
		case k == 93:
			from, to := n.names[rng.IntN(len(n.names))], id
			n.cut = func(f, t NodeID) bool { return f == from && t == to }
		case k < 96:
			n.heal()
		}
		if batched := rng.IntN(100) < batchRate; n.nodes[id] != nil && !batched {
			crashAt := 0
			if rng.IntN(300) < crashRate {
				crashAt = 1 + rng.IntN(3)
			}
			n.process(id, crashAt)
		}
		for _, id := range n.names {
			for _, a := range n.answers[id] {
				if a.Err == nil {
					n.holds(n.checker.AnswerRead(floor[a.ID], a.Index))
					if a.Lease {
						n.leased++
					} else if r := n.nodes[id]; r != nil && r.role != Leader {
						n.followed++
					}
				}
			}
			if r := n.nodes[id]; r != nil && r.role == Leader && n.chosen[r.term] {
				delete(n.chosen, r.term)
				n.lastReady++
			}
			n.answers[id] = nil
		}
		// Whatever is committed may have been acknowledged.
		n.checker.Acknowledged(n.checker.Committed())
		if t.Failed() {
			t.Fatalf("seed %d, step %d", seed, step)
		}
	}

	n.heal()
	for _, id := range n.names {
		if n.nodes[id] == nil {
			n.start(id)
		}
	}
	n.drain()
	n.elect()
	n.settle(100) // lets any change in progress finish
	leader := n.elect()
	for _, id := range n.names {
		if !leader.Configuration().Contains(id) {
			n.crash(id) // or a read-only peer might keep fetching from it and learn nothing new
		}
	}
	n.settle(100)
	leader = n.elect()
	_, _, err := leader.Propose([]byte("last"))
	require.NoError(t, err, "L2: seed %d", seed)
	n.settle(100)
	// A read-only peer is not notified that its upstreams no longer serve it, or that it has become read-only.
	members := slices.DeleteFunc(leader.Configuration().Members(), func(id NodeID) bool {
		return leader.Configuration().IsReadOnly(id) && n.nodes[id].ConfigurationIndex() != leader.ConfigurationIndex()
	})
	require.NoError(t, n.checker.Converged(members...), "seed %d", seed)
	for _, id := range members {
		require.Equal(t, n.committed, n.applied[id], "L3: seed %d: %s did not converge", seed, id)
	}
	last := func(e Entry) bool { return string(e.Data) == "last" }
	require.True(t, slices.ContainsFunc(n.committed, last), "L2: seed %d", seed) // a promotion may follow it
	return n
}

// randomChanges returns one to three changes. Most are rejected.
func (n *network) randomChanges(rng *rand.Rand) []confchange.Change {
	var changes []confchange.Change
	for range 1 + rng.IntN(3) {
		changes = append(changes, confchange.Change{
			Op: []confchange.Op{
				confchange.Add, confchange.AddLearner, confchange.AddReadOnly,
				confchange.Promote, confchange.Demote, confchange.Remove,
			}[rng.IntN(6)],
			Node: n.names[rng.IntN(len(n.names))],
		})
	}
	return changes
}

// dropped discards message i and notifies the requester, as a timeout would.
func (r *Raft) dropped(n *network, i int) {
	m := n.flying[i]
	n.flying = slices.Delete(n.flying, i, i+1)
	if sender := n.nodes[m.From]; sender != nil && !m.Type.IsReply() {
		sender.Unreachable(m)
	}
	if sender := n.nodes[m.To]; sender != nil && m.Type.IsReply() {
		sender.Unreachable(Message{Type: m.Type - 1, To: m.From, Term: sender.term, Epoch: m.Epoch, ReadRound: m.ReadRound})
	}
}
