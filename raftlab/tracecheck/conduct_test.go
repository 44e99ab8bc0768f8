package tracecheck

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/raftnode/actionlog"
	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
)

// three is the configuration of most of these tests.
var three = confchange.Configuration{Voters: []raft.NodeID{"n1", "n2", "n3"}}

// A script builds the actions of a node.
type script struct {
	node    raft.NodeID
	ticks   uint64
	actions []actionlog.Action
}

func on(node raft.NodeID) *script { return &script{node: node} }

func (s *script) do(a actionlog.Action) *script {
	a.Node, a.Tick = s.node, s.ticks
	s.actions = append(s.actions, a)
	return s
}

func (s *script) start(term uint64, vote raft.NodeID, last uint64, c confchange.Configuration) *script {
	return s.do(actionlog.Action{Kind: actionlog.Start, Term: term, Vote: vote, Index: last, Configuration: &c})
}

func (s *script) term(term uint64) *script {
	return s.do(actionlog.Action{Kind: actionlog.Term, Term: term})
}

func (s *script) votes(term uint64, vote raft.NodeID) *script {
	return s.do(actionlog.Action{Kind: actionlog.Vote, Term: term, Vote: vote})
}

// saves makes the term durable. joined is the index of the entry by which the node joined, or 0 for an initial member.
func (s *script) saves(term, joined uint64) *script {
	return s.do(actionlog.Action{Kind: actionlog.Save, Term: term, Index: joined})
}

func (s *script) appends(term uint64, runs ...uint64) *script {
	a := actionlog.Action{Kind: actionlog.Append, Term: term}
	for i := 0; i < len(runs); i += 3 {
		a.Entries = append(a.Entries, actionlog.Run{First: runs[i], Last: runs[i+1], Term: runs[i+2]})
	}
	return s.do(a)
}

func (s *script) at(kind actionlog.Kind, term, index uint64) *script {
	return s.do(actionlog.Action{Kind: kind, Term: term, Index: index})
}

func (s *script) sends(m actionlog.Message) *script {
	m.From = s.node
	return s.do(actionlog.Action{Kind: actionlog.Send, Message: &m})
}

func (s *script) takes(m actionlog.Message) *script {
	m.To = s.node
	return s.do(actionlog.Action{Kind: actionlog.Receive, Message: &m})
}

// leads makes the node win a term with n2's vote, append an entry of its own, and send that entry to n2.
func (s *script) leads(term, last uint64) *script {
	return s.term(term).do(actionlog.Action{Kind: actionlog.Role, Term: term, Role: "candidate"}).votes(term, s.node).
		sends(actionlog.Message{Type: typeVote, To: "n2", Term: term}).
		takes(actionlog.Message{Type: typeVoteReply, From: "n2", Term: term}).
		do(actionlog.Action{Kind: actionlog.Role, Term: term, Role: "leader", Leader: s.node}).
		sends(actionlog.Message{Type: typeAppend, To: "n2", ID: 1, Term: term, Index: last,
			Entries: []actionlog.Run{{First: last + 1, Last: last + 1, Term: term}}}).
		appends(term, last+1, last+1, term)
}

// acked makes n2 acknowledge the leader's append.
func (s *script) acked(term, index uint64) *script {
	return s.takes(actionlog.Message{Type: typeAppendReply, From: "n2", ID: 1, Term: term, Index: index})
}

func (s *script) configures(index uint64, c confchange.Configuration) *script {
	return s.do(actionlog.Action{Kind: actionlog.Configuration, Index: index, State: actionlog.Appended,
		Configuration: &c})
}

func (s *script) applies(first, last, term uint64) *script {
	return s.do(actionlog.Action{Kind: actionlog.Apply, Entries: []actionlog.Run{{First: first, Last: last, Term: term}}})
}

// covers makes the node take or install a snapshot with the given configuration.
func (s *script) covers(kind actionlog.Kind, index uint64, c confchange.Configuration) *script {
	return s.do(actionlog.Action{Kind: kind, Term: 1, Index: index, Configuration: &c})
}

