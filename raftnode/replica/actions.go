package replica

import (
	"cmp"
	"fmt"

	"coup/raftnode/actionlog"
	"coup/raftnode/fsm"
	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
)

// A recorder reports the replica's actions to Config.Actions, each only after it has happened. The core's reaction to
// an input is recorded right after that input, a write once it is durable, and a message once it has been passed to the
// bus. A nil recorder does nothing.
type recorder struct {
	emit func(actionlog.Action)
	id   raft.NodeID
	core *raft.Raft

	// The most recently recorded values.
	term, commit uint64
	role         raft.Role
	leader       raft.NodeID
	voted        raft.HardState
	last         uint64 // index of the log's last durable entry
	configured   uint64 // index of the active configuration as of that entry
}

// begin returns a recorder, and records the node's start and initial state. It returns nil if c.Actions is nil.
func begin(c Config, core *raft.Raft, state raft.State) *recorder {
	if c.Actions == nil {
		return nil
	}
	r := &recorder{
		emit: c.Actions, id: c.ID, core: core,
		term: core.Term(), commit: core.Commit(), role: core.Role(), voted: state.HardState, last: state.Last,
		configured: core.ConfigurationIndex(),
	}
	inForce := core.Configuration()
	r.record(actionlog.Action{
		Kind: actionlog.Start, Node: c.ID, Term: r.term, Vote: core.Vote(), Index: state.Last, Configuration: &inForce,
		Upstreams: c.Upstreams, ElectionTicks: cmp.Or(c.Raft.ElectionTicks, raft.DefaultElectionTicks),
		LeaseDrift: c.Raft.LeaseDrift,
	})
	if hs := state.HardState; hs.Joined > 0 {
		r.record(actionlog.Action{Kind: actionlog.Save, Node: c.ID, Term: hs.Term, Index: hs.Joined})
	}
	return r
}

func (r *recorder) record(a actionlog.Action) {
	a.Tick = r.core.Ticks()
	r.emit(a)
}

func (r *recorder) received(m *raft.Message) {
	if r != nil {
		r.record(actionlog.Action{Kind: actionlog.Receive, Node: r.id, Message: actionlog.Summary(m)})
	}
}

func (r *recorder) sent(m *raft.Message) {
	if r != nil {
		r.record(actionlog.Action{Kind: actionlog.Send, Node: r.id, Message: actionlog.Summary(m)})
	}
}

func (r *recorder) unanswered(m *raft.Message, why error) {
	if r != nil {
		r.record(actionlog.Action{Kind: actionlog.Unanswered, Node: r.id, Message: actionlog.Summary(m), Text: why.Error()})
	}
}

// noticed records changes to the core's term, role and leader. The cause is the message m or, if m is nil, the event
// described by upon.
func (r *recorder) noticed(m *raft.Message, upon string) {
	if r == nil {
		return
	}
	if term := r.core.Term(); term != r.term {
		r.term = term
		r.record(actionlog.Action{Kind: actionlog.Term, Node: r.id, Term: term})
	}
	role, leader := r.core.Role(), r.core.Leader()
	if role == r.role && leader == r.leader {
		return
	}
	r.role, r.leader = role, leader
	if m != nil {
		upon = fmt.Sprintf("%s of %s", actionlog.TypeName(m.Type), m.From)
	}
	r.record(actionlog.Action{Kind: actionlog.Role, Node: r.id, Term: r.term, Role: role.String(),
		Leader: leader, Text: upon})
}

// ordered records the start of a leadership transfer to successor.
func (r *recorder) ordered(successor raft.NodeID) {
	if r != nil {
		r.record(actionlog.Action{Kind: actionlog.Transfer, Node: r.id, Term: r.core.Term(), Peer: successor})
	}
}

// unsaved records a failed write. It does nothing if why is nil.
func (r *recorder) unsaved(why error) {
	if r != nil && why != nil {
		r.record(actionlog.Action{Kind: actionlog.Unsaved, Node: r.id, Text: why.Error()})
	}
}

// kept records the state that ready made durable, and the new commit index.
func (r *recorder) kept(ready *raft.Ready) {
	if r == nil {
		return
	}
	if hs := ready.HardState; hs != nil {
		if hs.Term != r.voted.Term || hs.Joined != r.voted.Joined {
			r.record(actionlog.Action{Kind: actionlog.Save, Node: r.id, Term: hs.Term, Index: hs.Joined})
		}
		if hs.Vote != "" && (hs.Vote != r.voted.Vote || hs.Term != r.voted.Term) {
			r.record(actionlog.Action{Kind: actionlog.Vote, Node: r.id, Term: hs.Term, Vote: hs.Vote})
		}
		r.voted = *hs
	}
	if len(ready.Entries) > 0 {
		r.appended(ready.Entries)
	}
	if commit := r.core.Commit(); commit > r.commit {
		r.commit = commit
		r.record(actionlog.Action{Kind: actionlog.Commit, Node: r.id, Term: r.term, Index: commit})
	}
	for i := range ready.Committed {
		if e := &ready.Committed[i]; e.Type == raft.EntryConfiguration {
			if base, err := r.core.BaseAt(e.Index); err == nil {
				r.configuration(actionlog.Committed, e.Index, base.Configuration)
			}
		}
	}
}

