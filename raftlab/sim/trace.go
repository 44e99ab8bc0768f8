package sim

import (
	"fmt"
	"math/bits"
	"time"

	"coup/history"
	"coup/raftnode/actionlog"
	"coup/raftnode/raft"
	"coup/workload"
)

// trace is a running hash of the events of a run.
type trace struct{ hash uint64 }

func newTrace() trace { return trace{0x9e3779b97f4a7c15} }

// mix adds a number to the hash.
func (t *trace) mix(x uint64) {
	hi, lo := bits.Mul64(t.hash^x, 0xd6e8feb86659fd93)
	t.hash = bits.RotateLeft64(t.hash, 23) ^ hi ^ lo
}

func (t *trace) message(now time.Duration, m *raft.Message) {
	t.mix(uint64(now))
	t.mix(uint64(m.Type) | uint64(len(m.Entries))<<8 | uint64(m.Checksum)<<32)
	t.mix(m.ID)
	t.mix(m.Term)
	t.mix(m.Index<<32 ^ m.Commit)
	flags := m.ReadRound << 1
	if m.Reject {
		flags++
	}
	t.mix(flags)
	if n := len(m.Entries); n > 0 {
		t.mix(uint64(m.Entries[n-1].Checksum))
	}
}

// note adds a node event other than a message to the hash.
func (t *trace) note(now time.Duration, what string, n *node, detail uint64) {
	t.mix(uint64(now))
	t.mix(uint64(what[0]) | uint64(len(what))<<8 | uint64(n.index)<<16 | detail<<32)
}

// newLog returns the world's action log, or nil if Options.Actions is nil.
func newLog(w *World) *actionlog.Log {
	if w.options.Actions == nil {
		return nil
	}
	return actionlog.New(w.Now, w.options.Actions)
}

// logAction adds an action to the action log. If the action concerns no particular node, n is nil.
func (w *World) logAction(n *node, a actionlog.Action) {
	if w.log == nil {
		return
	}
	if n != nil {
		a.Node = n.id
	}
	w.log.Add(a)
}

// remark adds a free-form note to the action log.
func (w *World) remark(n *node, format string, args ...any) {
	if w.log != nil {
		w.logAction(n, actionlog.Action{Kind: actionlog.Note, Text: fmt.Sprintf(format, args...)})
	}
}

// logMessage logs that a message was sent, lost or duplicated.
func (w *World) logMessage(kind actionlog.Kind, n *node, m *raft.Message, why string) {
	if w.log != nil {
		a := actionlog.Action{Kind: kind, Message: actionlog.Summary(m), Text: why}
		if kind == actionlog.Send && n.alive() {
			a.Tick = n.replica.Core().Ticks()
		}
		w.logAction(n, a)
	}
}

// actions returns the callback through which a process logs its actions, or nil if there is no action log. The callback
// drops the kinds that the world logs itself, because the world knows which client sent a request and when a message
// really left.
func (n *node) actions() func(actionlog.Action) {
	if n.world.log == nil {
		return nil
	}
	return func(a actionlog.Action) {
		switch a.Kind {
		case actionlog.Send, actionlog.Request, actionlog.Answer, actionlog.Unsaved:
			return
		case actionlog.Start:
		default:
			// An action that follows a write takes effect when the write is durable, and never if a crash comes first.
			if n.cursor > n.world.now {
				n.awaited = append(n.awaited, a)
				return
			}
		}
		n.world.log.Add(a)
	}
}

// logAwaited logs the actions that were waiting for the turn's writes to become durable.
func (n *node) logAwaited() {
	for _, a := range n.awaited {
		n.world.log.Add(a)
	}
	n.awaited = n.awaited[:0]
}

// logLink logs that a link went down or came back. If d is positive, it is the duration of the outage.
func (w *World) logLink(from, to int, cut bool, d time.Duration) {
	if w.log == nil || from == to {
		return
	}
	a := actionlog.Action{Kind: actionlog.Heal, Peer: w.nodes[to].id}
	if cut {
		a.Kind = actionlog.Cut
	}
	if d > 0 {
		a.Text = fmt.Sprintf("for %v", d.Round(time.Millisecond))
	}
	w.logAction(w.nodes[from], a)
}

// logAdminCommand logs an admin command and its error, if any.
func (w *World) logAdminCommand(n *node, o order, err error) {
	if w.log == nil {
		return
	}
	text := [...]string{orderTransfer: "is asked to transfer leadership", orderStepDown: "is asked to step down",
		orderSnapshot: "is asked to take a snapshot", orderTruncate: "is asked to truncate its log"}[o]
	if err != nil {
		text += ": " + err.Error()
	}
	w.logAction(n, actionlog.Action{Kind: actionlog.Note, Text: text})
}

// clientName returns the action log's name for a workload process or, if process is negative, for one of the
// simulator's own clients.
func clientName(process int) string {
	if process < 0 {
		return "probe"
	}
	return fmt.Sprintf("p%d", process)
}

// asks formats an invocation for the action log, and ends formats its completion.
func asks(op workload.Op) string {
	if op.Value == nil {
		return fmt.Sprintf("%s %s", op.F, op.Key)
	}
	return fmt.Sprintf("%s %s %v", op.F, op.Key, op.Value)
}

func ends(e history.Event) string {
	text := fmt.Sprintf("%s %s: %s", e.F, e.Key, e.Type)
	if e.F == history.Read && e.Value != nil {
		text += fmt.Sprintf(" %v", e.Value)
	}
	if e.Error != "" {
		text += " (" + e.Error + ")"
	}
	return text
}