// Each invariant is checked against a log that satisfies it and logs that violate it, so a missing check fails the
// test.
func TestLaws(t *testing.T) {
	joint := confchange.Configuration{Voters: []raft.NodeID{"n1", "n2", "n4"}, Outgoing: three.Voters}
	vote := actionlog.Message{Type: typeVote, From: "n2", ID: 7, Term: 2, Index: 3, LogTerm: 1}
	give := actionlog.Message{Type: typeVoteReply, To: "n2", ID: 7, Term: 2}
	push := actionlog.Message{
		Type: typeAppend, From: "n2", ID: 8, Term: 2, Index: 3, LogTerm: 1,
		Entries: []actionlog.Run{{First: 4, Last: 5, Term: 2}}, Commit: 4,
	}
	accept := func(index uint64) actionlog.Message {
		return actionlog.Message{Type: typeAppendReply, To: "n2", ID: 8, Term: 2, Index: index}
	}
	beat := actionlog.Message{Type: typeHeartbeat, To: "n2", ID: 9, Term: 2}
	request := actionlog.Action{Kind: actionlog.Request, Text: "read k"}
	answer := actionlog.Action{Kind: actionlog.Read, Text: "k", Index: 1}
	full := func() *script { return on("n1").start(0, "", 0, three).term(1).appends(1, 1, 3, 1) } // 3 entries
	for _, c := range []struct {
		name, law string
		logs      []*script
	}{
		{"a leader with a quorum of votes", "", []*script{on("n1").start(0, "", 0, three).leads(1, 0)}},
		{"a leader by a refusal", "I1", []*script{on("n1").start(0, "", 0, three).term(1).votes(1, "n1").
			takes(actionlog.Message{Type: typeVoteReply, From: "n2", Term: 1, Reject: true}).
			do(actionlog.Action{Kind: actionlog.Role, Term: 1, Role: "leader"})}},
		{"a leader by a pre-vote", "I1", []*script{on("n1").start(0, "", 0, three).term(1).votes(1, "n1").
			takes(actionlog.Message{Type: typePreVoteReply, From: "n2", Term: 1}).do(actionlog.Action{Kind: actionlog.Role,
			Term: 1, Role: "leader"})}},
		{"a leader by one half of a joint configuration", "I1", []*script{on("n4").start(0, "", 0,
			confchange.Configuration{Voters: []raft.NodeID{"n2", "n4"}, Outgoing: three.Voters}).leads(1, 0)}},
		{"two leaders of a term", "I1", []*script{on("n1").start(0, "", 0, three).leads(1, 0),
			on("n3").start(0, "", 0, three).leads(1, 0)}},
		{"an append accepted", "",
			[]*script{full().takes(push).term(2).appends(2, 4, 5, 2).at(actionlog.Commit, 2, 4).sends(accept(5))}},
		{"an append accepted where the logs differ", "I3",
			[]*script{on("n1").start(0, "", 0, three).appends(1, 1, 2, 1, 3, 3, 2).
				takes(push).term(2).appends(2, 4, 5, 2).sends(accept(5))}},
		{"an append accepted and not taken over", "I3",
			[]*script{full().appends(1, 4, 5, 1).takes(push).term(2).sends(accept(5))}},
		{"a leader that lacks what was committed", "I4", []*script{
			on("n1").start(0, "", 0, three).leads(1, 0).acked(1, 1).at(actionlog.Commit, 1, 1),
			on("n3").start(0, "", 0, three).leads(2, 0),
		}},
		{"different entries applied", "I5", []*script{
			on("n1").start(0, "", 0, three).do(actionlog.Action{Kind: actionlog.Apply,
				Entries: []actionlog.Run{{First: 1, Last: 2, Term: 1}}}),
			on("n2").start(0, "", 0, three).do(actionlog.Action{Kind: actionlog.Apply,
				Entries: []actionlog.Run{{First: 1, Last: 1, Term: 1}, {First: 2, Last: 2, Term: 2}}}),
		}},
		{"a restart in the same term", "", []*script{full().votes(1, "n2").start(1, "n2", 3, three)}},
		{"a restart in an earlier term", "I6",
			[]*script{full().term(2).sends(actionlog.Message{Type: typeVoteReply, To: "n2", Term: 2, Reject: true}).start(1, "",
				3, three)}},
		{"a vote given", "", []*script{full().takes(vote).term(2).votes(2, "n2").sends(give)}},
		{"a vote given before it is durable", "I7", []*script{full().takes(vote).term(2).sends(give)}},
		{"a vote asked for before one's own is durable", "I11",
			[]*script{full().term(2).sends(actionlog.Message{Type: typeVote, To: "n2", Term: 2})}},
		{"votes asked for a log that is not durable", "I11",
			[]*script{full().term(2).votes(2, "n1").sends(actionlog.Message{Type: typeVote, To: "n2", Term: 2, Index: 9})}},
		{"votes asked for a log that a leader has cut since", "", []*script{full().term(2).votes(2, "n1").
			do(actionlog.Action{Kind: actionlog.Role, Term: 2, Role: "follower", Leader: "n3"}).
			sends(actionlog.Message{Type: typeVote, To: "n2", Term: 2, Index: 9})}},
		{"two votes in a term", "I7", []*script{full().term(2).votes(2, "n2").votes(2, "n3")}},
		{"a vote forgotten", "I7", []*script{full().votes(1, "n2").start(1, "", 3, three)}},
		{"a vote for a shorter log", "I4",
			[]*script{full().appends(1, 4, 4, 1).takes(vote).term(2).votes(2, "n2").sends(give)}},
		{"a vote for an older log", "I4", []*script{on("n1").start(0, "", 0, three).appends(1, 1, 1, 1).appends(1, 2, 2, 1).
			takes(actionlog.Message{Type: typeVote, From: "n2", ID: 7, Term: 2, Index: 9, LogTerm: 0}).term(2).votes(2,
			"n2").sends(give)}},
		{"a follower that commits beyond what it was shown", "I8", []*script{full().appends(1, 4, 9, 1).
			takes(actionlog.Message{Type: typeAppend, From: "n2", Term: 2, Index: 3, LogTerm: 1, Commit: 9}).term(2).
			at(actionlog.Commit, 2, 9)}},
		{"a heartbeat of what its receiver has", "",
			[]*script{on("n1").start(0, "", 0, three).leads(2, 0).acked(2, 1).at(actionlog.Commit, 2, 1).
				sends(actionlog.Message{Type: typeHeartbeat, To: "n2", Term: 2, Commit: 1})}},
		{"a heartbeat of what its receiver may lack", "I8",
			[]*script{on("n1").start(0, "", 0, three).leads(2, 0).acked(2, 1).at(actionlog.Commit, 2, 1).
				sends(actionlog.Message{Type: typeHeartbeat, To: "n3", Term: 2, Commit: 1})}},
		{"an answer that claims more than was shown", "I9",
			[]*script{full().takes(push).term(2).appends(2, 4, 7, 2).at(actionlog.Commit, 2, 4).sends(accept(7))}},
		{"an answer that leaves out what was shown", "L3",
			[]*script{full().takes(push).term(2).appends(2, 4, 5, 2).at(actionlog.Commit, 2, 4).sends(accept(4))}},
		{"an answer up to what a state has applied", "",
			[]*script{full().takes(push).start(2, "", 7, three).takes(push).sends(accept(7))}},
		{"a late append that cuts a log off", "I9", []*script{full().at(actionlog.Truncate, 1, 1).appends(1, 2, 2, 1)}},
		{"a late append that cuts a log off, which the next ones make whole", "I9",
			[]*script{full().at(actionlog.Truncate, 1, 1).appends(1, 2, 9, 1)}},
		{"a log that is replaced by a shorter one", "",
			[]*script{full().term(2).at(actionlog.Truncate, 2, 1).appends(2, 2, 2, 2)}},
		{"a commit that a quorum acknowledged", "",
			[]*script{on("n1").start(0, "", 0, three).leads(1, 0).acked(1, 1).at(actionlog.Commit, 1, 1)}},
		{"a commit that nobody acknowledged", "I10",
			[]*script{on("n1").start(0, "", 0, three).leads(1, 0).at(actionlog.Commit, 1, 1)}},
		{"a commit of an earlier term", "I10", []*script{full().leads(2, 3).acked(2, 3).at(actionlog.Commit, 2, 3)}},
		{"a commit by one half of a joint configuration", "I10", []*script{on("n1").start(0, "", 0,
			confchange.Configuration{Voters: []raft.NodeID{"n1", "n2"}, Outgoing: []raft.NodeID{"n1", "n2", "n3", "n4", "n5"}}).
			term(1).votes(1, "n1").takes(actionlog.Message{Type: typeVoteReply, From: "n2", Term: 1}).
			takes(actionlog.Message{Type: typeVoteReply, From: "n3", Term: 1}).
			do(actionlog.Action{Kind: actionlog.Role, Term: 1, Role: "leader"}).appends(1, 1, 1, 1).acked(1,
			1).at(actionlog.Commit, 1, 1)}},
		{"an acknowledgement before the write", "I11",
			[]*script{full().takes(push).term(2).sends(accept(5)).appends(2, 4, 5, 2)}},
		{"a restart without what was committed", "I11",
			[]*script{full().takes(push).term(2).appends(2, 4, 5, 2).at(actionlog.Commit, 2, 4).start(2, "", 3, three)}},
		{"a restart with an empty disk, as a new member", "",
			[]*script{full().takes(push).term(2).appends(2, 4, 5, 2).at(actionlog.Commit, 2, 4).
				start(0, "", 0, confchange.Configuration{})}},
		{"a gap in what is applied", "I12",
			[]*script{full().do(actionlog.Action{Kind: actionlog.Apply, Entries: []actionlog.Run{{First: 1, Last: 1, Term: 1}}}).
				do(actionlog.Action{Kind: actionlog.Apply, Entries: []actionlog.Run{{First: 3, Last: 3, Term: 1}}})}},
		{"an entry applied twice", "I12", []*script{full().applies(1, 2, 1).applies(2, 3, 1)}},
		{"applied and not committed", "I12",
			[]*script{full().takes(push).term(2).appends(2, 4, 5, 2).at(actionlog.Commit, 2, 4).
				do(actionlog.Action{Kind: actionlog.Apply, Entries: []actionlog.Run{{First: 1, Last: 5, Term: 1}}})}},
		{"an old snapshot installed", "I13", []*script{full().takes(push).term(2).appends(2, 4, 5, 2).at(actionlog.Commit, 2,
			4).at(actionlog.Install, 1, 2)}},
		{"a log cut off without a snapshot", "I13", []*script{full().at(actionlog.Compact, 0, 2)}},
		{"a log cut off behind a snapshot", "", []*script{full().at(actionlog.Snapshot, 1, 2).at(actionlog.Compact, 0, 2)}},
		{"a joint configuration", "", []*script{full().configures(3, joint)}},
		{"voters replaced at once", "I14", []*script{full().configures(3, confchange.Configuration{Voters: joint.Voters})}},
		{"a joint configuration with other outgoing voters", "I14",
			[]*script{full().configures(3, confchange.Configuration{Voters: joint.Voters,
				Outgoing: []raft.NodeID{"n1", "n2"}})}},
		{"a configuration upon one that is not committed", "I14",
			[]*script{on("n1").start(0, "", 0, three).leads(1, 0).acked(1, 1).appends(1, 2, 3, 1).
				configures(2, joint).configures(3, confchange.Configuration{Voters: joint.Voters})}},
		{"a configuration forgotten", "I14", []*script{full().configures(3, joint).start(1, "", 3, three)}},
		{"a read that a quorum confirmed", "",
			[]*script{on("n1").start(0, "", 0, three).leads(2, 0).acked(2, 1).at(actionlog.Commit, 2, 1).
				do(request).sends(beat).takes(actionlog.Message{Type: typeHeartbeatReply, From: "n2", ID: 9, Term: 2}).do(answer)}},
		{"a read that nobody confirmed", "I16",
			[]*script{on("n1").start(0, "", 0, three).leads(2, 0).acked(2, 1).at(actionlog.Commit, 2, 1).
				do(request).sends(beat).do(answer)}},
		{"a read that was confirmed before it came", "I16",
			[]*script{on("n1").start(0, "", 0, three).leads(2, 0).acked(2, 1).at(actionlog.Commit, 2, 1).
				sends(beat).do(request).takes(actionlog.Message{Type: typeHeartbeatReply, From: "n2", ID: 9, Term: 2}).do(answer)}},
		{"a read by a lease of unknown terms", "",
			[]*script{on("n1").start(0, "", 0, three).leads(2, 0).acked(2, 1).at(actionlog.Commit, 2, 1).
				do(actionlog.Action{Kind: actionlog.Request, Text: "lease read k"}).do(answer)}},
		{"a read before anything of the term is committed", "I16",
			[]*script{full().at(actionlog.Snapshot, 1, 3).takes(push).at(actionlog.Commit, 1, 3).leads(2, 3).
				do(request).sends(beat).takes(actionlog.Message{Type: typeHeartbeatReply, From: "n2", ID: 9, Term: 2}).
				do(actionlog.Action{Kind: actionlog.Read, Text: "k", Index: 3})}},
		{"a read from a state that is behind", "I16",
			[]*script{full().do(actionlog.Action{Kind: actionlog.Apply, Entries: []actionlog.Run{{First: 1, Last: 1, Term: 1}}}).
				do(actionlog.Action{Kind: actionlog.Read, Text: "k", Index: 3})}},
	} {
		judge(t, c.name, c.law, c.logs...)
	}
}

