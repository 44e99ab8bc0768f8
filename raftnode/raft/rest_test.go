package raft

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// heartbeats counts the heartbeats from n1 to n2 while all nodes tick.
func (n *network) heartbeats(ticks int) (sent int) {
	n.cut = func(from, to NodeID) bool {
		if from == "n1" && to == "n2" && n.flying[0].Type == MsgHeartbeat {
			sent++
		}
		return false
	}
	defer n.heal()
	n.settle(ticks)
	return sent
}

// Catches a leader that never slows down its heartbeats, slows down while a peer lacks entries or a read waits, does
// not speed up again, or loses its leadership by slowing down.
func TestLeaderRests(t *testing.T) {
	n := led(t, 3, Config{ElectionTicks: 10, HeartbeatTicks: 2})
	l := n.nodes["n1"]
	term := l.term
	n.fill("n1", 1)
	require.Equal(t, 10, n.heartbeats(20))
	n.settle(restAfter * 10)
	require.Equal(t, 4, n.heartbeats(20))

	n.propose(l, "command")
	require.Equal(t, 10, n.heartbeats(20))
	n.settle(restAfter * 10)
	require.NoError(t, l.ReadIndex(1))
	require.Equal(t, 11, n.heartbeats(20), "one of them confirms the read")
	n.settle(restAfter * 10)

	n.crash("n3")
	n.settle(restAfter * 10)
	require.Equal(t, 10, n.heartbeats(20), "n3 does not respond")
	require.Equal(t, []any{Leader, term}, []any{l.role, l.term})
}
