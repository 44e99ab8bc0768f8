package invariant

import (
	"fmt"
	"slices"

	"coup/raftnode/raft/confchange"
	"coup/raftnode/raft/quorum"
)

// NodeID names a node.
type NodeID = quorum.NodeID

// Configuration is a set of members.
type Configuration = confchange.Configuration

// A Mark identifies an entry without holding its data.
type Mark struct {
	Index, Term uint64
	Checksum    uint32 // cumulative
}

func (m Mark) String() string {
	return fmt.Sprintf("(%d, term %d, checksum %08x)", m.Index, m.Term, m.Checksum)
}

// Node gives access to the state of a running core. No method has a side effect.
type Node interface {
	Term() uint64
	Vote() NodeID // in Term; empty if it has not voted
	Leads() bool
	Commit() uint64
	Applied() uint64
	// LastIndex returns the index of the last entry, durable or not, or BaseIndex if the log is empty.
	LastIndex() uint64
	// BaseIndex is the index before the first entry of the log.
	BaseIndex() uint64
	// Entry returns the entry at an index from BaseIndex to LastIndex. Elsewhere found is false.
	Entry(index uint64) (term uint64, checksum uint32, found bool)
	// Configuration returns the active configuration.
	Configuration() Configuration
	// ConfigurationIndex returns the index of the active configuration's entry. It is at most BaseIndex if a snapshot
	// covers that entry.
	ConfigurationIndex() uint64
	// Configurations calls yield for each configuration entry of the log above after, oldest first.
	Configurations(after uint64, yield func(index uint64, c Configuration))
	// Peers calls yield for each peer to which a leader sends its log. Other nodes have no peers.
	Peers(yield func(id NodeID, match, next, epoch uint64))
}

// Disk gives access to a node's durable state, even after the node has crashed.
type Disk interface {
	Term() uint64
	Vote() NodeID
	LastIndex() uint64
	BaseIndex() uint64
	Entry(index uint64) (term uint64, checksum uint32, found bool) // like Node.Entry
}

// A Checker checks one cluster from its initial state, in which all nodes are empty or have the same snapshot. Its
// memory use grows only with the number of appended entries. After it has reported a violation, its results are
// meaningless. It is not safe for concurrent use.
type Checker struct {
	members []*member // in order of first start; variants refer to members by position
	lives   uint64

	leaders map[uint64]leadership // the leader of every term so far
	latest  uint64                // the highest term that had a leader

	variants       []variant // by log index: the first variant seen there
	more           []variant // all further variants
	configurations []Configuration

	committed []commitment // by index, from 0
	decided   []decision   // ascending in both term and index
	settled   []settlement // committed configurations, oldest first

	granted      map[grant]NodeID
	executed     map[command]execution
	acknowledged uint64

	// Scratch state for a single call. The callbacks are created once to avoid allocations.
	gathered []gathered
	gather   func(index uint64, c Configuration)
	leader   *member
	visits   int
	round    uint64
	unfit    error
	visit    func(id NodeID, match, next, epoch uint64)
}

// leadership identifies the leader of a term. A restarted node forgets that it was the leader, so each incarnation
// ("life") of a node counts as a different leader.
type leadership struct {
	id   NodeID
	life uint64
}

// member is the checker's record of one node ID.
type member struct {
	id     NodeID
	number int32
	life   uint64 // incarnation number, unique across all nodes
	node   Node   // nil while the node is down
	disk   Disk   // nil before the first start and after a wipe
	was    view   // the state at the last check
	chain  []link // configurations in the log above its base, oldest first
	peers  []peer // set while the node is the leader
	state  state
	// installing is true between Install and Restore. floor is then the commit index at the time of Install.
	installing bool
	floor      uint64
	// durable is the state last observed on the node's disk.
	durable durable
	wiped   uint64 // the latest term that had a leader when the disk was wiped; 0 if it never was
}

// view is a node's mutable state, excluding its peers' progress.
type view struct {
	term          uint64
	vote          NodeID
	leads         bool
	commit        uint64
	applied       uint64
	base          uint64
	end           Mark
	configuration uint64
}

// unknown is the configuration index recorded for a node that has just started. It forces the first check to examine
// the configuration.
const unknown = ^uint64(0)

// New returns a Checker for one run.
func New() *Checker {
	c := &Checker{
		leaders: make(map[uint64]leadership),
		granted: make(map[grant]NodeID), executed: make(map[command]execution),
	}
	c.gather = func(index uint64, conf Configuration) { c.gathered = append(c.gathered, gathered{index, conf}) }
	c.visit = c.visitPeer
	c.Reset()
	return c
}

// Reset prepares the Checker for another run, reusing its memory.
func (c *Checker) Reset() {
	clear(c.leaders)
	clear(c.granted)
	clear(c.executed)
	clear(c.members)
	clear(c.configurations)
	clear(c.settled)
	clear(c.gathered)
	c.members, c.lives, c.latest = c.members[:0], 0, 0
	c.variants, c.more, c.configurations = c.variants[:0], c.more[:0], c.configurations[:0]
	c.committed = append(c.committed[:0], commitment{known: true})
	c.decided, c.settled = c.decided[:0], c.settled[:0]
	c.acknowledged = 0
	c.gathered, c.leader, c.unfit = c.gathered[:0], nil, nil
}

// Leaders returns the number of terms in which a leader was observed.
func (c *Checker) Leaders() int { return len(c.leaders) }

// Committed returns the highest commit index observed on any node.
func (c *Checker) Committed() uint64 { return uint64(len(c.committed) - 1) }

// of returns a node's record, or nil if the node never started. Clusters are small, so a linear search is faster than a
// map.
func (c *Checker) of(id NodeID) *member {
	for _, s := range c.members {
		if s.id == id {
			return s
		}
	}
	return nil
}

