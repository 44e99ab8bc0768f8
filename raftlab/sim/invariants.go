package sim

import (
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	"coup/raftnode/fsm"
	"coup/raftnode/raft"
	"coup/raftnode/raft/invariant"
)

// surface is the durable part of a node's hard state and log, without the entries' data.
type surface struct {
	state raft.HardState
	base  invariant.Mark
	marks []invariant.Mark // the entries after base
}

func (s *surface) applyWrite(x *write) {
	if x.state != nil {
		s.state = *x.state
	}
	switch x.kind {
	case writeLog:
		if len(x.entries) > 0 {
			s.marks = s.marks[:x.entries[0].Index-s.base.Index-1]
			for i := range x.entries {
				e := &x.entries[i]
				s.marks = append(s.marks, invariant.Mark{Index: e.Index, Term: e.Term, Checksum: e.Checksum})
			}
		}
	case writeBase:
		s.base, s.marks = markOf(*x.base), s.marks[:0]
	case writeTruncation:
		if x.base.Index > s.base.Index {
			s.marks = s.marks[:copy(s.marks, s.marks[x.base.Index-s.base.Index:])]
			s.base = markOf(*x.base)
		}
	}
}

func markOf(b raft.Base) invariant.Mark {
	return invariant.Mark{Index: b.Index, Term: b.Term, Checksum: b.Checksum}
}

// show applies the writes that have become durable to the surface, and returns it.
func (d *disk) show() *surface {
	for d.shown < len(d.journal) && d.journal[d.shown].durable <= d.world.now {
		d.surface.applyWrite(&d.journal[d.shown])
		d.shown++
	}
	return &d.surface
}

// platter presents a node's durable state to the invariant checker.
type platter struct{ *disk }

func (p platter) Term() uint64 { return p.show().state.Term }

func (p platter) Vote() raft.NodeID { return p.show().state.Vote }

func (p platter) LastIndex() uint64 {
	s := p.show()
	return s.base.Index + uint64(len(s.marks))
}

func (p platter) BaseIndex() uint64 { return p.show().base.Index }

func (p platter) Entry(index uint64) (term uint64, checksum uint32, found bool) {
	s := p.show()
	switch {
	case index == s.base.Index:
		return s.base.Term, s.base.Checksum, true
	case index < s.base.Index || index > s.base.Index+uint64(len(s.marks)):
		return 0, 0, false
	}
	m := &s.marks[index-s.base.Index-1]
	return m.Term, m.Checksum, true
}

// A stateStep is one step of a state machine: applying an entry or restoring a snapshot.
type stateStep struct {
	mark          invariant.Mark
	hash          uint64
	configuration *raft.Configuration // set only for a restored snapshot
	installs      bool                // a snapshot is installed; no other field is set, and a later step restores it
	// Set only for a command in a session.
	session, sequence, answer uint64
	repeated                  bool

	key   string // the key written, if staleReads needs it
	wrote version
}

// witness records the steps of a node's state machine. They are checked once they become externally visible.
type witness struct{ *node }

func (n witness) Applied(e raft.Entry, r fsm.Result, hash uint64) {
	d := stateStep{mark: invariant.Mark{Index: e.Index, Term: e.Term, Checksum: e.Checksum}, hash: hash}
	if e.Type == raft.EntryCommand && n.world.session.begun && r.Code != fsm.SessionExpired &&
		r.Code != fsm.SequenceForgotten {
		switch c, err := fsm.Decode(e.Data); {
		case err != nil:
		case c.Sequence > 0:
			d.session, d.sequence, d.repeated = c.Session, c.Sequence, r.Repeated
			d.answer = uint64(r.Code)<<56 ^ r.Revision<<32 ^ uint64(crc32.ChecksumIEEE([]byte(r.Value)))
		case c.Op == fsm.Clock:
			n.world.judgeLogTime(n.node, e.Term, time.Duration(c.Now)*time.Millisecond)
		}
	}
	if n.world.applied != nil {
		n.world.applied[e.Index] = e
	}
	d.key, d.wrote = n.world.staleReads.writes(&e, &r)
	n.stateSteps, n.state = append(n.stateSteps, d), hash
	n.changes++
	if n.replica != nil && e.Type == raft.EntryConfiguration {
		if base, err := n.replica.Core().BaseAt(e.Index); err == nil {
			n.judgeMembers(base.Configuration)
		}
	}
	if n.replica != nil {
		n.appliedLately[e.Index%uint64(len(n.appliedLately))] = appliedAt{e.Index, n.replica.Core().Ticks()}
	}
}