// Catches a checker that accepts a node's claim before the claim is durable, or when the node lacks the state to make
// it.
func TestLawsOfMemory(t *testing.T) {
	beat := actionlog.Message{Type: typeHeartbeatReply, To: "n2", ID: 3, Term: 2}
	ask := actionlog.Message{Type: typeVote, From: "n2", ID: 7, Term: 3, Index: 9, LogTerm: 2}
	preAsk := ask
	preAsk.Type = typePreVote
	give := actionlog.Message{Type: typeVoteReply, To: "n2", ID: 7, Term: 3}
	promise := give
	promise.Type = typePreVoteReply
	push := actionlog.Message{Type: typeAppend, From: "n2", ID: 8, Term: 2, Index: 3, LogTerm: 1,
		Entries: []actionlog.Run{{First: 4, Last: 6, Term: 2}}}
	// A node that started with an empty disk, joined by entry 5, and has the log up to entry 4.
	joined := func() *script {
		return on("n1").start(0, "", 0, confchange.Configuration{}).term(2).saves(2, 5).covers(actionlog.Install, 4, three)
	}
	for _, c := range []struct {
		name, law string
		log       *script
	}{
		{"a term spoken of once it is durable", "", on("n1").start(1, "", 0, three).term(2).saves(2, 0).sends(beat)},
		{"a term spoken of before it is durable", "I11", on("n1").start(0, "", 0, three).saves(1,
			0).term(2).sends(beat).saves(2, 0)},
		{"a pre-vote for a term that nobody is in yet", "", on("n1").start(0, "", 0, three).saves(1,
			0).sends(actionlog.Message{Type: typePreVote, To: "n2", Term: 2})},
		{"a term that a restart has found", "", on("n1").start(0, "", 0, three).saves(1, 0).start(2, "",
			0, three).sends(beat)},
		{"a node that a failed write ends", "", on("n1").start(0, "", 0, three).saves(1,
			0).do(actionlog.Action{Kind: actionlog.Unsaved, Text: "fsync failed"}).
			do(actionlog.Action{Kind: actionlog.Stop}).start(1, "", 0,
			three).sends(actionlog.Message{Type: typeHeartbeatReply, To: "n2", Term: 1})},
		{"a node that goes on after a failed write", "I11", on("n1").start(0, "", 0, three).saves(1,
			0).do(actionlog.Action{Kind: actionlog.Unsaved, Text: "fsync failed"}).
			sends(actionlog.Message{Type: typeHeartbeatReply, To: "n2", Term: 1})},
		{"a log that tells of no durable term", "", on("n1").start(0, "", 0, three).term(2).sends(beat)},

		{"a vote of a node without memory that has caught up", "", joined().appends(2, 5, 5, 2).takes(ask).term(3).saves(3,
			5).votes(3, "n2").sends(give)},
		{"a vote of a node without memory", "I4", joined().takes(ask).term(3).saves(3, 5).votes(3, "n2").sends(give)},
		{"a promise of a node without memory", "I4", joined().takes(preAsk).sends(promise)},
		{"a vote of a node that lacks its memory after a restart, too", "I4",
			joined().start(2, "", 4, three).takes(ask).term(3).saves(3, 5).votes(3, "n2").sends(give)},
		{"a vote that was given while its log was long enough", "",
			joined().appends(2, 5, 5, 1).takes(ask).term(3).saves(3, 5).votes(3, "n2").
				at(actionlog.Truncate, 3, 3).appends(3, 4, 4, 3).sends(give)},
		{"a vote by a log that came at the same time", "", joined().takes(push).takes(ask).term(3).saves(3, 5).votes(3,
			"n2").appends(3, 5, 6, 2).sends(give)},
	} {
		judge(t, c.name, c.law, c.log)
	}
}