func (r *recorder) appended(entries []raft.Entry) {
	first := entries[0].Index
	if first <= r.last {
		r.record(actionlog.Action{Kind: actionlog.Truncate, Node: r.id, Term: r.term, Index: first - 1})
	}
	r.last = entries[len(entries)-1].Index
	configured := uint64(0)
	for i := range entries {
		if entries[i].Type == raft.EntryConfiguration {
			configured = entries[i].Index
		}
	}
	r.record(actionlog.Action{Kind: actionlog.Append, Node: r.id, Term: r.term, Index: configured,
		Entries: actionlog.Runs(entries)})
	if r.configured >= first {
		if base, err := r.core.BaseAt(first - 1); err == nil {
			r.configuration(actionlog.RolledBack, first-1, base.Configuration)
		}
	}
	r.core.Configurations(first-1, func(index uint64, c raft.Configuration) {
		r.configuration(actionlog.Appended, index, c)
	})
	r.configured = r.core.ConfigurationIndex()
}

func (r *recorder) configuration(state string, index uint64, c raft.Configuration) {
	r.record(actionlog.Action{
		Kind: actionlog.Configuration, Node: r.id, Term: r.term, Index: index, State: state, Configuration: &c,
	})
}

// applies records applied entries. Call it before responding to any client.
func (r *recorder) applies(entries []raft.Entry) {
	if r != nil && len(entries) > 0 {
		r.record(actionlog.Action{Kind: actionlog.Apply, Node: r.id, Entries: actionlog.Runs(entries)})
	}
}

func (r *recorder) takes(index uint64) {
	if r != nil {
		r.record(actionlog.Action{Kind: actionlog.Capture, Node: r.id, Term: r.term, Index: index})
	}
}

func (r *recorder) took(s raft.Snapshot) {
	if r != nil {
		r.record(actionlog.Action{Kind: actionlog.Snapshot, Node: r.id, Term: s.Term, Index: s.Index,
			Configuration: &s.Configuration})
	}
}

// installed records an installed snapshot with the configuration that is active afterwards, which must be the
// snapshot's.
func (r *recorder) installed(s raft.Snapshot) {
	if r == nil {
		return
	}
	r.last, r.configured, r.commit = s.Index, s.Index, max(r.commit, s.Index)
	inForce := s.Configuration
	if base, err := r.core.BaseAt(s.Index); err == nil {
		inForce = base.Configuration
	}
	r.record(actionlog.Action{Kind: actionlog.Install, Node: r.id, Term: s.Term, Index: s.Index, Configuration: &inForce})
}

func (r *recorder) compacted(to uint64) {
	if r != nil {
		r.record(actionlog.Action{Kind: actionlog.Compact, Node: r.id, Index: to})
	}
}

func (r *recorder) read(q query) {
	if r != nil {
		r.record(actionlog.Action{Kind: actionlog.Read, Node: r.id, Term: r.core.Term(), Index: q.index, Text: q.key})
	}
}

// command records a client's command, and returns a wrapper for done that records its outcome.
func (r *recorder) command(c fsm.Command, done func(Result, error)) func(Result, error) {
	if r == nil {
		return done
	}
	return r.recordRequest(describe(c), done)
}

// change is like command, for a membership change.
func (r *recorder) change(changes []confchange.Change, done func(Result, error)) func(Result, error) {
	if r == nil {
		return done
	}
	return r.recordRequest(fmt.Sprint(changes), done)
}

// query is like command, for a read.
func (r *recorder) query(key string, how Consistency, done func(Result, error)) func(Result, error) {
	if r == nil {
		return done
	}
	return r.recordRequest(how.words()+" "+key, done)
}

// words returns the action log's name for a read with consistency c.
func (c Consistency) words() string {
	switch c {
	case Lease:
		return "lease read"
	case Follower:
		return "follower read"
	}
	return "read"
}

func (r *recorder) recordRequest(what string, done func(Result, error)) func(Result, error) {
	r.record(actionlog.Action{Kind: actionlog.Request, Node: r.id, Text: what})
	return func(result Result, err error) {
		text := what + ": ok"
		if err != nil {
			text = what + ": " + err.Error()
		}
		r.record(actionlog.Action{Kind: actionlog.Answer, Node: r.id, Text: text})
		done(result, err)
	}
}

// describe returns a short description of a command. It omits values, which may be long or confidential.
func describe(c fsm.Command) string {
	switch c.Op {
	case fsm.Write:
		return "write " + c.Key
	case fsm.CAS:
		return "cas " + c.Key
	case fsm.Delete:
		return "delete " + c.Key
	case fsm.Enlist:
		return "enlist in " + c.Key
	case fsm.Delist:
		return "delist from " + c.Key
	case fsm.OpenSession:
		return "open a session"
	case fsm.CloseSession:
		return fmt.Sprintf("close session %d", c.Session)
	case fsm.Touch:
		return fmt.Sprintf("touch session %d", c.Session)
	case fsm.TouchAll:
		return "touch sessions"
	case fsm.Transact:
		return "transaction"
	case fsm.Raise:
		return fmt.Sprintf("raise the feature level to %d", c.Level)
	case fsm.Clock:
		return "advance the log time"
	}
	return fmt.Sprintf("operation %d", c.Op)
}
