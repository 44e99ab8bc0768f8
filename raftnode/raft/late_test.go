package raft

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a node that, after being busy for a long time, considers a peer silent although its messages are queued.
func TestWhatWaitsIsHeardBeforeTimersEnd(t *testing.T) {
	n := led(t, 3, Config{})
	leader, follower := n.nodes["n1"], n.nodes["n2"]
	follower.restartTimer()
	follower.Pass(100)
	require.NoError(t, follower.Step(Message{Type: MsgHeartbeat, From: "n1", To: "n2", Term: follower.term}))
	follower.Due()
	require.Equal(t, Follower, follower.role)
	follower.Pass(100)
	follower.Due()
	require.Equal(t, PreCandidate, follower.role)

	leader.Pass(100)
	require.NoError(t, leader.Step(Message{Type: MsgHeartbeatReply, From: "n3", To: "n1", Term: leader.term,
		Epoch: leader.peers.of("n3").epoch}))
	leader.Due()
	require.Equal(t, Leader, leader.role)
	leader.Pass(100)
	leader.Due()
	require.Equal(t, Follower, leader.role)
}