// Catches a snapshot that does not match the state that it claims to cover, and a node whose configuration differs from
// its log's.
func TestLawsOfSnapshotsAndMembers(t *testing.T) {
	four := confchange.Configuration{Voters: []raft.NodeID{"n1", "n2", "n3", "n4"}}
	log := func(id raft.NodeID) *script {
		return on(id).start(0, "", 0, three).saves(1, 0).appends(1, 1, 5, 1).applies(1, 5, 1)
	}
	// An append whose last configuration entry is at the given index, or 0 if it has none.
	enters := func(s *script, first, last, term, configuration uint64) *script {
		return s.do(actionlog.Action{Kind: actionlog.Append, Term: term, Index: configuration,
			Entries: []actionlog.Run{{First: first, Last: last, Term: term}}})
	}
	back := actionlog.Action{Kind: actionlog.Configuration, State: actionlog.RolledBack, Index: 5, Configuration: &three}
	for _, c := range []struct {
		name, law string
		logs      []*script
	}{
		{"a snapshot of the state", "", []*script{log("n1").at(actionlog.Capture, 1, 5)}},
		{"a snapshot that names an entry before its state", "I13", []*script{log("n1").at(actionlog.Capture, 1, 4)}},
		{"a snapshot of a state of which nothing is told", "",
			[]*script{on("n1").start(1, "", 9, three).at(actionlog.Capture, 1, 4)}},

		{"a snapshot installed with its members", "", []*script{log("n1").covers(actionlog.Snapshot, 5, three),
			on("n4").start(0, "", 0, three).covers(actionlog.Install, 5, three)}},
		{"a snapshot installed with other members", "I14", []*script{log("n1").covers(actionlog.Snapshot, 5, three),
			on("n4").start(0, "", 0, three).covers(actionlog.Install, 5, four)}},
		{"a snapshot installed without members", "I14", []*script{log("n1").covers(actionlog.Snapshot, 5, three),
			on("n4").start(0, "", 0, confchange.Configuration{}).covers(actionlog.Install, 5, confchange.Configuration{})}},
		{"snapshots of different entries", "", []*script{log("n1").covers(actionlog.Snapshot, 5, three),
			log("n2").covers(actionlog.Snapshot, 4, four)}},

		{"a snapshot in several chunks", "",
			[]*script{on("n4").start(0, "", 0, three).gathers(1, 5, 0, 1).gathers(2, 5, 1, 2).gathers(3, 5, 2, 3)}},
		{"a snapshot that a newer one overtakes", "", []*script{on("n4").start(0, "", 0, three).gathers(1, 5, 0, 1).gathers(2,
			5, 1, 2).gathers(3, 9, 0, 1).gathers(4, 9, 1, 2)}},
		{"a snapshot that goes on where an older one ended", "I13",
			[]*script{on("n4").start(0, "", 0, three).gathers(1, 5, 0, 1).gathers(2, 5, 1, 2).gathers(3, 9, 0, 2)}},
		{"a snapshot that goes on after a start and the refusal of an older one", "", []*script{on("n4").
			start(1, "", 0, three).takes(actionlog.Message{Type: typeSnapshot, From: "n3", ID: 1, Snapshot: 3}).
			sends(actionlog.Message{Type: typeSnapshotReply, To: "n3", ID: 1, Term: 1, Reject: true}).gathers(2, 5, 2, 3)}},
		{"a snapshot that goes on after a start", "", []*script{on("n4").start(0, "", 0, three).gathers(1, 5, 0, 1).gathers(2,
			5, 1, 2).start(1, "", 0, three).gathers(3, 5, 2, 3)}},

		{"a configuration that came with an append", "", []*script{enters(log("n1"), 6, 7, 1, 6).configures(6, four)}},
		{"a configuration that a start forgets", "I14",
			[]*script{enters(log("n1"), 6, 7, 1, 6).configures(6, four).start(1, "", 7, three)}},
		{"a configuration that was replaced just before a crash", "",
			[]*script{enters(log("n1"), 6, 7, 1, 6).configures(6, four).
				takes(actionlog.Message{Type: typeAppend, From: "n2", ID: 1, Term: 2, Index: 5, LogTerm: 1}).
				start(2, "", 7, three)}},
		{"a configuration rolled back", "",
			[]*script{enters(enters(log("n1"), 6, 7, 1, 6).configures(6, four).at(actionlog.Truncate, 2, 5),
				6, 8, 2, 0).do(back)}},
		{"a configuration that outlives its entry", "I14",
			[]*script{enters(enters(log("n1"), 6, 7, 1, 6).configures(6, four).at(actionlog.Truncate, 2, 5), 6, 8, 2,
				0).do(back).
				configures(6, four)}},
		{"a configuration in place of another", "",
			[]*script{enters(enters(log("n1"), 6, 7, 1, 6).configures(6, four).at(actionlog.Truncate, 2, 5), 6, 8, 2,
				8).do(back).
				configures(8, four)}},
	} {
		judge(t, c.name, c.law, c.logs...)
	}
}

