package tracecheck

import (
	"testing"

	"coup/raftnode/actionlog"
	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
)

// timed starts a process with an election timeout of 10 ticks.
func (s *script) timed(drift int, last uint64, c confchange.Configuration) *script {
	s.ticks = 0
	return s.do(actionlog.Action{Kind: actionlog.Start, Index: last, Configuration: &c,
		ElectionTicks: 10, LeaseDrift: drift})
}

func (s *script) tick(at uint64) *script {
	s.ticks = at
	return s
}

// follows makes the node follow n3.
func (s *script) follows(term uint64) *script {
	return s.takes(actionlog.Message{Type: typeHeartbeat, From: "n3", Term: term}).term(term).
		do(actionlog.Action{Kind: actionlog.Role, Term: term, Role: "follower", Leader: "n3"})
}

// grantsVote makes n2 request a vote in term 7, which the node grants.
func (s *script) grantsVote(kind string, transfer bool) *script {
	s.takes(actionlog.Message{Type: kind, From: "n2", ID: 5, Term: 7, Index: 9, LogTerm: 6, Transfer: transfer})
	if kind == typeVote {
		s.term(7).votes(7, "n2")
	}
	return s.sends(actionlog.Message{Type: kind + "-reply", To: "n2", ID: 5, Term: 7})
}

// refuses makes an unknown node, whose log ends at index and term, request a vote in term 7, which the node rejects.
func (s *script) refuses(kind string, index, term uint64) *script {
	return s.takes(actionlog.Message{Type: kind, From: "n8", ID: 5, Term: 7, Index: index, LogTerm: term}).
		sends(actionlog.Message{Type: kind + "-reply", To: "n8", ID: 5, Term: 7, Reject: true})
}

// beats makes a leader send n2 a heartbeat, to which n2 replies.
func (s *script) beats(id, sent, answered uint64) *script {
	return s.tick(sent).sends(actionlog.Message{Type: typeHeartbeat, To: "n2", ID: id, Term: 1}).
		tick(answered).takes(actionlog.Message{Type: typeHeartbeatReply, From: "n2", ID: id, Term: 1})
}

// shows makes a leader send n2 the entries from 2 to last.
func (s *script) shows(at, last uint64) *script {
	return s.tick(at).sends(actionlog.Message{Type: typeAppend, To: "n2", ID: at, Term: 1, Index: 1, LogTerm: 1,
		Entries: []actionlog.Run{{First: 2, Last: last, Term: 1}}})
}

// fetches makes the node request entries from an upstream, which replies if answered is set.
func (s *script) fetches(at uint64, upstream raft.NodeID, answered bool) *script {
	s.tick(at).sends(actionlog.Message{Type: typeFetch, To: upstream, ID: at})
	if answered {
		s.takes(actionlog.Message{Type: typeFetchReply, From: upstream, ID: at})
	}
	return s
}

// fed starts a read-only peer that knows no members and has the given upstreams.
func (s *script) fed(upstreams ...raft.NodeID) *script {
	return s.do(actionlog.Action{Kind: actionlog.Start, Configuration: &confchange.Configuration{},
		Upstreams: upstreams, ElectionTicks: 10})
}

// rounds makes a leader send n rounds of heartbeats to the given nodes.
func (s *script) rounds(n int, to ...raft.NodeID) *script {
	for range n {
		for _, id := range to {
			s.sends(actionlog.Message{Type: typeHeartbeat, To: id, Term: 1})
		}
	}
	return s
}

// refused makes n2 reject one append after each of the given indexes, in turn. id is the ID of the first append.
func (s *script) refused(id uint64, after ...uint64) *script {
	for i, index := range after {
		s.sends(actionlog.Message{Type: typeAppend, To: "n2", ID: id + uint64(i), Term: 1, Index: index}).
			takes(actionlog.Message{Type: typeAppendReply, From: "n2", ID: id + uint64(i), Term: 1, Index: index, Reject: true})
	}
	return s
}

