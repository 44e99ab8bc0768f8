package explore

import (
	"math/bits"
	"slices"

	"coup/raftnode/raft"
	"coup/raftnode/raft/invariant"
)

// A worker expands states. Each search goroutine has its own.
type worker struct {
	world  *world
	recent recent
	check  *invariant.Checker
	seats  [maxNodes]seat
	child  state
	told   bool // the step being yielded extends the past
}

// A seat presents a node to the invariant checker. The checker keeps a pointer to the seat, and the worker swaps
// different node states into it.
type seat struct {
	*raft.Raft
	platter platter
}

// A move is one step of the cluster, in enough detail to write it as a scenario.
type move struct {
	event   event
	place   uint8
	variant int
	asked   []uint8 // for a timeout: the nodes that granted a pre-vote
	effect  *effect // for a timeout: its effect after the pre-vote responses
}

// expand yields each successor of s, in a deterministic order. The yielded state is valid only until yield returns, and
// yield returns false to stop. broken is a violation found while taking the step; the invariants may not have been
// checked yet (see judged).
func (w *worker) expand(s *state, yield func(m move, next *state, broken error) bool) {
	for at, l := range s.messages {
		if at > 0 && s.messages[at-1] == l {
			continue // skip duplicates, which sorting has made adjacent
		}
		if !w.delivers(s, at, yield) {
			return
		}
	}
	for place := range w.world.names {
		if !w.acts(s, uint8(place), yield) {
			return
		}
	}
}

func (w *worker) delivers(s *state, at int, yield func(move, *state, error) bool) bool {
	x, l := w.world, s.messages[at]
	message := x.messages.at(l)
	fresh := s.fresh>>at&1 == 1
	f := w.effect(s.nodes[message.to], eventOf(deliver, l))
	m := move{event: eventOf(deliver, l), place: message.to}
	if !f.idle && !(f.refuse && message.Term < x.nodes.at(s.nodes[message.to]).core.Term()) {
		taken := func(c *state) { x.removeMessage(c, slices.Index(c.messages, l)) }
		if !w.variants(s, m, f, fresh, taken, yield) {
			return false
		}
		if s.has(duplicates) && message.ID != copied && !message.Type.IsReply() {
			m.variant = doubled
			again := message.Message
			again.ID = copied
			if !w.step(s, m, f, f.next, f.out, fresh, func(c *state) {
				taken(c)
				x.spend(c, duplicates)
				x.send(c, x.keepMessage(again))
			}, yield) {
				return false
			}
		}
	}
	if !s.has(losses) || message.ID == copied || message.Type.IsReply() {
		return true
	}
	f = w.effect(s.nodes[message.from], eventOf(lose, l))
	if f.idle {
		return true
	}
	m = move{event: eventOf(lose, l), place: message.from}
	return w.step(s, m, f, f.next, f.out, fresh, func(c *state) {
		x.removeMessage(c, slices.Index(c.messages, l))
		x.spend(c, losses)
	}, yield)
}

// acts yields the steps that a node takes on its own or for a client.
func (w *worker) acts(s *state, place uint8, yield func(move, *state, error) bool) bool {
	x, n := w.world, s.nodes[place]
	try := func(b bound, e event) bool {
		if !s.has(b) {
			return true
		}
		f := w.effect(n, e)
		return f.idle || w.variants(s, move{event: e, place: place}, f, false, func(c *state) { x.spend(c, b) }, yield)
	}
	leads := x.nodes.at(n).core.Leads()
	if leads {
		for i := range x.changes {
			if !try(changes, eventOf(change, uint32(i))) {
				return false
			}
		}
		if !try(requests, eventOf(request, 0)) || !try(heartbeats, eventOf(beat, 0)) {
			return false
		}
	}
	return try(reads, eventOf(read, uint32(x.pasts.at(s.past).Committed()))) && try(snapshots, eventOf(compact, 0)) &&
		try(crashes, eventOf(crash, 0)) && (!s.has(elections) || w.campaigns(s, place, yield))
}

// campaigns yields the step in which a node's election timeout fires and its pre-votes are answered immediately.
func (w *worker) campaigns(s *state, place uint8, yield func(move, *state, error) bool) bool {
	x := w.world
	m := move{event: eventOf(timeout, 0), place: place}
	first := w.effect(s.nodes[place], m.event)
	if first.idle {
		return true
	}
	f := first
	for _, l := range first.out {
		question := x.messages.at(l)
		if f.broken != nil || question.Type != raft.MsgPreVote || x.nodes.at(f.next).core.Role() != raft.PreCandidate {
			continue
		}
		answer := w.effect(s.nodes[question.to], eventOf(deliver, l))
		if answer.broken != nil {
			f = answer
			break
		}
		for _, a := range answer.out {
			if reply := x.messages.at(a); !reply.Reject && reply.Type == raft.MsgPreVoteReply {
				m.asked = append(m.asked, question.to)
				f = w.effect(f.next, eventOf(deliver, a))
			}
		}
	}
	if f.broken == nil {
		if role := x.nodes.at(f.next).core.Role(); role != raft.Candidate && role != raft.Leader {
			return true
		}
	}
	m.effect = f
	return w.variants(s, m, f, false, func(c *state) { x.spend(c, elections) }, yield)
}