// gathers makes a node receive a snapshot chunk and request another.
func (s *script) gathers(id, snapshot, chunk, next uint64) *script {
	return s.takes(actionlog.Message{Type: typeSnapshot, From: "n2", ID: id, Term: 1, Snapshot: snapshot, Chunk: chunk}).
		sends(actionlog.Message{Type: typeSnapshotReply, To: "n2", ID: id, Term: 1, Chunk: next})
}

// judge checks that the logs violate the invariant named law, or no invariant if law is empty.
func judge(t *testing.T, name, law string, logs ...*script) {
	t.Run(strings.ReplaceAll(name, " ", "-"), func(t *testing.T) {
		checker := New()
		for _, s := range logs {
			for _, a := range s.actions {
				checker.Take(a)
			}
		}
		summary, broken, _ := checker.Finding()
		if law == "" {
			require.Empty(t, broken, summary)
			return
		}
		require.NotEmpty(t, broken)
		for _, text := range broken {
			require.Contains(t, text, law+": ")
		}
	})
}

// Catches a checker that blames a node for state that an older copy of its disk cannot have, and one that excuses more
// losses of state than there were disk rollbacks.
func TestWhoseDiskWasSetBackHasForgotten(t *testing.T) {
	checker := New()
	checker.SetBack("n1")
	for _, accused := range []int{0, 2} {
		life := on("n1").start(1, "n2", 0, three).term(3).sends(actionlog.Message{Type: typeHeartbeatReply, To: "n2",
			Term: 3}).
			takes(actionlog.Message{Type: typeAppend, From: "n2", ID: 8, Term: 3, Commit: 5,
				Entries: []actionlog.Run{{First: 1, Last: 5, Term: 3}}}).
			appends(3, 1, 5, 3).at(actionlog.Commit, 3, 5)
		for _, a := range life.actions {
			checker.Take(a)
		}
		for _, a := range on("n1").start(3, "", 5, three).start(1, "n2", 3, three).actions {
			checker.Take(a)
		}
		_, broken, _ := checker.Finding()
		require.Len(t, broken, accused, "%v", broken)
	}
}