// Each invariant that depends on a node's own ticks is checked against a log that satisfies it and logs that violate
// it.
func TestLawsOfTicks(t *testing.T) {
	leader := func(drift int) *script {
		return on("n1").timed(drift, 0, three).leads(1, 0).acked(1, 1).at(actionlog.Commit, 1, 1)
	}
	read := func(s *script, kind string) *script {
		return s.do(actionlog.Action{Kind: actionlog.Request, Text: kind + " k"})
	}
	// A leader that was asked to hand over to n2 tells a node to campaign, the given number of ticks later.
	handsOver := func(to raft.NodeID, later uint64) *script {
		return leader(0).tick(20).do(actionlog.Action{Kind: actionlog.Transfer, Term: 1, Peer: "n2"}).tick(20 + later).
			sends(actionlog.Message{Type: typeTimeoutNow, To: to, Term: 1})
	}
	answer := func(s *script, index uint64) *script {
		return s.do(actionlog.Action{Kind: actionlog.Read, Text: "k", Index: index})
	}
	joint := confchange.Configuration{Voters: []raft.NodeID{"n1", "n2", "n4"}, Outgoing: three.Voters}
	learner := confchange.Configuration{Voters: three.Voters, Learners: []raft.NodeID{"n4"}, Promote: []raft.NodeID{"n4"}}
	joint4 := confchange.Configuration{Voters: []raft.NodeID{"n1", "n2", "n3", "n4"}, Outgoing: three.Voters}
	// Removes n2, whose reply the lease depends on.
	without2 := confchange.Configuration{Voters: []raft.NodeID{"n1", "n3"}, Outgoing: three.Voters}
	fed := actionlog.Message{Type: typeFetchReply, To: "n9", ID: 3, Index: 2, LogTerm: 1,
		Entries: []actionlog.Run{{First: 3, Last: 5, Term: 1}}, Commit: 5}
	ahead := fed
	ahead.Commit = 4
	fetch := actionlog.Message{Type: typeFetch, From: "n9", ID: 3, Index: 2}
	where := actionlog.Message{Type: typeReadIndex, To: "n3", ID: 8, Term: 1}
	told := actionlog.Message{Type: typeReadIndexReply, From: "n3", ID: 8, Term: 1, Index: 6}
	for _, c := range []struct {
		name, law string
		log       *script
	}{
		{"a vote after an election time-out", "", on("n1").timed(0, 0, three).follows(1).tick(10).grantsVote(typeVote, false)},
		{"a vote while a leader is heard", "I16", on("n1").timed(0, 0, three).follows(1).tick(9).grantsVote(typeVote, false)},
		{"a pre-vote while a leader is heard", "I16", on("n1").timed(0, 0, three).follows(1).tick(9).grantsVote(typePreVote,
			false)},
		{"a vote that the leader wants", "", on("n1").timed(0, 0, three).follows(1).tick(9).grantsVote(typeVote, true)},
		{"a vote soon after a start, without leases", "", on("n1").timed(0, 0, three).tick(3).grantsVote(typeVote, false)},
		{"a vote soon after a start, with leases", "I16", on("n1").timed(10, 0, three).tick(3).grantsVote(typeVote, false)},
		{"a vote long after a start, with leases", "", on("n1").timed(10, 0, three).tick(10).grantsVote(typeVote, false)},
		{"a vote in a later term, without leases", "", on("n1").timed(0, 0, three).follows(1).tick(4).term(5).
			do(actionlog.Action{Kind: actionlog.Role, Term: 5, Role: "follower"}).grantsVote(typeVote, false)},
		{"a vote in a later term, with leases", "I16", on("n1").timed(10, 0, three).tick(20).follows(1).tick(24).term(5).
			do(actionlog.Action{Kind: actionlog.Role, Term: 5, Role: "follower"}).grantsVote(typeVote, false)},
		{"a vote that is refused while a leader is heard", "",
			on("n1").timed(0, 0, three).follows(1).tick(10).refuses(typeVote, 9, 6)},
		{"a vote that is refused to a worse log", "", on("n1").timed(0, 4, three).appends(1, 5, 6,
			1).tick(30).refuses(typeVote, 5, 1)},
		{"a vote that is refused after another", "", on("n1").timed(0, 0, three).tick(30).term(7).votes(7,
			"n3").refuses(typeVote, 9, 6)},
		{"a vote that is refused for nothing", "L1", on("n1").timed(0, 0, three).follows(1).tick(30).refuses(typeVote, 9, 6)},
		{"a pre-vote that is refused for nothing", "L1", on("n1").timed(0, 0, three).follows(1).tick(30).refuses(typePreVote,
			9, 6)},
		{"a vote without members", "I4", on("n1").timed(0, 0, confchange.Configuration{}).tick(30).grantsVote(typeVote, false)},
		{"a vote asked for by a log that is not there", "I11", on("n1").timed(0, 4, three).tick(30).term(2).votes(2, "n1").
			sends(actionlog.Message{Type: typeVote, To: "n2", Term: 2, Index: 5, LogTerm: 1})},

		{"a leader that is answered", "", leader(0).beats(9, 15, 16).beats(10, 30, 30)},
		{"a leader that nobody answers for two time-outs", "", leader(0).beats(9, 15, 16).beats(10, 36, 36)},
		{"a leader that nobody answers for longer", "I16", leader(0).beats(9, 15, 16).beats(10, 38, 38)},
		{"a leader whose voters are new", "", leader(0).beats(9, 15, 16).tick(30).appends(1, 2, 2, 1).configures(2,
			joint).beats(10, 45, 45)},

		{"a joint configuration that is left in time", "", leader(0).appends(1, 2, 2, 1).configures(2, joint).beats(9, 3,
			3).beats(10, 20, 20).beats(11, 40, 40)},
		{"a joint configuration that is not left", "L2", leader(0).appends(1, 2, 2, 1).configures(2,
			confchange.Configuration{Voters: []raft.NodeID{"n1", "n2"}, Outgoing: three.Voters}).
			acked(1, 2).at(actionlog.Commit, 1, 2).beats(9, 3, 3).beats(10, 14, 14).beats(11, 26, 26)},
		{"a leader that left itself out and stays", "L2", leader(0).appends(1, 2, 2, 1).configures(2,
			confchange.Configuration{Voters: []raft.NodeID{"n2", "n3"}}).
			acked(1, 2).takes(actionlog.Message{Type: typeAppendReply, From: "n3", ID: 2, Term: 1, Index: 2}).
			at(actionlog.Commit, 1, 2).
			beats(9, 3, 3).beats(10, 14, 14).takes(actionlog.Message{Type: typeHeartbeatReply, From: "n3", Term: 1}).beats(11,
			26, 26)},

		{"what is committed is fed", "", on("n1").timed(0, 2, three).follows(1).takes(fetch).sends(fed)},
		{"what is not committed is fed", "I8", on("n1").timed(0, 2, three).follows(1).takes(fetch).sends(ahead)},
		{"a node feeds that has heard a leader since the first copy of the request", "",
			on("n1").timed(0, 2, three).follows(1).tick(21).takes(fetch).follows(1).takes(fetch).sends(fed)},
		{"a node feeds that hears no leader", "L3", on("n1").timed(0, 2, three).follows(1).tick(21).takes(fetch).sends(fed)},

		{"a peer that is shown earlier entries until it agrees", "", leader(0).refused(5, 9, 8, 7, 6).refused(9, 9, 9, 9)},
		{"a peer that refuses what it is sent again and again", "L3", leader(0).refused(5, 9, 8, 8, 8, 8)},

		{"a read-only peer that is fed", "", on("n1").timed(0, 2, three).fetches(5, "n2", true).fetches(25, "n2",
			true).fetches(45, "n2", true).fetches(60, "n2", true)},
		{"a read-only peer that goes elsewhere", "", on("n1").timed(0, 2, three).fetches(5, "n2", true).fetches(15, "n2",
			false).fetches(26, "n3", false).fetches(40, "n2", false)},
		{"a read-only peer that stays with who is silent", "L3", on("n1").timed(0, 2, three).fetches(5, "n2",
			true).fetches(26, "n2", false).fetches(28, "n2", false)},
		{"a read-only peer whose process stood still", "", on("n1").timed(0, 2, three).fetches(5, "n2", true).fetches(90,
			"n2", false).fetches(90, "n3", false).fetches(90, "n2", false)},

		{"a read-only peer that knows no members, and was told of one more", "L3", on("n1").fed("n2", "n3").fetches(5, "n2",
			false).fetches(30, "n2", false).fetches(32, "n2", false)},
		{"a read-only peer that was told of one", "", on("n1").fed("n2").fetches(5, "n2", false).fetches(30, "n2",
			false).fetches(32, "n2", false)},

		{"a leader that commits", "", leader(0).appends(1, 2, 2, 1).acked(1, 2).at(actionlog.Commit, 1, 2).beats(9, 15,
			16).beats(10, 30, 30).beats(11, 45, 45)},
		{"a leader that is asleep between two commits", "", leader(0).appends(1, 2, 2, 1).acked(1, 2).beats(9, 1,
			1).at(actionlog.Commit, 1, 2).
			appends(1, 3, 3, 1).tick(15).acked(1, 3).beats(10, 15, 15).at(actionlog.Commit, 1, 3)},
		{"a leader that does not commit", "L2", leader(0).appends(1, 2, 2, 1).acked(1, 2).beats(9, 15, 16).beats(10, 30,
			30).beats(11, 45, 45)},
		{"a leader whose quorum does not acknowledge", "", leader(0).appends(1, 2, 2, 1).beats(9, 15, 16).beats(10, 30,
			30).beats(11, 45, 45)},
		{"a peer that lacks entries, and is sent some again and again", "", leader(0).appends(1, 2, 9, 1).beats(9, 15,
			15).shows(20, 5).beats(10, 30, 30).beats(11, 40, 40).shows(41, 5).
			beats(12, 50, 50).beats(13, 55, 55).beats(14, 60, 60).beats(15, 70, 70).beats(16, 75, 75).beats(17, 80, 80)},
		{"a peer that lacks entries, and is sent none", "L3", leader(0).appends(1, 2, 9, 1).beats(9, 15, 15).shows(20,
			5).beats(10, 30, 30).beats(11, 40, 40).
			beats(12, 50, 50).beats(13, 55, 55).beats(14, 60, 60).beats(15, 70, 70).beats(16, 75, 75).beats(17, 90, 90)},
		{"a peer that lacks entries, and whose leader stood still", "",
			leader(0).appends(1, 2, 9, 1).beats(9, 15, 15).tick(120).
				takes(actionlog.Message{Type: typeHeartbeatReply, From: "n3", Term: 1}).
				sends(actionlog.Message{Type: typeHeartbeat, To: "n2", Term: 1})},
		{"a peer that lacks entries, and has not answered since", "", leader(0).appends(1, 2, 9, 1).beats(9, 15, 15).
			do(actionlog.Action{Kind: actionlog.Unanswered, Message: &actionlog.Message{Type: typeHeartbeat, To: "n2"}}).
			takes(actionlog.Message{Type: typeHeartbeatReply, From: "n3", Term: 1}).tick(30).
			takes(actionlog.Message{Type: typeHeartbeatReply, From: "n3", Term: 1}).
			tick(50).takes(actionlog.Message{Type: typeHeartbeatReply, From: "n3", Term: 1}).tick(70).
			takes(actionlog.Message{Type: typeHeartbeatReply, From: "n3", Term: 1}).
			sends(actionlog.Message{Type: typeHeartbeat, To: "n2", Term: 1})},
		{"a peer that has all, and is sent none", "", leader(0).beats(9, 15, 15).beats(10, 30, 30).beats(11, 40, 40).
			beats(12, 50, 50).beats(13, 55, 55).beats(14, 60, 60).beats(15, 70, 70).beats(16, 75, 75).beats(17, 80, 80)},
		{"heartbeats for all", "", leader(0).rounds(20, "n2", "n3")},
		{"heartbeats that leave one out", "L3", leader(0).rounds(20, "n2")},

		{"a learner that has caught up", "", leader(0).appends(1, 2, 2, 1).configures(2, learner).acked(1,
			2).at(actionlog.Commit, 1, 2).
			takes(actionlog.Message{Type: typeAppendReply, From: "n4", ID: 2, Term: 1, Index: 2}).appends(1, 3, 3,
			1).configures(3, joint4)},
		{"a learner that has nothing yet", "L2", leader(0).appends(1, 2, 2, 1).configures(2, learner).acked(1,
			2).at(actionlog.Commit, 1, 2).
			appends(1, 3, 3, 1).configures(3, joint4)},

		{"a read by a lease", "", answer(read(leader(10).beats(9, 5, 6).tick(12), byLease), 1)},
		{"a read by a lease of members that have changed since", "",
			answer(read(leader(10).beats(9, 5, 6).appends(1, 2, 2, 1).configures(2, without2).tick(12), byLease), 1)},
		{"a read by a lease of members that have changed since, and that is over", "I16",
			answer(read(leader(10).beats(9, 5, 6).appends(1, 2, 2, 1).configures(2, without2).tick(13), byLease), 1)},
		{"a read by a lease that is over", "I16", answer(read(leader(10).beats(9, 5, 6).tick(13), byLease), 1)},
		{"a read by a lease that counts from the answer", "I16",
			answer(read(leader(10).beats(9, 5, 12).tick(14), byLease), 1)},
		{"a read by a lease, without leases", "I16", answer(read(leader(0).beats(9, 5, 6).tick(7), byLease), 1)},
		{"a read by a lease after somebody was told to campaign", "I16", answer(read(leader(10).beats(9, 5, 6).
			sends(actionlog.Message{Type: typeTimeoutNow, To: "n2", Term: 1}), byLease), 1)},
		{"a transfer to who was named", "", handsOver("n2", 0)},
		{"a transfer to another", "orders", handsOver("n3", 0)},
		{"a leader that is removed while it hands over, and leaves the rest to another", "", leader(0).tick(20).
			do(actionlog.Action{Kind: actionlog.Transfer, Term: 1, Peer: "n2"}).appends(1, 2, 2, 1).
			configures(2, confchange.Configuration{Voters: []raft.NodeID{"n2", "n3"}}).
			sends(actionlog.Message{Type: typeTimeoutNow, To: "n3", Term: 1})},
		{"a transfer to another, after the one that was ordered was given up", "", handsOver("n3", 10)},
		{"a read by a lease that is over, and that a quorum confirms", "",
			answer(read(leader(10).beats(9, 5, 6).tick(20), byLease).beats(10, 20, 21), 1)},
		{"a read of the only voter", "",
			answer(read(on("n1").timed(0, 0, confchange.Configuration{Voters: []raft.NodeID{"n1"}}).leads(1, 0).
				at(actionlog.Commit, 1, 1), linearizable), 1)},
		{"a read that nobody confirms", "I16", answer(read(leader(0), linearizable), 1)},
		{"a read by a lease that outlives an earlier one without", "", answer(read(read(leader(10).beats(9, 5, 6).tick(20).
			sends(actionlog.Message{Type: typeHeartbeat, To: "n2", ID: 10, Term: 1}), byLease).
			takes(actionlog.Message{Type: typeHeartbeatReply, From: "n2", ID: 10, Term: 1}), byLease).
			do(actionlog.Action{Kind: actionlog.Answer, Text: "lease read k: not the leader"}), 1)},
		{"a read without a lease that outlives another", "I16",
			answer(read(read(leader(10).beats(9, 5, 6).tick(20), byLease), byLease).
				do(actionlog.Action{Kind: actionlog.Answer, Text: "lease read k: not the leader"}), 1)},
		{"a read that came to a follower, and outlives an earlier one", "",
			answer(read(read(leader(0), linearizable).tick(12).follows(2), linearizable).
				do(actionlog.Action{Kind: actionlog.Answer, Text: "read k: not the leader"}), 1)},
		{"two reads of a key, one by a lease", "", answer(read(read(leader(10).beats(9, 5, 6), linearizable), byLease), 1)},

		{"a read at a follower", "", answer(read(on("n1").timed(0, 9, three).follows(1), atFollower).takes(told), 6)},
		{"a read at a follower that outlives a later one", "",
			answer(read(read(on("n1").timed(0, 9, three).follows(1), atFollower).takes(told), atFollower).
				do(actionlog.Action{Kind: actionlog.Answer, Text: "follower read k: not the leader"}), 6)},
		{"a read at a follower that led when an earlier one came", "",
			answer(read(read(leader(0), atFollower).tick(12).follows(2), atFollower).
				do(actionlog.Action{Kind: actionlog.Answer, Text: "follower read k: not the leader"}).sends(where).takes(told), 6)},
		{"a read of who led and asked nobody", "I16", answer(read(leader(0), atFollower).tick(12).follows(2), 6)},
		{"a read at a follower that asked nobody", "I16", answer(read(on("n1").timed(0, 9, three).follows(1), atFollower),
			6)},
		{"a read at a follower by an earlier answer", "I16",
			answer(read(on("n1").timed(0, 9, three).follows(1).takes(told), atFollower), 6)},
		{"a read at a follower by the answer to its question", "",
			answer(read(on("n1").timed(0, 9, three).follows(1), atFollower).sends(where).takes(told), 6)},
		{"a read at a follower by a late answer to an earlier question", "I16",
			answer(read(on("n1").timed(0, 9, three).follows(1).sends(where), atFollower).takes(told), 6)},
		{"a read at a follower by an answer to something else", "I16",
			answer(read(on("n1").timed(0, 9, three).follows(1), atFollower).takes(told), 5)},
	} {
		judge(t, c.name, c.law, c.log)
	}
}

