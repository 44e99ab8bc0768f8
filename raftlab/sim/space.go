package sim

import "cmp"

// judgeSpace checks that a node that has just taken a snapshot has compacted its log. It may retain only the configured
// number of entries, for itself and for lagging peers.
func (w *World) judgeSpace(n *node) {
	if !n.published {
		return
	}
	c, s := n.replica.Core(), n.snapshots
	keep, spare := min(s.Keep, c.Applied()), min(cmp.Or(s.Spare, s.Every), c.LastIndex())
	if most := min(c.LatestSnapshot().Index, c.Applied()-keep, c.LastIndex()-spare); c.BaseIndex() < most {
		w.fail("space", "%s has a snapshot at entry %d, but its log still begins after entry %d instead of %d", n.id,
			c.LatestSnapshot().Index, c.BaseIndex(), most)
	}
}