func (n witness) Restored(b raft.Base, hash uint64) {
	n.stateSteps = append(n.stateSteps, stateStep{mark: markOf(b), hash: hash, configuration: &b.Configuration})
	n.state, n.members = hash, b.Configuration
	n.changes++
}

// Refused implements replica.Observer. The simulator never delivers corrupted messages, so a correct node has no reason
// to reject one.
func (n witness) Refused(m *raft.Message, err error) {
	n.world.broken(&invariant.Violation{Invariant: "node", Node: n.id,
		Text: fmt.Sprintf("%s rejects an undamaged message from %s: %v", n.id, m.From, err)})
}

// broken records the result of an invariant check. A non-nil err fails the world, unless checks are disabled.
func (w *World) broken(err error) {
	if err == nil || w.failure != nil || w.options.Unchecked {
		return
	}
	if violation, ok := errors.AsType[*invariant.Violation](err); ok {
		w.fail(violation.Invariant, "%s", violation.Text)
		return
	}
	w.fail("harness", "%v", err)
}

// judgeStart registers a newly started process with the invariant checker.
func (w *World) judgeStart(n *node) {
	w.checkRecoveredSteps(n)
	if n.disk.database != nil {
		// The recovered state may be the first evidence that an entry is committed, if the node crashed before that
		// became visible.
		w.broken(w.check.Start(n.id, n.replica.Core(), platter{n.disk}))
		w.check.Install(n.id)
		w.judgeDeeds(n)
		return
	}
	w.judgeDeeds(n)
	w.broken(w.check.Start(n.id, n.replica.Core(), platter{n.disk}))
}

func (w *World) judgeDeeds(n *node) {
	for i := range n.stateSteps {
		if d := &n.stateSteps[i]; d.installs {
			w.check.Install(n.id)
		} else if d.configuration != nil {
			w.broken(w.check.Restore(n.id, d.mark, *d.configuration, d.hash))
			w.staleReads.skip(d.mark.Index)
		} else {
			w.broken(w.check.Apply(n.id, d.mark, d.hash))
			w.staleReads.note(d.mark.Index, d.key, d.wrote)
		}
		w.checkSessionCommand(&n.stateSteps[i])
	}
	n.stateSteps = n.stateSteps[:0]
}

// checkSessionCommand checks I15 for a step, if it applied a session's command.
func (w *World) checkSessionCommand(d *stateStep) {
	switch {
	case d.session == 0:
	case d.repeated:
		w.broken(w.check.Repeat(d.session, d.sequence, d.answer))
	default:
		w.broken(w.check.Execute(d.session, d.sequence, d.mark.Index, d.answer))
	}
}

// checkRecoveredSteps checks the session commands that a restarted node applied just before it exited, as far as their
// effects survived in its snapshot or stored state. The node will not apply them again, and perhaps no other node will.
func (w *World) checkRecoveredSteps(n *node) {
	recovered := n.replica.Core().Applied() // includes a snapshot that is still being restored
	for i := range n.uncheckedSteps {
		if d := &n.uncheckedSteps[i]; d.mark.Index <= recovered {
			w.checkSessionCommand(d)
		}
	}
	n.uncheckedSteps = nil
}

// checkNode checks the invariants for a node.
func (w *World) checkNode(n *node) {
	w.judgeDeeds(n)
	if !w.options.Unchecked {
		w.broken(w.check.Step(n.id))
	}
	w.notice(n)
	if c := n.replica.Core(); c.ConfigurationIndex() != n.configured {
		n.configured, n.reconfigured = c.ConfigurationIndex(), c.Ticks()
		if c.Leads() && c.Configuration().Joint() {
			w.reached.Joint++
		}
	}
}

// judgeSent checks a message as it leaves its sender.
func (w *World) judgeSent(n *node, m *raft.Message) {
	if w.options.Unchecked {
		return
	}
	switch m.Type {
	case raft.MsgVoteReply, raft.MsgPreVoteReply, raft.MsgFetchReply:
		w.judgeBallot(n, m)
	case raft.MsgAppendReply:
		w.judgeAccepted(n, m)
	case raft.MsgFetch:
		w.judgeFetch(n, m)
	case raft.MsgVote, raft.MsgPreVote:
		w.judgeCampaign(n, m)
	case raft.MsgSnapshot:
		w.judgeChunk(n, m)
	case raft.MsgReadIndexReply:
		w.judgeReadIndex(n, m)
	}
	var p invariant.Promise
	p.Term, p.VoteFor, p.Accepted = m.Promises()
	w.broken(w.check.Sent(n.id, p))
}
