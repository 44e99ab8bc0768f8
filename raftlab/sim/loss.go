package sim

import (
	"slices"

	"coup/raftnode/actionlog"
	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
)

// spoil destroys a node's disk or flips a bit on it, which the node must detect at its next start. Either way the node
// is lost permanently. spoil does nothing unless the cluster can continue indefinitely without the node, whatever the
// outcome of the pending membership changes.
func (w *World) spoil(n *node) {
	t := &w.ambientFault
	if t.rot == 0 || !n.alive() || n.frozen || n.stalled || !w.spare() || !w.dispensable(n) {
		return
	}
	if t.dice.below(3) == 0 {
		n.lost = true
		w.reached.DisksLost++
		w.trace.note(w.now, "loses its disk", n, 0)
		w.logAction(n, actionlog.Action{Kind: actionlog.Disk, Text: "permanently lost"})
		w.crash(n)
		return
	}
	w.crash(n)
	n.damaged = n.disk.damage(&t.dice)
	w.options.Script.happens(n, "corrupt")
	w.trace.note(w.now, "disk has a flipped bit", n, uint64(len(n.damaged)))
	w.logAction(n, actionlog.Action{Kind: actionlog.Disk, Text: "a bit flips: " + n.damaged})
}

// gone reports whether the node will never run again with its current disk.
func (n *node) gone() bool { return n.lost || n.damaged != "" }

// dispensable reports whether the cluster can afford to lose a node. In particular, no pending change may be able to
// make it a voter.
func (w *World) dispensable(n *node) bool {
	now, committed := w.configured()
	if !committed || slices.Contains(now.LearnersNext, n.id) || slices.Contains(now.Promote, n.id) {
		return false
	}
	for _, a := range w.members.asks {
		for _, c := range a.changes {
			if c.Node == n.id {
				return false
			}
		}
	}
	return w.bears(now, n.id, nil)
}

// bears reports whether the voters keep a quorum without the lost nodes and the node more, assuming that every removal
// and demotion in changes and in the pending requests takes effect. One of the initial nodes must also remain, because
// clients know only those.
//
// If now comes from a node that has missed committed changes, the latest known configuration is checked too.
func (w *World) bears(now raft.Configuration, more raft.NodeID, changes []confchange.Change) bool {
	if w.outdated() && !w.bearsIn(w.members.latest, more, changes) {
		return false
	}
	return w.bearsIn(now, more, changes)
}

// bearsIn is bears for one configuration.
func (w *World) bearsIn(now raft.Configuration, more raft.NodeID, changes []confchange.Change) bool {
	leaves := func(id raft.NodeID) bool {
		takes := func(c confchange.Change) bool {
			return c.Node == id && (c.Op == confchange.Remove || c.Op == confchange.Demote)
		}
		return slices.Contains(now.Retire, id) || slices.ContainsFunc(changes, takes) ||
			slices.ContainsFunc(w.members.asks, func(a *pendingChange) bool { return slices.ContainsFunc(a.changes, takes) })
	}
	known := func(n *node) bool {
		return !n.gone() && n.id != more && now.Contains(n.id) && !leaves(n.id)
	}
	if !slices.ContainsFunc(w.nodes[:w.options.Nodes], known) {
		return false
	}
	for _, voters := range [][]raft.NodeID{now.Voters, now.Outgoing} {
		lost, left := 0, 0
		for _, id := range voters {
			switch {
			case id == more || w.nodes[w.find(id)].gone():
				lost++
			case !leaves(id):
				left++
			}
		}
		if lost > 0 && lost >= left {
			return false
		}
	}
	return true
}
