package invariant

import "fmt"

// A Promise is the state that must be durable on a message's sender before the message is sent. Fields that do not
// apply to the message are zero.
type Promise struct {
	// Term is the sender's current term, not the higher term that a pre-vote proposes.
	Term uint64
	// VoteFor is the sender's vote in Term: the candidate for a granted vote, or the sender itself for a vote request.
	// It is empty for pre-votes.
	VoteFor NodeID
	// Accepted is the index up to which the sender acknowledges the leader's entries, or the index of the snapshot that
	// it installed.
	Accepted uint64
}

// A grant identifies a vote that a node has sent.
type grant struct {
	voter NodeID
	term  uint64
}

// durable is the state observed on a disk.
type durable struct {
	term uint64
	vote NodeID
	base uint64
	end  Mark
}

func (s *member) noteDurable() {
	end, _ := markAt(s.disk, s.disk.LastIndex())
	s.durable = durable{s.disk.Term(), s.disk.Vote(), s.disk.BaseIndex(), end}
}

// outlived checks that d still holds everything that was durable before a restart (I6, I7, I11).
func (c *Checker) outlived(s *member, d Disk) error {
	was := s.durable
	switch {
	case d.Term() < was.term:
		return s.broke("I6", "%s restarts with term %d, but term %d was durable.", s.id, d.Term(), was.term)
	case d.Term() == was.term && was.vote != "" && d.Vote() != was.vote:
		return s.broke("I7", "%s restarts in term %d with a vote for %q, but one for %s was durable.",
			s.id, was.term, d.Vote(), was.vote)
	case d.BaseIndex() < was.base:
		return s.broke("I11", "%s restarts with a log from %d on, but a snapshot up to %d was durable.",
			s.id, d.BaseIndex()+1, was.base)
	}
	// An interrupted write may have replaced a suffix of the log, or replaced the whole log with a snapshot. No write
	// only removes a suffix.
	replaced := d.BaseIndex() > was.base && d.LastIndex() == d.BaseIndex()
	if kept := c.agreement(d, was.end); !replaced && kept < was.end.Index && kept == d.LastIndex() {
		return s.broke("I11", "%s restarts with a log up to %d, but entry %s was durable.", s.id, kept, was.end)
	}
	return nil
}

// remembers checks that a starting node has loaded the state on its disk (I6, I7, I11).
func (s *member) remembers(n Node, d Disk) error {
	switch {
	case n.Term() < d.Term():
		return s.broke("I6", "%s starts in term %d, but its disk has term %d.", s.id, n.Term(), d.Term())
	case n.Term() == d.Term() && d.Vote() != "" && n.Vote() != d.Vote():
		return s.broke("I7", "%s starts in term %d with a vote for %q, but its disk has one for %s.",
			s.id, n.Term(), n.Vote(), d.Vote())
	}
	mine, _ := markAt(n, n.LastIndex())
	durable, _ := markAt(d, d.LastIndex())
	if mine != durable {
		return s.broke("I11", "%s starts with a log that ends at %s, but its disk's ends at %s.", s.id, mine, durable)
	}
	return nil
}

// Sent checks I11 for an outgoing message, and also I7 if it is a vote.
func (c *Checker) Sent(id NodeID, p Promise) error {
	s := c.of(id)
	if s == nil || s.disk == nil {
		return fmt.Errorf("invariant: %s sends a message but was never started", id)
	}
	d := s.disk
	term := d.Term()
	if p.Term > term {
		return s.broke("I11", "a message from %s has term %d, but its durable term is %d.", id, p.Term, term)
	}
	if p.VoteFor != "" {
		g := grant{id, p.Term}
		if before, given := c.granted[g]; given && before != p.VoteFor {
			return s.broke("I7", "%s voted in term %d for %s, and now votes for %s.", id, p.Term, before, p.VoteFor)
		}
		c.granted[g] = p.VoteFor
	}
	if p.Term < term {
		// The node has durably moved on to a later term, so the state from the message's term may have been
		// overwritten.
		return nil
	}
	if p.VoteFor != "" && d.Vote() != p.VoteFor {
		return s.broke("I11", "%s votes in term %d for %s, but its durable vote is for %q.",
			id, p.Term, p.VoteFor, d.Vote())
	}
	if p.Accepted == 0 {
		return nil
	}
	if p.Accepted > d.LastIndex() {
		return s.broke("I11", "%s accepts entries up to %d in term %d, but its log is durable only up to %d.",
			id, p.Accepted, p.Term, d.LastIndex())
	}
	if s.node != nil && s.node.Term() == p.Term {
		mine, held := markAt(s.node, p.Accepted)
		durable, kept := markAt(d, p.Accepted)
		if held && kept && mine != durable {
			return s.broke("I11", "%s accepts entry %s in term %d, but its durable entry at that index is %s.", id, mine, p.Term, durable)
		}
	}
	s.noteDurable()
	return nil
}