func (c *Checker) member(id NodeID) *member {
	s := c.of(id)
	if s == nil {
		s = &member{id: id, number: int32(len(c.members))}
		c.members = append(c.members, s)
	}
	return s
}

// Start records that a node has started from disk d and has not done anything yet. It checks that the node has
// recovered all previously durable state, unless its disk was wiped.
func (c *Checker) Start(id NodeID, n Node, d Disk) error {
	s := c.member(id)
	if s.node != nil {
		c.Stop(id)
	}
	if s.disk != nil {
		if err := c.outlived(s, d); err != nil {
			return err
		}
	}
	if err := s.remembers(n, d); err != nil {
		return err
	}
	c.lives++
	s.life, s.node, s.disk = c.lives, n, d
	// Compare the recovered log against the previous one, and reset everything else.
	s.was = view{end: s.was.end, term: d.Term(), vote: d.Vote(), configuration: unknown}
	return c.checkMember(s)
}

// Stop records that a node crashed or was stopped. Its disk still counts toward quorums.
func (c *Checker) Stop(id NodeID) {
	s := c.of(id)
	if s == nil || s.node == nil {
		return
	}
	if c.outlived(s, s.disk) == nil { // otherwise Start reports the violation
		s.noteDurable()
	}
	s.node, s.peers, s.state, s.installing = nil, s.peers[:0], state{}, false
}

// Wipe records that a removed node's disk was deliberately erased, so that its ID can be reused for a new node. This is
// safe only once no majority that includes the removed voter can still elect a leader, because the new node could vote
// a second time. If such a vote elects a leader that lacks committed entries, I4 is violated.
func (c *Checker) Wipe(id NodeID) {
	s := c.of(id)
	if s == nil {
		return
	}
	for g := range c.granted {
		if g.voter == id {
			delete(c.granted, g)
		}
	}
	*s = member{id: id, number: s.number, wiped: c.latest}
}

// Step checks a node after a step with externally visible effects. It ignores nodes that are down.
func (c *Checker) Step(id NodeID) error {
	s := c.of(id)
	if s == nil || s.node == nil {
		return nil
	}
	return c.checkMember(s)
}

func (c *Checker) checkMember(s *member) error {
	n := s.node
	now := view{
		term: n.Term(), vote: n.Vote(), leads: n.Leads(), commit: n.Commit(), applied: n.Applied(),
		base: n.BaseIndex(), configuration: n.ConfigurationIndex(),
	}
	now.end.Index = n.LastIndex()
	var found bool
	if now.end.Term, now.end.Checksum, found = n.Entry(now.end.Index); !found {
		return fmt.Errorf("invariant: %s cannot read its last entry, %d", s.id, now.end.Index)
	}
	if now != s.was {
		if err := c.compare(s, now); err != nil {
			return err
		}
	}
	if now.leads {
		return c.checkPeers(s)
	}
	return nil
}

// compare checks the changes in a node since its last check.
func (c *Checker) compare(s *member, now view) error {
	was := s.was
	if now.term < was.term {
		return s.broke("I6", "%s went back from term %d to %d.", s.id, was.term, now.term)
	}
	if now.term == was.term && was.vote != "" && now.vote != was.vote {
		return s.broke("I7", "%s votes for %q in term %d, but had already voted for %s.", s.id, now.vote, now.term, was.vote)
	}
	if err := s.compareProgress(now); err != nil {
		return err
	}
	kept, err := c.compareLog(s, now)
	if err != nil {
		return err
	}
	crowned := now.leads && (!was.leads || now.term != was.term)
	if crowned {
		if err := c.newLeader(s, now); err != nil {
			return err
		}
	}
	if now.commit != was.commit || kept < was.end.Index {
		if err := c.compareCommit(s, now); err != nil {
			return err
		}
	}
	if now.base != was.base || now.configuration != was.configuration {
		if err := c.compareBase(s, now); err != nil {
			return err
		}
	}
	if crowned || !now.leads {
		s.peers = s.peers[:0]
	}
	s.was = now
	s.noteDurable()
	return nil
}

// elected reports whether a quorum of the active configuration voted for a node. The node's own vote counts without a
// message.
func (c *Checker) elected(s *member, term uint64) bool {
	conf := s.node.Configuration()
	for _, half := range [...][]NodeID{conf.Voters, conf.Outgoing} {
		votes := 0
		for _, id := range half {
			if id == s.id || c.granted[grant{id, term}] == s.id {
				votes++
			}
		}
		if len(half) > 0 && votes <= len(half)/2 {
			return false
		}
	}
	return true
}

// newLeader checks I1 and I4 for a new leader.
func (c *Checker) newLeader(s *member, now view) error {
	r := leadership{s.id, s.life}
	switch before, known := c.leaders[now.term]; {
	case !known:
		c.leaders[now.term] = r
		c.latest = max(c.latest, now.term)
		if !c.elected(s, now.term) {
			return s.broke("I1", "%s leads term %d without the votes of a quorum.", s.id, now.term)
		}
	case before.id != r.id:
		return s.broke("I1", "%s leads term %d, which %s already led.", s.id, now.term, before.id)
	case before.life != r.life:
		return s.broke("I1", "%s leads term %d, which it led before it was restarted.", s.id, now.term)
	}
	for _, d := range slices.Backward(c.decided) {

		if d.term >= now.term {
			continue
		}
		if !c.holdsCommitted(s.node, now, d.index) {
			return s.broke("I4", "%s leads term %d, but its log, which ends at %s, lacks entry %s, committed by term %d.",
				s.id, now.term, now.end, c.committed[d.index].mark(d.index), d.term)
		}
		break
	}
	return nil
}