// Catches a checker that blames a node for a read because the checker itself discarded the evidence, and one that
// excuses a read although nothing was discarded.
func TestWhatIsForgottenProvesNothing(t *testing.T) {
	ask := func(s *script, kind string) *script {
		return s.do(actionlog.Action{Kind: actionlog.Request, Text: kind + " k"})
	}
	answer := func(s *script, index uint64) *script {
		return s.do(actionlog.Action{Kind: actionlog.Read, Text: "k", Index: index})
	}
	asked := func() *script {
		return ask(on("n1").start(0, "", 0, three).leads(2, 0).acked(2, 1).at(actionlog.Commit, 2, 1), linearizable)
	}
	many := func(s *script, unanswered bool) *script {
		for id := range uint64(mostRemembered + 1) {
			m := actionlog.Message{Type: typeAppend, To: "n3", ID: 100 + id, Term: 2}
			s.sends(m)
			if unanswered {
				s.do(actionlog.Action{Kind: actionlog.Unanswered, Message: &m})
			}
		}
		return s
	}
	beat := actionlog.Message{Type: typeHeartbeat, To: "n2", ID: 9, Term: 2}
	confirm := actionlog.Message{Type: typeHeartbeatReply, From: "n2", ID: 9, Term: 2}
	judge(t, "confirmed by a message that is forgotten", "", answer(many(asked().sends(beat), false).takes(confirm), 1))
	judge(t, "confirmed by one before many that nobody answers", "",
		answer(many(asked().sends(beat), true).takes(confirm), 1))
	judge(t, "not confirmed, and nothing is forgotten", "I16", answer(many(asked(), true), 1))

	follower := ask(on("n1").start(0, "", 0, three), atFollower)
	for index := range uint64(mostRemembered + 1) {
		follower.takes(actionlog.Message{Type: typeReadIndexReply, From: "n3", Term: 1, Index: 6 + index})
	}
	judge(t, "told by an answer that is forgotten", "", answer(follower, 6))
}
