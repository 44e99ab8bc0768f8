package invariant

import (
	"fmt"
	"slices"
)

// state is a state machine's applied index and hash.
type state struct {
	index uint64
	hash  uint64
}

// command is one request of a session.
type command struct{ session, sequence uint64 }

type execution struct{ index, answer uint64 }

// Apply checks I12 and I5 for an entry that a node has applied, given the hash of the resulting state. It may be called
// in the middle of a step, once the entry is committed.
func (c *Checker) Apply(id NodeID, m Mark, stateHash uint64) error {
	s := c.of(id)
	if s == nil || s.node == nil {
		return fmt.Errorf("invariant: %s applies an entry but is not running", id)
	}
	if m.Index != s.state.index+1 {
		return s.broke("I12", "%s applies entry %d, but its applied index is %d.", id, m.Index, s.state.index)
	}
	if m.Index > s.was.commit {
		if err := c.checkMember(s); err != nil {
			return err
		}
		if m.Index > s.was.commit {
			return s.broke("I8", "%s applies entry %d, beyond its commit index %d.", id, m.Index, s.was.commit)
		}
	}
	e := &c.committed[m.Index]
	if e.known && e.mark(m.Index) != m {
		return s.broke("I5", "%s applies entry %s, but entry %s is committed at that index.", id, m, e.mark(m.Index))
	}
	if e.hashed && e.hash != stateHash {
		return s.broke("I5", "%s reaches state %016x at entry %d, but other nodes reached %016x.", id,
			stateHash, m.Index, e.hash)
	}
	e.hash, e.hashed = stateHash, true
	s.state = state{m.Index, stateHash}
	return nil
}

// Install records that a node has started restoring a snapshot, which may take several steps. Restore then compares the
// snapshot with the commit index at this point, ignoring later commits. Without a call to Install, the restore is
// assumed to be instantaneous.
func (c *Checker) Install(id NodeID) {
	if s := c.of(id); s != nil {
		s.installing, s.floor = true, s.was.commit
	}
}

// Restore checks I13 for a snapshot that a node has installed, or has loaded at startup. The snapshot covers the log up
// to m, and conf is the configuration at m. At startup, Restore may be called before Start.
func (c *Checker) Restore(id NodeID, m Mark, conf Configuration, stateHash uint64) error {
	s := c.member(id)
	floor := s.state.index
	switch {
	case s.installing:
		floor = max(floor, s.floor)
	case s.node != nil:
		floor = max(floor, s.was.commit)
	}
	s.installing = false
	if m.Index < floor {
		return s.broke("I13", "%s restores a snapshot up to %d, but had already committed or applied up to %d.", id, m.Index, floor)
	}
	top := c.Committed()
	if m.Index > top && top > 0 {
		return s.broke("I13", "%s restores a snapshot up to %s, but no node committed beyond %d.", id, m, top)
	}
	if m.Index <= top {
		e := &c.committed[m.Index]
		if e.known && e.mark(m.Index) != m {
			return s.broke("I13", "%s restores a snapshot up to entry %s, but entry %s is committed at that index.",
				id, m, e.mark(m.Index))
		}
		if e.hashed && e.hash != stateHash {
			return s.broke("I13", "%s restores state %016x as of entry %d, but other nodes reached %016x.",
				id, stateHash, m.Index, e.hash)
		}
		e.hash, e.hashed = stateHash, true
		// A joining node knows no members until its log contains a configuration.
		untold := len(conf.Voters) == 0 && s.disk != nil && s.disk.BaseIndex() == 0
		if settled, known := c.asOf(m.Index); known && !untold && !settled.Equal(conf) {
			return s.broke("I13", "%s restores configuration %v as of entry %d, but the committed log has %v there.",
				id, conf, m.Index, settled)
		}
	}
	s.state = state{m.Index, stateHash}
	return nil
}

// Execute checks I15 for a session command that a node has executed. Call it on every node, including for replays after
// a restart, but not when the node detects a duplicate.
func (c *Checker) Execute(session, sequence, index, answer uint64) error {
	k := command{session, sequence}
	before, done := c.executed[k]
	switch {
	case !done:
		c.executed[k] = execution{index, answer}
	case before.index != index:
		return &Violation{Invariant: "I15", Text: fmt.Sprintf(
			"command %d of session %d was executed at entry %d, and again at %d.", sequence, session, before.index, index)}
	case before.answer != answer:
		return &Violation{Invariant: "I15", Text: fmt.Sprintf(
			"command %d of session %d, at entry %d, first returned %016x, and now returns %016x.",
			sequence, session, index, before.answer, answer)}
	}
	return nil
}

// Repeat checks I15 for the stored response to a duplicate session command.
func (c *Checker) Repeat(session, sequence, answer uint64) error {
	before, done := c.executed[command{session, sequence}]
	switch {
	case !done:
		return &Violation{Invariant: "I15", Text: fmt.Sprintf(
			"command %d of session %d was treated as a retry, but was never executed.", sequence, session)}
	case before.answer != answer:
		return &Violation{Invariant: "I15", Text: fmt.Sprintf(
			"command %d of session %d returned %016x, but its retry returned %016x.",
			sequence, session, before.answer, answer)}
	}
	return nil
}

// Acknowledged records that a client was told that the entry at index took effect.
func (c *Checker) Acknowledged(index uint64) { c.acknowledged = max(c.acknowledged, index) }

// BeginRead returns the lowest index that a linearizable read starting now may observe.
func (c *Checker) BeginRead() (floor uint64) { return c.acknowledged }

// AnswerRead checks I16 for a read that was served at index. floor is the result of BeginRead.
func (c *Checker) AnswerRead(floor, index uint64) error {
	if index < floor {
		return &Violation{Invariant: "I16", Text: fmt.Sprintf(
			"a read was served as of entry %d, but entry %d was acknowledged before it began.", index, floor)}
	}
	return nil
}

// Converged returns an error unless the given nodes are all running and have the same state (L3).
func (c *Checker) Converged(ids ...NodeID) error {
	ids = slices.Clone(ids)
	slices.Sort(ids)
	var first *member
	for _, id := range ids {
		s := c.of(id)
		if s == nil || s.node == nil {
			return &Violation{Invariant: "L3", Node: id, Text: fmt.Sprintf("%s is not running.", id)}
		}
		if first == nil {
			first = s
		}
		if s.state != first.state {
			return s.broke("L3", "%s is at entry %d with state %016x, and %s at entry %d with state %016x.",
				s.id, s.state.index, s.state.hash, first.id, first.state.index, first.state.hash)
		}
	}
	return nil
}
