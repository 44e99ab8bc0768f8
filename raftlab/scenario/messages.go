package scenario

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"coup/raftlab/sim"
	"coup/raftnode/raft"
)

// messageKinds lists the message kinds of the scenario language.
var messageKinds = []struct {
	name  string
	types []raft.MessageType
	doc   string
}{
	{"message", nil, "any message"},
	{"request", []raft.MessageType{raft.MsgPreVote, raft.MsgVote, raft.MsgAppend, raft.MsgHeartbeat, raft.MsgSnapshot,
		raft.MsgTimeoutNow, raft.MsgReadIndex, raft.MsgFetch}, "any request"},
	{"reply", []raft.MessageType{raft.MsgPreVoteReply, raft.MsgVoteReply, raft.MsgAppendReply, raft.MsgHeartbeatReply,
		raft.MsgSnapshotReply, raft.MsgTimeoutNowReply, raft.MsgReadIndexReply, raft.MsgFetchReply}, "any response"},
	{"pre-vote", []raft.MessageType{raft.MsgPreVote}, "asks whether the sender would get a vote, before an election"},
	{"pre-vote-reply", []raft.MessageType{raft.MsgPreVoteReply}, "the response to that request"},
	{"vote", []raft.MessageType{raft.MsgVote}, "asks for a vote"},
	{"vote-reply", []raft.MessageType{raft.MsgVoteReply}, "grants or refuses a vote"},
	{"append", []raft.MessageType{raft.MsgAppend}, "log entries from the leader, or an empty probe"},
	{"append-reply", []raft.MessageType{raft.MsgAppendReply}, "reports how far the logs match"},
	{"heartbeat", []raft.MessageType{raft.MsgHeartbeat}, "announces the leader and the commit index"},
	{"heartbeat-reply", []raft.MessageType{raft.MsgHeartbeatReply}, "the response to that request"},
	{"chunk", []raft.MessageType{raft.MsgSnapshot}, "a chunk of a snapshot"},
	{"chunk-reply", []raft.MessageType{raft.MsgSnapshotReply}, "requests the next chunk"},
	{"timeout-now", []raft.MessageType{raft.MsgTimeoutNow}, "makes a follower start an election immediately, for a leadership transfer"},
	{"timeout-now-reply", []raft.MessageType{raft.MsgTimeoutNowReply}, "the response to that request"},
	{"read-index", []raft.MessageType{raft.MsgReadIndex}, "a follower's request for the index at which it may serve a read"},
	{"read-index-reply", []raft.MessageType{raft.MsgReadIndexReply}, "the response to that request"},
	{"fetch", []raft.MessageType{raft.MsgFetch}, "a read-only peer asks for entries"},
	{"fetch-reply", []raft.MessageType{raft.MsgFetchReply}, "the entries, or a refusal"},
}

// messageKind returns the message types for a kind's name, in the singular or plural.
func messageKind(word string) (types []raft.MessageType, ok bool) {
	for _, k := range messageKinds {
		if word == k.name || word == k.name+"s" || strings.HasSuffix(k.name, "reply") &&
			word == strings.TrimSuffix(k.name, "y")+"ies" {
			return k.types, true
		}
	}
	return nil, false
}

// kindName returns the name of a message type.
func kindName(t raft.MessageType) string {
	for _, k := range messageKinds {
		if len(k.types) == 1 && k.types[0] == t {
			return k.name
		}
	}
	return fmt.Sprintf("message-%d", t)
}

// messages is a parsed message selector, such as "append from 0 to 1".
type messages struct {
	kind     []raft.MessageType // nil for all
	word     string
	from, to *selector // nil for any node
}

// A filter is a message selector with its nodes resolved.
type filter struct {
	kind     []raft.MessageType
	from, to []raft.NodeID // nil for any node
}

// nth selects one of several matching messages.
type nth struct {
	number int  // from 1
	newest bool // counted from the newest
}

// nth parses a position such as "2nd", "last" or "2nd last". The default is the oldest message.
func (p *parser) nth() (w nth) {
	w.number = 1
	if n, ok := ordinal(p.next()); ok {
		w.number = n
		p.at++
	}
	w.newest = p.accept("last")
	return w
}

// ordinal parses an ordinal such as "2nd".
func ordinal(word string) (n int, ok bool) {
	if len(word) < 3 || !slices.Contains([]string{"st", "nd", "rd", "th"}, word[len(word)-2:]) {
		return 0, false
	}
	n, err := strconv.Atoi(word[:len(word)-2])
	return n, err == nil && n > 0
}

