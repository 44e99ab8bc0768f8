package actionlog

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/raftnode/raft"
)

// A View selects the actions to show. The zero View shows all of them.
type View struct {
	From, To     uint64        // numbers of the first and the last action; 0 for no bound
	Since, Until time.Duration // the same, by time
	Nodes        []raft.NodeID // only these nodes' actions, and messages between them; empty for all
	Kinds        []Kind        // empty for all
	Without      []string      // kinds and message types to hide; a request type includes its replies
}

// Check returns an error if v names an unknown kind or message type.
func (v View) Check() error {
	for _, k := range v.Kinds {
		if !slices.Contains(Kinds(), k) {
			return fmt.Errorf("there is no kind %q; there are %s", k, list(Kinds()))
		}
	}
	for _, w := range v.Without {
		if !slices.Contains(Kinds(), Kind(w)) && !slices.Contains(typeNames[1:], w) {
			return fmt.Errorf("there is no kind or message %q; there are %s, %s", w, list(Kinds()), list(requestNames()))
		}
	}
	return nil
}

func list[T ~string](words []T) string {
	var all []string
	for _, w := range words {
		all = append(all, string(w))
	}
	return strings.Join(all, ", ")
}

func requestNames() (names []string) {
	for t, name := range typeNames {
		if t > 0 && !raft.MessageType(t).IsReply() {
			names = append(names, name)
		}
	}
	return names
}

// Of returns the actions that v selects.
func (v View) Of(actions []Action) []Action {
	var shown []Action
	for i := range actions {
		if v.shows(&actions[i]) {
			shown = append(shown, actions[i])
		}
	}
	return shown
}

func (v View) shows(a *Action) bool {
	switch {
	case a.Number < v.From || a.Time < v.Since || v.endsBefore(a):
		return false
	case len(v.Kinds) > 0 && !slices.Contains(v.Kinds, a.Kind):
		return false
	case slices.Contains(v.Without, string(a.Kind)):
		return false
	case a.Message != nil:
		return v.has(a.Message.From) && v.has(a.Message.To) &&
			!slices.Contains(v.Without, a.Message.Type) && !slices.Contains(v.Without, request(a.Message.Type))
	}
	return (a.Node == "" || v.has(a.Node)) && (a.Peer == "" || v.has(a.Peer))
}

func (v View) has(id raft.NodeID) bool { return len(v.Nodes) == 0 || slices.Contains(v.Nodes, id) }

// request returns the request type for a reply type, and a request type unchanged.
func request(kind string) string { return strings.TrimSuffix(kind, "-reply") }

// lanes returns the nodes that the actions involve, sorted so that n2 comes before n10.
func (v View) lanes(actions []Action) []raft.NodeID {
	seen := map[raft.NodeID]bool{}
	for i := range actions {
		a := &actions[i]
		seen[a.Node], seen[a.Peer] = true, true
		if a.Message != nil {
			seen[a.Message.From], seen[a.Message.To] = true, true
		}
	}
	var all []raft.NodeID
	for id := range seen {
		if id != "" && v.has(id) {
			all = append(all, id)
		}
	}
	slices.SortFunc(all, func(a, b raft.NodeID) int {
		return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b))
	})
	return all
}

// A transit is the delivery of one copy of a message.
type transit struct {
	send       int // index of its Send action; -1 if that is not in the log
	end        int // index of its Receive or Lose action; -1 if there is none
	unanswered bool
}

// A name identifies a message.
type name struct {
	kind        string
	from, to    raft.NodeID
	id          uint64
	term, index uint64
}

func (m *Message) name() name { return name{m.Type, m.From, m.To, m.ID, m.Term, m.Index} }

// transits matches each sent message with its arrival or loss. Identical messages are matched in FIFO order.
func transits(actions []Action) []transit {
	var all []transit
	open := map[name][]int{} // unmatched transits, as indexes into all
	for i := range actions {
		m := actions[i].Message
		if m == nil {
			continue
		}
		key := m.name()
		switch actions[i].Kind {
		case Send:
			open[key] = append(open[key], len(all))
			all = append(all, transit{send: i, end: -1})
		case Duplicate:
			send := -1
			if of := open[key]; len(of) > 0 {
				send = all[of[len(of)-1]].send
			}
			open[key] = append(open[key], len(all))
			all = append(all, transit{send: send, end: -1})
		case Receive, Lose:
			if of := open[key]; len(of) > 0 {
				all[of[0]].end = i
				open[key] = of[1:]
			} else {
				all = append(all, transit{send: -1, end: i})
			}
		case Unanswered:
			if of := open[key]; len(of) > 0 {
				all[of[0]].unanswered = true
			}
		}
	}
	return all
}

// short returns a brief description of m, such as "append 5..7 @3" for an append in term 3.
func (m *Message) short() string {
	text := request(m.Type)
	if text != m.Type {
		switch {
		case m.Reject && m.ConflictIndex > 0:
			return fmt.Sprintf("%s ✗ back to %d", text, m.ConflictIndex)
		case m.Reject:
			return text + " ✗"
		case m.Type == TypeName(raft.MsgAppendReply):
			return fmt.Sprintf("%s ✓ %d", text, m.Index)
		}
		return text + " ✓"
	}
	switch {
	case len(m.Entries) > 0:
		text += " " + span(m.Entries)
	case m.Type == TypeName(raft.MsgSnapshot):
		text += fmt.Sprintf(" %d, chunk %d", m.Snapshot, m.Chunk)
	}
	text += fmt.Sprintf(" @%d", m.Term)
	if m.Commit > 0 && m.Type == TypeName(raft.MsgHeartbeat) {
		text += fmt.Sprintf(", commit %d", m.Commit)
	}
	return text
}

// span formats the index range of the entries.
func span(all []Run) string {
	if len(all) == 0 {
		return "nothing"
	}
	first, last := all[0].First, all[len(all)-1].Last
	if first == last {
		return fmt.Sprint(first)
	}
	return fmt.Sprintf("%d..%d", first, last)
}

// About reports whether an action concerns a node.
func (a *Action) About(id raft.NodeID) bool {
	return a.Node == id || a.Peer == id || a.Message != nil && (a.Message.From == id || a.Message.To == id)
}