// variants yields a step, followed by its variants with a crash before one of its writes.
func (w *worker) variants(s *state, m move, f *effect, fresh bool, before func(*state),
	yield func(move, *state, error) bool) bool {
	if !w.step(s, m, f, f.next, f.out, fresh, before, yield) {
		return false
	}
	if !s.has(crashes) {
		return true
	}
	for i, t := range f.torn {
		m.variant = firstTorn + i
		if !w.step(s, m, f, t.next, t.out, fresh, func(c *state) {
			before(c)
			w.world.spend(c, crashes)
		}, yield) {
			return false
		}
	}
	return true
}

// step yields the state after one step, unless the partial-order reduction skips the step.
func (w *worker) step(s *state, m move, f *effect, to uint32, out []uint32, fresh bool, before func(*state),
	yield func(move, *state, error) bool) bool {
	next := stepOf(m, f)
	if s.earlier(next, fresh) {
		return true
	}
	if f.broken != nil {
		return yield(m, s, f.broken)
	}
	x, c := w.world, &w.child
	messages := append(c.messages[:0], s.messages...)
	*c = *s
	c.messages, c.last = messages, next
	before(c)
	was, is := x.nodes.at(s.nodes[m.place]), x.nodes.at(to)
	x.setNode(c, m.place, to)
	if is.core.Term() != was.core.Term() || is.core.Role() != was.core.Role() {
		for i, v := range slices.Backward(c.messages) {
			if x.messages.at(v).to == m.place && w.spent(c, v) {
				x.removeMessage(c, i)
			}
		}
	}
	old := len(c.messages)
	for _, l := range out {
		if !w.spent(c, l) {
			x.send(c, l)
		}
	}
	w.sort(c, old)
	var broken error
	if w.told = f.tells; w.judged(m) {
		broken = w.checkStep(s, c, m)
		if broken == nil && f.tells && m.variant < firstTorn {
			x.setPast(c, x.keepPast(w.check.Past()))
		}
	}
	return yield(m, c, broken)
}

// judged reports whether step has already checked the invariants for the move being yielded. It does so for crashes and
// for every move that extends the past.
func (w *worker) judged(m move) bool {
	return w.told || m.event.action() == crash || m.variant >= firstTorn
}

// sort sorts a state's messages, and marks in c.fresh those that the last step added.
func (w *worker) sort(c *state, old int) {
	c.fresh = 0
	if old == len(c.messages) && slices.IsSorted(c.messages) {
		return
	}
	sent := slices.Clone(c.messages[old:])
	slices.Sort(c.messages)
	for _, l := range sent {
		if at := slices.Index(c.messages, l); at < bits.UintSize && !(at+1 < len(c.messages) && c.messages[at+1] == l) {
			c.fresh |= 1 << at
		}
	}
}

// spent reports whether a message can no longer have any effect, whenever it arrives. That can be the case if it is
// from an earlier term, or is a vote for a node that is no longer a candidate.
func (w *worker) spent(s *state, l uint32) bool {
	message := w.world.messages.at(l)
	n := s.nodes[message.to]
	core, m := w.world.nodes.at(n).core, &message.Message
	if m.Term >= core.Term() && !(m.Term == core.Term() && m.Type == raft.MsgVoteReply && core.Role() != raft.Candidate) {
		return false
	}
	f := w.effect(n, eventOf(deliver, l))
	return f.idle || f.refuse
}

// checkStep checks the invariants for one step.
func (w *worker) checkStep(s, next *state, m move) error {
	x, c := w.world, w.check
	c.Recall(x.pasts.at(s.past).Past)
	for place, id := range x.names {
		n := x.nodes.at(s.nodes[place])
		w.seats[place] = seat{n.core, platter{n.disk}}
		c.Resume(id, &w.seats[place], &w.seats[place].platter)
	}
	id, is := x.names[m.place], x.nodes.at(next.nodes[m.place])
	if m.event.action() == crash || m.variant >= firstTorn {
		c.Stop(id)
		w.seats[m.place] = seat{is.core, platter{is.disk}}
		return c.Start(id, &w.seats[m.place], &w.seats[m.place].platter)
	}
	w.seats[m.place] = seat{is.core, platter{is.disk}}
	if is.core.Leads() {
		// A node that has moved on to a later term may have voted in this term first.
		for place, voter := range x.names {
			d := w.seats[place].platter
			if d.Term() > is.core.Term() || d.Term() == is.core.Term() && d.Vote() == id {
				if err := c.Sent(voter, invariant.Promise{Term: is.core.Term(), VoteFor: id}); err != nil {
					return err
				}
			}
		}
	}
	return c.Step(id)
}