// messages parses a message kind with optional senders and receivers.
func (p *parser) messages() (m messages) {
	var names []string
	for _, k := range messageKinds {
		names = append(names, k.name)
	}
	if !p.more() {
		p.wanted("a kind of message", names...)
		return m
	}
	if m.word = "message"; !p.peek("among") && !p.peek("from") && !p.peek("to") {
		m.word = p.tokens[p.at].text
		var ok bool
		if m.kind, ok = messageKind(m.word); !ok || p.tokens[p.at].quoted {
			p.wanted("a kind of message", names...)
			return m
		}
		p.at++
	}
	for {
		var into **selector
		switch {
		case m.from == nil && m.to == nil && p.accept("among"):
			s := p.nodes()
			m.from, m.to = &s, &s
			return m
		case m.from == nil && p.accept("from"):
			into = &m.from
		case m.to == nil && p.accept("to"):
			into = &m.to
		default:
			return m
		}
		s := p.nodes()
		*into = &s
	}
}

func (m messages) String() string {
	text := m.word
	if m.from != nil && m.from == m.to {
		return text + " among " + m.from.String()
	}
	if m.from != nil {
		text += " from " + m.from.String()
	}
	if m.to != nil {
		text += " to " + m.to.String()
	}
	return text
}

// filter resolves the nodes of a message selector.
func (s *stage) filter(m messages) (f filter) {
	f.kind = m.kind
	if m.from != nil {
		f.from = s.ids(*m.from)
	}
	if m.to != nil {
		f.to = s.ids(*m.to)
	}
	return f
}

// underWay returns the numbers of the in-flight messages that m selects.
func (s *stage) underWay(m messages) []uint64 {
	if f := s.filter(m); s.err == nil {
		return s.matching(f)
	}
	return nil
}

// just returns the number of the one message that which and m select. If there is none, the statement fails.
func (s *stage) just(which nth, m messages) []uint64 {
	found := s.underWay(m)
	at := which.number - 1
	if which.newest {
		at = len(found) - which.number
	}
	if at < 0 || at >= len(found) {
		s.fail(&Error{Column: 1, Text: fmt.Sprintf("no %s is in flight", m), State: s.state()})
		return nil
	}
	return found[at : at+1]
}

func (f filter) takes(m *raft.Message) bool {
	return (f.kind == nil || slices.Contains(f.kind, m.Type)) &&
		(f.from == nil || slices.Contains(f.from, m.From)) && (f.to == nil || slices.Contains(f.to, m.To))
}

// matching returns the numbers of the in-flight messages that match f, oldest first.
func (s *stage) matching(f filter) (found []uint64) {
	for _, fl := range s.hand.Flights() {
		if f.takes(fl.Message) {
			found = append(found, fl.Number)
		}
	}
	return found
}

// A rule specifies how future matching messages are delivered.
type rule struct {
	filter
	treatment sim.Delivery
	left      int // number of messages that it still applies to; -1 for unlimited
}

// treat applies the rules to an outgoing message.
func (s *stage) treat(m *raft.Message) (t sim.Delivery) {
	for i := range s.rules {
		r := &s.rules[i]
		if r.left == 0 || !r.takes(m) {
			continue
		}
		if r.left > 0 {
			r.left--
		}
		t.Drop = t.Drop || r.treatment.Drop
		t.Hold = t.Hold || r.treatment.Hold
		t.Twice = t.Twice || r.treatment.Twice
		t.Delay += r.treatment.Delay
	}
	return t
}

// describe formats a message for display.
func describe(m *raft.Message) string {
	text := fmt.Sprintf("%-17s %s > %s  term %d", kindName(m.Type), m.From, m.To, m.Term)
	if n := len(m.Entries); n > 0 {
		text += fmt.Sprintf("  entries %d..%d", m.Entries[0].Index, m.Entries[n-1].Index)
	}
	switch m.Type {
	case raft.MsgAppend, raft.MsgPreVote, raft.MsgVote:
		text += fmt.Sprintf("  after %d of term %d", m.Index, m.LogTerm)
	case raft.MsgAppendReply:
		text += fmt.Sprintf("  up to %d", m.Index)
	case raft.MsgSnapshot, raft.MsgSnapshotReply:
		text += fmt.Sprintf("  chunk %d", m.Chunk.Number)
	}
	if m.Commit > 0 {
		text += fmt.Sprintf("  commit %d", m.Commit)
	}
	if m.Reject {
		text += "  refused"
	}
	return text
}
