package invariant

// commitment is an entry that some node committed.
type commitment struct {
	term     uint64
	hash     uint64 // hash of the state after applying it
	checksum uint32
	known    bool // false for entries before the run's initial snapshot
	hashed   bool
}

func (e commitment) mark(index uint64) Mark { return Mark{index, e.term, e.checksum} }

// A decision records that the entries up to index were committed no later than term.
type decision struct{ term, index uint64 }

// compareProgress checks I8.
func (s *member) compareProgress(now view) error {
	was := s.was
	switch {
	case now.commit < was.commit:
		return s.broke("I8", "the commit index of %s went back from %d to %d.", s.id, was.commit, now.commit)
	case now.applied < was.applied:
		return s.broke("I8", "the applied index of %s went back from %d to %d.", s.id, was.applied, now.applied)
	case now.applied > now.commit:
		return s.broke("I8", "%s applied up to %d, beyond its commit index %d.", s.id, now.applied, now.commit)
	case now.commit > now.end.Index:
		return s.broke("I8", "the commit index of %s is %d, beyond its last entry, %d.", s.id, now.commit, now.end.Index)
	case now.base > now.commit:
		return s.broke("I8", "the commit index of %s is %d, but its log starts only after %d.", s.id, now.commit, now.base)
	}
	return nil
}

// Superseded checks I5 when a node tells a client that the client's entry was replaced by another.
func (c *Checker) Superseded(id NodeID, index, term uint64) error {
	if index <= c.Committed() && c.committed[index].term == term {
		return c.member(id).broke("I5", "%s reports that entry %s was replaced, but it is committed.", id,
			c.committed[index].mark(index))
	}
	return nil
}

// holdsCommitted reports whether a log holds the committed entry at an index. compareBase has checked the entries that
// a snapshot covers.
func (c *Checker) holdsCommitted(l logged, now view, index uint64) bool {
	if index < now.base || index >= uint64(len(c.committed)) || !c.committed[index].known {
		return index <= now.end.Index
	}
	m, ok := markAt(l, index)
	return ok && m == c.committed[index].mark(index)
}

// compareCommit checks I10 and I5 after a node's commit index advanced or the log below it changed. It extends the
// checker's committed log.
func (c *Checker) compareCommit(s *member, now view) error {
	if now.commit > s.was.commit && (now.leads || s.was.leads && s.was.term == now.term) {
		if err := c.decide(s, now); err != nil {
			return err
		}
	}
	top := c.Committed()
	if !c.holdsCommitted(s.node, now, min(now.commit, top)) {
		index := min(now.commit, top)
		m, _ := markAt(s.node, index)
		return s.broke("I5", "%s committed up to %d with entry %s, but entry %s is committed at that index.",
			s.id, now.commit, m, c.committed[index].mark(index))
	}
	if now.commit <= top {
		return nil
	}
	if now.base > top {
		if top > 0 {
			return s.broke("I13", "the log of %s starts after %d, but no node committed beyond %d.", s.id, now.base, top)
		}
		for c.Committed()+1 < now.base {
			c.committed = append(c.committed, commitment{})
		}
	}
	for index := c.Committed() + 1; index <= now.commit; index++ {
		m, _ := markAt(s.node, index)
		c.committed = append(c.committed, commitment{term: m.Term, checksum: m.Checksum, known: true})
		if v := c.find(index, m.Term); v != nil && v.configuration != 0 {
			c.settled = append(c.settled, settlement{index, c.configurations[v.configuration-1]})
		}
	}
	// The commit may first be observed on a follower, in a later term than the one in which it happened. That only
	// weakens the check for leaders of the terms in between; it never causes a false violation.
	if k := len(c.decided); k > 0 && c.decided[k-1].term >= now.term {
		c.decided[k-1].index = now.commit
	} else {
		c.decided = append(c.decided, decision{now.term, now.commit})
	}
	return nil
}

// decide checks I10 after a leader's commit index advanced.
func (c *Checker) decide(s *member, now view) error {
	was := s.was
	m, _ := markAt(s.node, now.commit)
	if m.Term != now.term {
		if was.leads && was.term == now.term {
			return s.broke("I10", "%s leads term %d and committed up to entry %s, which is from another term.", s.id, now.term, m)
		}
		return nil // committed as a follower, before it was elected
	}
	if c.decidedAfter(now.term, now.commit) {
		return nil
	}
	k := len(s.chain)
	for i := 0; i < k-1; i++ {
		// Check only configurations that this leader appended. Earlier ones may have been committed long ago, by nodes
		// that have since been removed.
		if l := s.chain[i]; l.Index > was.commit && l.Index <= now.commit && l.Term == now.term {
			if conf := c.configurations[l.configuration-1]; !c.quorumHolds(conf, l.Mark) {
				return c.undecided(s, now, conf, l.Mark)
			}
		}
	}
	conf := s.node.Configuration()
	if c.quorumHolds(conf, m) {
		return nil
	}
	if now.configuration > now.commit && now.configuration != was.configuration {
		// The configuration was appended in this step, possibly after the commit index advanced.
		if old, known := c.before(s, now.base, k-1); !known || c.quorumHolds(old, m) {
			return nil
		}
	}
	return c.undecided(s, now, conf, m)
}

// decidedAfter reports whether the entry was already committed in a later term. If so, nodes that acknowledged it to an
// earlier leader may legitimately have been wiped since.
func (c *Checker) decidedAfter(term, index uint64) bool {
	after := false
	for i := len(c.decided) - 1; i >= 0 && c.decided[i].index >= index; i-- {
		after = c.decided[i].term > term
	}
	return after
}

func (c *Checker) undecided(s *member, now view, conf Configuration, m Mark) error {
	var holders []NodeID
	for _, id := range conf.Quorum().Members() {
		if c.holdsDurably(id, m) {
			holders = append(holders, id)
		}
	}
	return s.broke("I10", "%s leads term %d and committed up to %d, but entry %s is durable only on %v, which is not a quorum of %v.",
		s.id, now.term, now.commit, m, holders, conf)
}

func (c *Checker) quorumHolds(conf Configuration, m Mark) bool {
	return c.majorityHolds(conf.Voters, m) && c.majorityHolds(conf.Outgoing, m)
}

func (c *Checker) majorityHolds(voters []NodeID, m Mark) bool {
	holders := 0
	for _, id := range voters {
		if c.holdsDurably(id, m) {
			holders++
		}
	}
	return len(voters) == 0 || holders > len(voters)/2
}

func (c *Checker) holdsDurably(id NodeID, m Mark) bool {
	s := c.of(id)
	if s == nil || s.disk == nil {
		return false
	}
	if m.Index < s.disk.BaseIndex() {
		return true
	}
	on, ok := markAt(s.disk, m.Index)
	return ok && on == m
}
