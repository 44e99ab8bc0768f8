package sim

import (
	"fmt"
	"slices"

	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
)

// The checks in this file compare admin commands with their effects. A node must not report success after doing
// something other than what was requested.

// judgeTransfer checks that a leadership transfer targets the requested node.
func (w *World) judgeTransfer(n *node, to raft.NodeID) {
	if is := n.replica.Core().Status().Transferee; is != to {
		w.fail("orders", "%s accepted a leadership transfer to %s, but transfers to %q", n.id, to, is)
	}
}

// judgeChange checks a membership change that a node reported as completed by the entry at index.
func (w *World) judgeChange(n *node, changes []confchange.Change, index uint64) {
	base, err := n.replica.Core().BaseAt(index)
	if err != nil || base.Configuration.Joint() {
		return // for example, the entry has been compacted
	}
	for _, c := range changes {
		if wrong := undone(c, base.Configuration); wrong != "" {
			w.fail("orders", "%s reports that %v is complete at entry %d, but %s %s", n.id, c, index, c.Node, wrong)
		}
	}
}

// judgeMembers compares a newly applied configuration with the previous one. A member that had an address must still
// have one, since nodes that rejoin are given addresses too. A member whose address changed must keep its role.
func (n *node) judgeMembers(now raft.Configuration) {
	before := n.members
	n.members = now
	for _, id := range now.Members() {
		was, is := before.Addresses[id], now.Addresses[id]
		switch {
		case was == is || !before.Contains(id):
		case is == "":
			n.world.fail("orders", "%s was at %s, but has no address in the latest member list on %s", id, was, n.id)
		case part(before, id) != part(now, id):
			n.world.fail("orders", "%s has moved to %s, and its role changed: it was %+v, and is now %+v", id, is, before, now)
		}
	}
}

// part returns a member's role in a configuration, in comparable form.
func part(c raft.Configuration, id raft.NodeID) [4]bool {
	return [...]bool{slices.Contains(c.Voters, id), slices.Contains(c.Learners, id), slices.Contains(c.Promote, id),
		c.IsReadOnly(id)}
}

// undone describes how a configuration fails to reflect a change, or returns "" if it reflects it.
func undone(c confchange.Change, is raft.Configuration) string {
	voter, learner, promoted := slices.Contains(is.Voters, c.Node), slices.Contains(is.Learners, c.Node),
		slices.Contains(is.Promote, c.Node)
	readOnly := is.IsReadOnly(c.Node)
	if at := is.Addresses[c.Node]; c.Address != "" && at != c.Address {
		return fmt.Sprintf("is at %q instead of %q", at, c.Address)
	}
	done := true
	switch c.Op {
	case confchange.Add:
		done = learner && promoted
	case confchange.AddLearner:
		done = learner && !promoted
	case confchange.AddReadOnly:
		done = readOnly
	case confchange.Promote:
		done = voter
	case confchange.Demote:
		done = learner
	case confchange.Remove:
		done = !is.Contains(c.Node) || slices.Contains(is.Retire, c.Node)
	}
	if done {
		return ""
	}
	return fmt.Sprintf("is a voter: %t, a learner: %t, to be promoted: %t, read-only: %t", voter,
		learner, promoted, readOnly)
}
