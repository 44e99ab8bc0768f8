package raft

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/raftnode/raft/confchange"
)

// led returns a network in which all nodes know that n1 is the leader.
func led(t *testing.T, size int, c Config) *network {
	n := newNetwork(t, size, 1)
	n.config = c
	for _, id := range n.names {
		n.start(id)
	}
	n.makeLeader("n1")
	return n
}

// blank starts nodes that have empty disks and know no members.
func (n *network) blank(ids ...NodeID) {
	for _, id := range ids {
		if !slices.Contains(n.names, id) {
			n.names = append(n.names, id)
		}
		n.disks[id] = newDisk()
		n.start(id)
	}
}

func alter(list ...string) []confchange.Change {
	var changes []confchange.Change
	for i := 0; i < len(list); i += 2 {
		changes = append(changes, confchange.Change{Op: confchange.Op(list[i]), Node: NodeID(list[i+1])})
	}
	return changes
}

// requestChanges makes a leader append a membership change, and sends nothing yet.
func (n *network) requestChanges(leader NodeID, list ...string) error {
	_, _, err := n.nodes[leader].ProposeChange(alter(list...))
	return err
}

// change makes a leader change the membership, and delivers all messages.
func (n *network) change(leader NodeID, list ...string) {
	require.NoError(n.t, n.requestChanges(leader, list...))
	n.process(leader, 0)
	n.drain()
}

// hold delivers all messages except those that the filter selects, which it returns.
func (n *network) hold(take func(Message) bool) (held []Message) {
	for len(n.flying) > 0 {
		m := n.flying[0]
		if take(m) {
			held, n.flying = append(held, m), n.flying[1:]
			continue
		}
		n.deliver(0, false)
		n.process(m.To, 0)
	}
	return held
}

// hand delivers held messages, and those that follow from them.
func (n *network) hand(held []Message) {
	n.flying = append(n.flying, held...)
	n.drain()
}

// step delivers one message and processes its receiver's Ready. The resulting messages stay in flight.
func (n *network) step(m Message) error {
	err := n.nodes[m.To].Step(m)
	n.process(m.To, 0)
	return err
}

// fill makes a leader commit k commands.
func (n *network) fill(leader NodeID, k int) {
	for range k {
		n.propose(n.nodes[leader], "command")
	}
}

func isType(types ...MessageType) func(Message) bool {
	return func(m Message) bool { return slices.Contains(types, m.Type) }
}

func (n *network) configuration(id NodeID) Configuration { return n.nodes[id].Configuration() }

// makeLeader advances time until a node becomes leader, and keeps all others from campaigning.
func (n *network) makeLeader(id NodeID) {
	for range 60 {
		for other, r := range n.nodes {
			if other != id {
				r.timeout = 1 << 30
			}
		}
		n.settle(1)
		if n.nodes[id].role == Leader {
			n.settle(2)
			return
		}
	}
	require.FailNow(n.t, "no leader", "%s was not elected", id)
}
