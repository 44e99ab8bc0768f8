package explore

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"coup/raftlab/sim"
	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
	"coup/raftnode/raft/invariant"
)

// retrace retraces the path to a violation and writes it as a scenario.
func (s *search) retrace(w *worker, f *found) (*Failure, error) {
	steps := append(s.trail.steps(f.from), f.step)
	out := &Failure{Invariant: "node", Text: f.err.Error(), Steps: len(steps)}
	if v, ok := errors.AsType[*invariant.Violation](f.err); ok {
		out.Invariant, out.Text = v.Invariant, v.Text
	}
	at, err := w.begin()
	if err != nil {
		return nil, err
	}
	t := &teller{world: s.world}
	fmt.Fprintf(&t.text, "# %s: %s\n# %d steps from a cluster with a leader; no shorter schedule fails.\n%s", out.Invariant,
		out.Text, len(steps), s.bounds.prologue())
	for i := range s.names {
		t.heard = append(t.heard, i > 0)
	}
	for i, step := range steps {
		var next state
		taken, n := false, 0
		w.expand(at, func(m move, c *state, broken error) bool {
			if n++; n < step {
				return true
			}
			t.step(w, at, m)
			next, taken = *c, true
			next.messages = slices.Clone(c.messages)
			return false
		})
		if !taken {
			return nil, fmt.Errorf("explore: step %d of the failing schedule could not be repeated", i+1)
		}
		at = &next
	}
	t.text.WriteString("end without healing\n")
	out.Scenario = t.text.String()
	return out, nil
}

// A teller writes moves as scenario lines. It tracks the messages in flight in sending order, because a line selects a
// message by its position.
type teller struct {
	*world
	text   strings.Builder
	flying []uint32
	heard  []bool // by node: it has heard from a leader since its clock last advanced
}

func (t *teller) line(format string, args ...any) { fmt.Fprintf(&t.text, format+"\n", args...) }

// forget advances a node's clock until the node has not heard from its leader for long enough to grant votes.
func (t *teller) forget(place uint8) {
	if t.heard[place] {
		t.line("set %d.leaderTimeout to 1000", place)
		t.line("tick %d 10", place)
		t.heard[place] = false
	}
}

// name returns the scenario selector for a message in flight.
func (t *teller) name(l uint32) string {
	x, nth := t.messages.at(l), 0
	for _, other := range t.flying {
		if y := t.messages.at(other); y.Type == x.Type && y.from == x.from && y.to == x.to {
			if nth++; other == l {
				break
			}
		}
	}
	which := ""
	if nth > 1 {
		which = sim.Ordinal(nth) + " "
	}
	return fmt.Sprintf("%s%s from %d to %d", which, sim.MessageWord(x.Type), x.from, x.to)
}

func (t *teller) remove(l uint32) {
	if at := slices.Index(t.flying, l); at >= 0 {
		t.flying = slices.Delete(t.flying, at, at+1)
	}
}

func (t *teller) step(w *worker, s *state, m move) {
	f := w.effect(s.nodes[m.place], m.event)
	torn := m.variant - firstTorn
	leads := t.nodes.at(s.nodes[m.place]).core.Leads()
	if m.event.action() == timeout && leads {
		t.line("client step down at %d", m.place)
	}
	if torn >= 0 {
		t.line("crash %d before %s", m.place, [...]string{"write", "log"}[min(torn, 1)])
	}
	switch l := m.event.argument(); m.event.action() {
	case deliver:
		message := t.messages.at(l)
		switch message.Type {
		case raft.MsgVote:
			t.forget(m.place)
		case raft.MsgAppend, raft.MsgHeartbeat, raft.MsgSnapshot:
			t.heard[m.place] = true
		}
		name := t.name(l)
		t.remove(l)
		if m.variant == doubled {
			t.line("duplicate %s", name)
			again := message.Message
			again.ID = copied
			t.flying = append(t.flying, t.keepMessage(again))
		}
		t.line("deliver %s", name)
	case lose:
		t.line("drop %s", t.name(l))
		t.line("give up oldest %d to %d", m.place, t.messages.at(l).to)
		t.remove(l)
	case timeout:
		t.line("campaign %d", m.place)
		t.heard[m.place] = false
		for _, to := range m.asked {
			t.forget(to)
			t.line("deliver last pre-vote from %d to %d", m.place, to)
			t.line("deliver last pre-vote-reply from %d to %d", to, m.place)
		}
		f = m.effect
	case beat:
		t.line("tick %d", m.place)
	case request:
		t.line("client x at %d", m.place)
	case read:
		t.line("client read by follower at %d", m.place)
	case change:
		t.line("client %s at %d", changeText(t.changes[l]), m.place)
	case compact:
		t.line("client snapshot at %d", m.place)
		t.line("perhaps client truncate at %d", m.place) // the snapshot may have done so already
	case crash:
		t.line("crash %d", m.place)
		t.line("start %d", m.place)
		t.heard[m.place] = false
	}
	if torn >= 0 {
		t.line("start %d", m.place)
		t.heard[m.place] = false
		t.flying = append(t.flying, f.torn[torn].out...)
		return
	}
	t.flying = append(t.flying, f.out...)
}

func changeText(changes []confchange.Change) string {
	var parts []string
	for _, c := range changes {
		parts = append(parts, fmt.Sprintf("%s %s", c.Op, strings.TrimPrefix(string(c.Node), "raft-")))
	}
	return strings.Join(parts, " and ")
}
