package raft

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Tests of read-only peers, which followers serve and which never count.

// withReader returns three voters, led by n1, and a read-only peer that has caught up.
func withReader(t *testing.T) *network {
	n := led(t, 3, Config{})
	n.join("r1")
	n.change("n1", "add-read-only", "r1")
	n.settle(25)
	require.Equal(t, n.committed, n.applied["r1"])
	return n
}

// A driver may deliver several messages before it calls Ready: the last chunk of a snapshot, and a request that needs
// that snapshot.
func TestSnapshotIsNotFedBeforeItIsInstalled(t *testing.T) {
	n := withReader(t)
	n.isolate("n3", "r1")
	n.fill("n1", 10)
	n.snapshot("n1", 0)
	n.isolate("r1")
	var last []Message
	for range 10 {
		n.nodes["n1"].Tick()
		n.process("n1", 0)
		last = append(last, n.hold(func(m Message) bool {
			return m.Type == MsgSnapshot && m.Chunk.Number+1 == m.Snapshot.Chunks
		})...)
	}
	require.NotEmpty(t, last)
	r := n.nodes["n3"]
	require.NoError(t, r.Step(last[0]))
	require.NoError(t, r.Step(Message{Type: MsgFetch, From: "r1", To: "n3", Term: r.term, Index: 1}))
	n.process("n3", 0)
	require.Equal(t, last[0].Snapshot.Index, r.log.base.Index)
	answer := n.flying[len(n.flying)-1]
	require.Equal(t, MsgFetchReply, answer.Type)
	require.True(t, answer.Reject)
}

// A read-only peer gets no entry before that is committed.
func TestReaderIsFedCommittedEntriesOnly(t *testing.T) {
	n := withReader(t)
	n.cut = func(from, to NodeID) bool { return to == "n1" && from != "r1" } // nothing is committed
	commit := n.nodes["n1"].log.commit
	_, _, err := n.nodes["n1"].Propose([]byte("x"))
	require.NoError(t, err)
	n.process("n1", 0)
	for range 5 {
		n.settle(1)
		require.Equal(t, commit, n.nodes["r1"].log.last())
		require.Equal(t, commit, n.nodes["r1"].log.commit)
	}
	require.Equal(t, commit+1, n.nodes["n2"].log.last(), "else the test proves nothing")
}

// The leader sends a read-only peer nothing and does not count it. The peer neither votes nor campaigns.
func TestReaderIsNeverCounted(t *testing.T) {
	n := withReader(t)
	require.NotNil(t, n.nodes["n1"].peers.of("n2"), "the leader must track its voters")
	require.Nil(t, n.nodes["n1"].peers.of("r1"))
	n.cut = func(from, to NodeID) bool { return (from == "n2" || from == "n3") && to == "n1" }
	commit := n.nodes["n1"].log.commit
	n.propose(n.nodes["n1"], "x")
	n.settle(3)
	require.Equal(t, commit, n.nodes["n1"].log.commit)
	n.settle(20)
	require.NotEqual(t, Leader, n.nodes["n1"].role, "it hears no quorum")
	n.crash("n2")
	n.crash("n3")
	n.heal()
	n.settle(100)
	require.Nil(t, n.leader())
	require.Equal(t, Follower, n.nodes["r1"].role)
}

// A leader refuses a read-only peer as long as followers can serve it and the peer knows them.
func TestLeaderFeedsNobodyWhileItHasFollowers(t *testing.T) {
	n := withReader(t)
	held, err := n.nodes["n1"].log.at(n.nodes["n1"].inForce().index)
	require.NoError(t, err)
	fetch := func(to NodeID) bool {
		require.NoError(t, n.step(Message{
			Type: MsgFetch, From: "r1", To: to, Term: 1, Index: held.index, LogTerm: held.term, Checksum: held.checksum,
		}))
		refused := n.flying[len(n.flying)-1].Reject
		n.flying = nil
		return !refused
	}
	require.False(t, fetch("n1"))
	require.True(t, fetch("n2"))
	require.True(t, fetch("n3"))
	require.NoError(t, n.step(Message{Type: MsgFetch, From: "stranger", To: "n2"}))
	require.True(t, n.flying[len(n.flying)-1].Reject, "who is no member is fed by nobody")

	n = led(t, 1, Config{})
	n.join("r1")
	n.change("n1", "add-read-only", "r1")
	n.settle(10)
	n.propose(n.nodes["n1"], "x")
	n.settle(2)
	require.Equal(t, n.committed, n.applied["r1"], "a leader without followers feeds")

	n.blank("n2")
	n.change("n1", "add-learner", "n2")
	n.settle(2)
	n.crash("n2")
	n.settle(30)
	n.propose(n.nodes["n1"], "y")
	n.settle(10)
	require.Equal(t, n.committed, n.applied["r1"], "and so does one whose followers are all silent")
}

