package sim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/raftnode/raft"
)

// Catches a checker that counts a late reply to the leader's own pre-vote as contact with a follower. A node that has
// since crashed would appear to follow the leader, and the leader would be blamed for stepping down.
func TestALateVoteIsNoAnswerToTheLeader(t *testing.T) {
	h, err := NewManualCluster(ManualOptions{Nodes: 3})
	require.NoError(t, err)
	h.Look(0).Replica.Core().SetElectionIn(0)
	passUntil(t, h, leads(h, 0))
	leader := h.nodes[0]
	term := leader.replica.Core().Term()
	leader.replica.Core().Peers(func(id raft.NodeID, _, _, epoch uint64) {
		for _, c := range []struct {
			answer raft.MessageType
			counts bool
		}{{raft.MsgPreVoteReply, false}, {raft.MsgVoteReply, false}, {raft.MsgHeartbeatReply, true}} {
			r := &request{to: h.find(id), tick: 1}
			clear(leader.contacts[:])
			leader.answered(&raft.Message{Type: c.answer, From: id, Term: term, Epoch: epoch}, r)
			require.Equal(t, c.counts, leader.contacts[r.to] != contact{}, "%v", c.answer)
		}
	})
}
