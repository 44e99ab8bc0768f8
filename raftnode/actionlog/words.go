package actionlog

import (
	"cmp"
	"fmt"
	"os"
	"strings"

	"coup/raftnode/raft"
)

// phrases holds two templates for each kind: one for transcripts, and a shorter one for diagrams. If the second is
// empty, the first is used for both. Variables such as $index are defined in fields.
var phrases = map[Kind][2]string{
	Start:         {"starts in term $term$voted, log up to $index, $members", "start, log $index"},
	Stop:          {"stops$why", "stop$why"},
	Term:          {"enters term $term", "term $term"},
	Role:          {"$role of term $term$under$why", "$follows"},
	Save:          {"saves term $term"},
	Unsaved:       {"fails to save$why"},
	Vote:          {"votes $vote in term $term", "votes $whom"},
	Send:          {"sends $to: $message"},
	Receive:       {"receives from $from: $message"},
	Unanswered:    {"no response from $to: $message$why", "no answer: $brief"},
	Append:        {"appends $runs", "log $runs"},
	Truncate:      {"truncates its log after $index", "truncate after $index"},
	Commit:        {"commits up to $index", "commit $index"},
	Configuration: {"configuration $state at $index: $members", "config $index $became"},
	Apply:         {"applies $runs", "apply $span"},
	Capture:       {"begins a snapshot up to $index", "begin snapshot $index"},
	Snapshot:      {"takes a snapshot up to $index of term $term", "snapshot $index"},
	Install:       {"installs a snapshot up to $index of term $term, $members", "install snapshot $index"},
	Compact:       {"drops its log up to $index", "drop log to $index"},
	Read:          {"may serve a read of $text, at $index", "read $text at $index"},
	Transfer:      {"starts a leadership transfer to $peer", "hand over to $peer"},
	Request:       {"gets a request from $client: $text", "$said"},
	Answer:        {"to $client: $text", "$said"},
	Crash:         {"crashes$why", "crash$why"},
	Pause:         {"pauses", "paused"},
	Resume:        {"resumes"},
	Lose:          {"lost in transit from $from to $to: $message$why"},
	Duplicate:     {"duplicated in transit from $from to $to: $message"},
	Cut:           {"is cut off from $peer$why"},
	Heal:          {"reaches $peer again"},
	Disk:          {"disk: $text"},
	Violation:     {"VIOLATION $text"},
	Note:          {"$text"},
}

// fields defines the variables in phrases.
var fields = map[string]func(*Action) string{
	"index":   func(a *Action) string { return fmt.Sprint(a.Index) },
	"term":    func(a *Action) string { return fmt.Sprint(a.Term) },
	"role":    func(a *Action) string { return a.Role },
	"vote":    func(a *Action) string { return string(a.Vote) },
	"peer":    func(a *Action) string { return string(a.Peer) },
	"state":   func(a *Action) string { return a.State },
	"text":    func(a *Action) string { return a.Text },
	"why":     func(a *Action) string { return because("", a.Text) },
	"client":  func(a *Action) string { return cmp.Or(a.Client, "a client") },
	"said":    func(a *Action) string { return strings.TrimSpace(a.Client + " " + a.Text) },
	"from":    func(a *Action) string { return string(a.Message.From) },
	"to":      func(a *Action) string { return string(a.Message.To) },
	"message": func(a *Action) string { return a.Message.String() },
	"brief":   func(a *Action) string { return a.Message.short() },
	"runs":    func(a *Action) string { return runs(a.Entries) },
	"span":    func(a *Action) string { return span(a.Entries) },
	"members": func(a *Action) string { return members(a.Configuration) },
	"voted": func(a *Action) string {
		if a.Vote == "" {
			return ""
		}
		return ", voted " + string(a.Vote)
	},
	"whom": func(a *Action) string {
		if a.Vote == a.Node {
			return "itself"
		}
		return string(a.Vote)
	},
	"under": func(a *Action) string {
		if a.Leader == "" || a.Leader == a.Node {
			return ""
		}
		return " under " + string(a.Leader)
	},
	"follows": func(a *Action) string {
		if a.Leader == "" || a.Leader == a.Node {
			return a.Role
		}
		return "follows " + string(a.Leader)
	},
	"became": func(a *Action) string {
		if a.State == Appended {
			return members(a.Configuration)
		}
		return a.State
	},
}

// String describes the action, without its time and node.
func (a Action) String() string {
	return os.Expand(phrases[a.Kind][0], func(name string) string { return fields[name](&a) })
}

// short returns a brief description of the action for a diagram.
func (a *Action) short() string {
	return os.Expand(cmp.Or(phrases[a.Kind][1], phrases[a.Kind][0]), func(name string) string { return fields[name](a) })
}

// because appends the reason why, if there is one.
func because(text, why string) string {
	if why == "" {
		return text
	}
	return text + " (" + why + ")"
}

// String describes the message, without its sender and receiver.
func (m *Message) String() string {
	var b strings.Builder
	b.WriteString(request(m.Type))
	switch answers := m.Type != request(m.Type); {
	case answers && m.Reject:
		b.WriteString(" refused")
	case answers:
		b.WriteString(" ok")
	}
	if len(m.Entries) > 0 {
		fmt.Fprintf(&b, " %s", runs(m.Entries))
	}
	fmt.Fprintf(&b, ", term %d", m.Term)
	if m.Index > 0 || m.LogTerm > 0 {
		fmt.Fprintf(&b, ", at %d", m.Index)
		if m.LogTerm > 0 {
			fmt.Fprintf(&b, "@%d", m.LogTerm)
		}
	}
	if m.Commit > 0 {
		fmt.Fprintf(&b, ", commit %d", m.Commit)
	}
	if m.ConflictIndex > 0 {
		fmt.Fprintf(&b, ", conflict at %d@%d", m.ConflictIndex, m.ConflictTerm)
	}
	if m.Snapshot > 0 {
		fmt.Fprintf(&b, ", snapshot %d chunk %d", m.Snapshot, m.Chunk)
	}
	return b.String()
}

// runs formats entries: "5..7@3 8@4" means entries 5 to 7 of term 3, and entry 8 of term 4.
func runs(all []Run) string {
	words := make([]string, len(all))
	for i, r := range all {
		words[i] = fmt.Sprintf("%d..%d@%d", r.First, r.Last, r.Term)
		if r.First == r.Last {
			words[i] = fmt.Sprintf("%d@%d", r.First, r.Term)
		}
	}
	return strings.Join(words, " ")
}

// members formats a configuration, including the outgoing voters if it is joint.
func members(c *raft.Configuration) string {
	if c == nil || len(c.Voters) == 0 {
		return "no members"
	}
	var b strings.Builder
	for _, part := range []struct {
		name string
		of   []raft.NodeID
	}{{"", c.Outgoing}, {" → ", c.Voters}, {" learners ", c.Learners}, {" to be learners ", c.LearnersNext},
		{" to be replaced ", c.Retire}, {" read-only ", c.ReadOnly}} {
		if len(part.of) == 0 {
			continue
		}
		if b.Len() > 0 {
			b.WriteString(part.name)
		}
		b.WriteString(strings.Trim(fmt.Sprint(part.of), "[]"))
	}
	return "{" + b.String() + "}"
}
