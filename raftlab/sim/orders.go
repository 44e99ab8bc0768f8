package sim

import (
	"fmt"
	"slices"

	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
)

// What was ordered is compared with what came of it. A node that says that it has done what it was asked for, and has
// done something else, breaks a promise.

// judgeTransfer judges a transfer that a leader has begun: it must be to the node that was named.
func (w *World) judgeTransfer(n *node, to raft.NodeID) {
	if is := n.replica.Core().Status().Transferee; is != to {
		w.fail("orders", "%s was asked to hand leadership to %s, agreed, and hands it to %q", n.id, to, is)
	}
}

// judgeChange judges a change of members that a node says is done, by the entry at an index.
func (w *World) judgeChange(n *node, changes []confchange.Change, index uint64) {
	base, err := n.replica.Core().BaseAt(index)
	if err != nil || base.Configuration.Joint() {
		return // the log begins later by now
	}
	for _, c := range changes {
		if wrong := undone(c, base.Configuration); wrong != "" {
			w.fail("orders", "%s says that %v is done by entry %d, where %s %s", n.id, c, index, c.Node, wrong)
		}
	}
}

// judgeMembers judges a configuration that a node applies by the one before it. Who had an address and is still a
// member has one, for whoever comes back is given one, too. Who has moved is what it was.
func (n *node) judgeMembers(now raft.Configuration) {
	before := n.members
	n.members = now
	for _, id := range now.Members() {
		was, is := before.Addresses[id], now.Addresses[id]
		switch {
		case was == is || !before.Contains(id):
		case is == "":
			n.world.fail("orders", "%s was at %s, and by the members' latest addresses on %s it is nowhere", id, was, n.id)
		case part(before, id) != part(now, id):
			n.world.fail("orders", "%s has moved to %s, and is not what it was: %+v, and now %+v", id, is, before, now)
		}
	}
}

// part is what a configuration makes of a member.
func part(c raft.Configuration, id raft.NodeID) [4]bool {
	return [...]bool{slices.Contains(c.Voters, id), slices.Contains(c.Learners, id), slices.Contains(c.Promote, id),
		c.IsReadOnly(id)}
}

// undone tells what a member is in place of what a change makes it.
func undone(c confchange.Change, is raft.Configuration) string {
	voter, learner, promoted := slices.Contains(is.Voters, c.Node), slices.Contains(is.Learners, c.Node),
		slices.Contains(is.Promote, c.Node)
	readOnly := is.IsReadOnly(c.Node)
	if at := is.Addresses[c.Node]; c.Address != "" && at != c.Address {
		return fmt.Sprintf("is at %q, and not at %q", at, c.Address)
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
