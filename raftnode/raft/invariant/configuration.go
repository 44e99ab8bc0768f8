package invariant

import "slices"

// A link is a configuration entry in a node's log.
type link struct {
	Mark
	configuration int32 // 1 + its position in Checker.configurations
}

// A settlement is a committed configuration. It is active until the next one.
type settlement struct {
	index uint64
	Configuration
}

// CommittedConfiguration returns the latest configuration that any node has committed, and the index of its entry. Both
// are zero before the first.
func (c *Checker) CommittedConfiguration() (Configuration, uint64) {
	if len(c.settled) == 0 {
		return Configuration{}, 0
	}
	latest := c.settled[len(c.settled)-1]
	return latest.Configuration, latest.index
}

// gathered is a configuration as reported by Node.Configurations.
type gathered struct {
	index uint64
	Configuration
}

// rollBack forgets the configurations that a log no longer holds.
func (s *member) rollBack(base, kept uint64) {
	for len(s.chain) > 0 && s.chain[len(s.chain)-1].Index > kept {
		s.chain = s.chain[:len(s.chain)-1]
	}
	drop := 0
	for drop < len(s.chain) && s.chain[drop].Index <= base {
		drop++
	}
	if drop > 0 {
		s.chain = s.chain[:copy(s.chain, s.chain[drop:])]
	}
}

// asOf returns the active configuration at a committed index, and false if it is unknown.
func (c *Checker) asOf(index uint64) (Configuration, bool) {
	for _, v := range slices.Backward(c.settled) {
		if v.index <= index {
			return v.Configuration, true
		}
	}
	return Configuration{}, false
}

// before returns the configuration that link i of a node's chain replaced, and false if it is unknown.
func (c *Checker) before(s *member, base uint64, i int) (Configuration, bool) {
	if i > 0 {
		return c.configurations[s.chain[i-1].configuration-1], true
	}
	return c.asOf(base)
}

// succeed checks I14 when a configuration entry is first observed.
func (c *Checker) succeed(s *member, now view, m Mark, conf Configuration) error {
	if err := conf.Validate(); err != nil {
		return s.broke("I14", "%s appended configuration %v at %d, which is invalid: %v.", s.id, conf, m.Index, err)
	}
	if k := len(s.chain); k > 0 && now.leads && m.Term == now.term && s.chain[k-1].Index > now.commit {
		return s.broke("I14",
			"%s leads term %d and appended a configuration at %d, while the one at %d is not committed; commit is %d.",
			s.id, now.term, m.Index, s.chain[k-1].Index, now.commit)
	}
	old, known := c.before(s, now.base, len(s.chain))
	if !known || follows(old, conf) {
		return nil
	}
	return s.broke("I14",
		"%s appended configuration %v at %d after %v: a majority of one may have no node in common with a majority of the other.",
		s.id, conf, m.Index, old)
}

// follows reports whether next may directly succeed c, which requires every quorum of one to intersect every quorum of
// the other.
func follows(c, next Configuration) bool {
	switch {
	case c.Joint():
		return !next.Joint() && slices.Equal(next.Voters, c.Voters)
	case next.Joint():
		return slices.Equal(next.Outgoing, c.Voters)
	}
	return slices.Equal(next.Voters, c.Voters)
}

// lastInForce checks that a node uses the last configuration in its log, even if that is not committed.
func (c *Checker) lastInForce(s *member, now view) error {
	last := uint64(0)
	if k := len(s.chain); k > 0 {
		last = s.chain[k-1].Index
	}
	if last == 0 && now.configuration <= now.base {
		return nil // compareBase checks this case
	}
	if last == now.configuration {
		if last == s.was.configuration {
			return nil
		}
		logged, used := c.configurations[s.chain[len(s.chain)-1].configuration-1], s.node.Configuration()
		if !used.Equal(logged) {
			return s.broke("I14", "%s uses configuration %v, but the last one in its log, at %d, is %v.",
				s.id, used, last, logged)
		}
		return nil
	}
	if last == 0 {
		last = now.base
	}
	return s.broke("I14", "%s uses the configuration at %d, but the last one in its log, which ends at %d, is at %d.",
		s.id, now.configuration, now.end.Index, last)
}

// compareBase checks I13 for the snapshot that precedes a log, and also I14 if the log has no configuration entry.
func (c *Checker) compareBase(s *member, now view) error {
	if now.base < s.was.base {
		return s.broke("I13", "the log of %s starts after %d, but previously started after %d.", s.id, now.base, s.was.base)
	}
	base, _ := markAt(s.node, now.base)
	if !c.holdsCommitted(s.node, now, now.base) {
		return s.broke("I13", "the log of %s starts after %s, but entry %s is committed there.",
			s.id, base, c.committed[now.base].mark(now.base))
	}
	if now.configuration > now.base {
		return nil
	}
	conf := s.node.Configuration()
	if len(conf.Voters) == 0 && now.base == 0 {
		return nil // the node has not learned a configuration yet
	}
	if len(c.settled) == 0 {
		c.settled = append(c.settled, settlement{now.base, conf})
		return nil
	}
	if settled, known := c.asOf(now.base); known && !settled.Equal(conf) {
		return s.broke("I14", "%s uses configuration %v as of entry %d, but the committed log has %v there.",
			s.id, conf, now.base, settled)
	}
	return nil
}
