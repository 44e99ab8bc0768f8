package sim

import "cmp"

// judgeSpace judges how much of its log a node keeps that has just taken a snapshot: what it is to keep for itself, and
// for peers that are further behind, and no more.
func (w *World) judgeSpace(n *node) {
	if !n.published {
		return
	}
	c, s := n.replica.Core(), n.snapshots
	keep, spare := min(s.Keep, c.Applied()), min(cmp.Or(s.Spare, s.Every), c.LastIndex())
	if most := min(c.LatestSnapshot().Index, c.Applied()-keep, c.LastIndex()-spare); c.BaseIndex() < most {
		w.fail("space", "%s has a snapshot at entry %d, and its log still begins after entry %d, and not after %d", n.id,
			c.LatestSnapshot().Index, c.BaseIndex(), most)
	}
}