// Catches a wiped disk that uses up the exemption meant for a later disk rollback.
func TestAnEmptiedDiskIsNotTheOneThatWasSetBack(t *testing.T) {
	checker := New()
	checker.SetBack("n1")
	life := func(first actionlog.Action) {
		rest := on("n1").start(1, "n2", 0, three).term(3).sends(actionlog.Message{Type: typeHeartbeatReply, To: "n2",
			Term: 3}).
			takes(actionlog.Message{Type: typeAppend, From: "n2", ID: 8, Term: 3, Commit: 5,
				Entries: []actionlog.Run{{First: 1, Last: 5, Term: 3}}}).
			appends(3, 1, 5, 3).at(actionlog.Commit, 3, 5).actions
		checker.Take(first)
		for _, a := range rest[1:] {
			checker.Take(a)
		}
	}
	life(on("n1").start(1, "n2", 0, three).actions[0])
	life(on("n1").start(1, "", 0, confchange.Configuration{}).actions[0])
	checker.Take(on("n1").start(1, "n2", 3, three).actions[0])
	_, broken, _ := checker.Finding()
	require.Empty(t, broken)
}

// Catches a checker that blames a node whose log has a gap. The missing actions might explain the later ones.
func TestAHoleInALogProvesNothing(t *testing.T) {
	s := on("n1").start(0, "", 0, three).leads(1, 0).at(actionlog.Commit, 1, 1)
	checker := New()
	for _, a := range s.actions[:3] {
		checker.Take(a)
	}
	checker.Missing("n1")
	for _, a := range s.actions[3:] {
		checker.Take(a)
	}
	summary, broken, _ := checker.Finding()
	require.Empty(t, broken)
	require.Contains(t, summary, fmt.Sprintf("%d actions were not checked", len(s.actions)-3))
	require.True(t, checker.Judged("n1"))
	require.False(t, checker.Judged("n2"))
}
