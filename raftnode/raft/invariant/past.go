package invariant

import (
	"cmp"
	"slices"
)

// A Past is the history that a Checker keeps in addition to the state of nodes and disks: earlier leaders and committed
// entries. It lets a state-space search check a step without replaying all preceding steps. A Past is immutable.
type Past struct {
	leaders   []led
	committed []commitment
	decided   []decision
	settled   []settlement
}

type led struct {
	term uint64
	id   NodeID
}

// Past returns a copy of the history so far.
func (c *Checker) Past() *Past {
	p := &Past{committed: slices.Clone(c.committed), decided: slices.Clone(c.decided), settled: slices.Clone(c.settled)}
	for term, l := range c.leaders {
		p.leaders = append(p.leaders, led{term, l.id})
	}
	slices.SortFunc(p.leaders, func(a, b led) int { return cmp.Compare(a.term, b.term) })
	return p
}

// Committed returns the highest commit index observed on any node.
func (p *Past) Committed() uint64 { return uint64(len(p.committed) - 1) }

// End returns the last committed entry.
func (p *Past) End() Mark {
	at := p.Committed()
	return p.committed[at].mark(at)
}

// Words yields a sequence of numbers that, together with End, identifies p. name maps each node to a number, so that
// histories that differ only in node names can yield the same sequence.
func (p *Past) Words(name func(NodeID) uint64, yield func(uint64)) {
	for _, l := range p.leaders {
		yield(l.term<<8 | name(l.id))
	}
	for _, d := range p.decided {
		yield(d.term<<32 | d.index)
	}
}

// Recall resets the Checker to the history p. Call Resume for each node afterwards.
func (c *Checker) Recall(p *Past) {
	c.Reset()
	for _, l := range p.leaders {
		c.leaders[l.term] = leadership{id: l.id}
		c.latest = max(c.latest, l.term)
	}
	c.committed = append(c.committed[:0], p.committed...)
	c.decided = append(c.decided, p.decided...)
	c.settled = append(c.settled, p.settled...)
}

// Resume registers a node whose current state has already been checked. The next Step checks only what has changed
// since. Pass a nil n for a node that is down.
func (c *Checker) Resume(id NodeID, n Node, d Disk) {
	s := c.member(id)
	s.node, s.disk = n, d
	c.lives++
	s.life = c.lives
	s.noteDurable()
	if n == nil {
		s.was.end = s.durable.end
		return
	}
	now := view{
		term: n.Term(), vote: n.Vote(), leads: n.Leads(), commit: n.Commit(), applied: n.Applied(),
		base: n.BaseIndex(), configuration: n.ConfigurationIndex(),
	}
	now.end, _ = markAt(n, n.LastIndex())
	s.was = now
	c.gathered = c.gathered[:0]
	if now.configuration > now.base {
		n.Configurations(now.base, c.gather)
	}
	previous, _ := markAt(n, now.base)
	for index := now.base + 1; index <= now.end.Index; index++ {
		m, _ := markAt(n, index)
		v := c.find(index, m.Term)
		if v == nil {
			fresh := variant{term: m.Term, previous: previous.Term, checksum: m.Checksum, by: s.number}
			if i := slices.IndexFunc(c.gathered, func(g gathered) bool { return g.index == index }); i >= 0 {
				c.configurations = append(c.configurations, c.gathered[i].Configuration)
				fresh.configuration = int32(len(c.configurations))
			}
			c.insert(index, fresh)
			v = &fresh
		}
		if v.configuration != 0 {
			s.chain = append(s.chain, link{m, v.configuration})
		}
		previous = m
	}
	if !now.leads {
		return
	}
	if l := c.leaders[now.term]; l.id == id {
		c.leaders[now.term] = leadership{id, s.life}
	}
	c.round++
	n.Peers(func(id NodeID, match, next, epoch uint64) {
		s.peers = append(s.peers, peer{id, match, next, epoch, c.round})
	})
}