// A read-only peer switches upstream if its upstream is silent, rejects it, or has no leader and so no new entries.
func TestReaderFindsAnotherUpstream(t *testing.T) {
	for name, lose := range map[string]func(n *network, upstream NodeID){
		"crashed":         func(n *network, upstream NodeID) { n.crash(upstream) },
		"cut from it":     func(n *network, up NodeID) { n.cut = func(f, t NodeID) bool { return f == up && t == "r1" } },
		"cut from leader": func(n *network, up NodeID) { n.cut = func(f, t NodeID) bool { return f == "n1" && t == up } },
		"silent": func(n *network, up NodeID) {
			n.nodes["r1"].upstreamState.asking, n.nodes["r1"].upstreamState.idle = true, -1000
			n.crash(up)
		},
		"removed": func(n *network, up NodeID) { n.change("n1", "remove", string(up)) },
		"leader by itself": func(n *network, up NodeID) {
			require.NoError(n.t, n.nodes["n1"].Transfer(up))
			n.process("n1", 0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := withReader(t)
			upstream := n.nodes["r1"].Status().Upstream
			require.Contains(t, []NodeID{"n2", "n3"}, upstream)
			n.settle(3)
			lose(n, upstream)
			n.drain()
			n.settle(5)
			n.propose(n.leader(), "x")
			n.settle(40)
			require.Equal(t, n.committed, n.applied["r1"])
			require.NotEqual(t, upstream, n.nodes["r1"].Status().Upstream)
		})
	}
}

// If the upstream's log no longer reaches back far enough, the peer gets a snapshot. Chunks may be lost or duplicated,
// and the upstream may change midway.
func TestReaderIsFedSnapshot_7(t *testing.T) {
	for _, lose := range []bool{false, true} {
		n := withReader(t)
		n.isolate("r1")
		n.fill("n1", 10)
		n.settle(2)
		for _, id := range []NodeID{"n1", "n2", "n3"} {
			n.snapshot(id, 0)
		}
		n.heal()
		r := n.nodes["r1"]
		asked := map[uint64]int{}
		for range 60 {
			n.settle(0)
			r.Tick()
			n.process("r1", 0)
			n.hold(func(m Message) bool {
				if m.Type == MsgFetchReply && m.Snapshot != nil {
					asked[m.Chunk.Number]++
					if asked[m.Chunk.Number] == 1 {
						require.NoError(t, r.Step(m)) // and once more
					}
					if lose && m.Chunk.Number == 1 && asked[1] == 1 {
						n.crash(m.From)
						return true
					}
				}
				return false
			})
		}
		require.Equal(t, 1, n.installed)
		n.settle(40)
		require.Equal(t, n.committed, n.applied["r1"])
		require.LessOrEqual(t, asked[0], 2, "what was received is not asked for again: %v", asked)
	}
}

// A removed voter may return with an empty disk as a read-only peer. It first gets entries from before its removal,
// which list it as the only voter. It must neither become leader on that basis nor wait for a leader to send the rest.
func TestReaderThatWasAVoterIsFedOn(t *testing.T) {
	n := led(t, 1, Config{})
	n.blank("n2", "n3")
	n.change("n1", "add-learner", "n2", "add-learner", "n3")
	n.settle(5)
	n.snapshot("n2", 0)
	n.snapshot("n3", 0)
	n.change("n1", "promote", "n2", "promote", "n3")
	n.change("n1", "remove", "n1")
	leader := n.elect()
	require.Equal(t, []NodeID{"n2", "n3"}, leader.Configuration().Voters)

	n.crash("n1")
	n.checker.Wipe("n1")
	n.disks["n1"], n.upstreams["n1"] = newDisk(), []NodeID{"n2", "n3"}
	n.disks["n1"].hs = HardState{Term: leader.term, Joined: leader.ConfigurationIndex()}
	n.start("n1")
	n.change(leader.config.ID, "add-read-only", "n1")
	n.settle(40)
	require.Equal(t, 1, n.installed, "else the test proves nothing")
	require.Equal(t, Follower, n.nodes["n1"].role)
	require.Equal(t, n.committed, n.applied["n1"])
}

// A read-only peer keeps working after it takes its own snapshot and restarts.
func TestReaderRestartsFromSnapshot(t *testing.T) {
	n := withReader(t)
	n.fill("n1", 10)
	n.settle(3)
	n.snapshot("r1", 0)
	require.Positive(t, n.nodes["r1"].log.base.Index)
	n.fill("n1", 10)
	n.start("r1")
	n.settle(30)
	require.Equal(t, n.committed, n.applied["r1"])
}

// On the next tick, a lost request is repeated, and a rejected one is sent to another node. Late replies from the
// former upstream are ignored.
func TestReaderAsksAgainAtOnce(t *testing.T) {
	n := withReader(t)
	r := n.nodes["r1"]
	upstream := r.upstreamState.upstream
	ask := func() Message {
		n.flying = nil
		r.Tick()
		n.process("r1", 0)
		require.Len(t, n.flying, 1)
		require.Equal(t, MsgFetch, n.flying[0].Type)
		return n.flying[0]
	}
	r.Unreachable(ask())
	again := ask()
	require.Equal(t, upstream, again.To)
	refusal := Message{Type: MsgFetchReply, From: upstream, To: "r1", Term: r.term, Reject: true}
	require.NoError(t, r.Step(refusal))
	next := ask()
	require.NotEqual(t, upstream, next.To)
	require.NoError(t, r.Step(refusal))
	r.Tick()
	n.process("r1", 0)
	require.Equal(t, next.To, r.upstreamState.upstream)
}

// A request is repeated before the upstream counts as silent, even if its loss is not reported.
func TestReaderChangesSilentUpstream(t *testing.T) {
	n := withReader(t)
	r := n.nodes["r1"]
	upstream := r.upstreamState.upstream
	for range r.config.ElectionTicks {
		r.Tick()
		n.process("r1", 0)
		n.flying = nil
	}
	require.NotEqual(t, upstream, r.upstreamState.upstream)
	for range 20 {
		upstream = r.upstreamState.upstream
		r.pickUpstream()
		require.NotEqual(t, upstream, r.upstreamState.upstream)
	}
}
