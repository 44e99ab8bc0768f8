package scenario

import (
	"errors"
	"fmt"
	"slices"

	"coup/raftlab/sim"
)

// each parses a list of nodes and returns a step that calls do for each of them.
func (p *parser) each(do func(*stage, int)) step {
	nodes := p.nodes()
	return func(s *stage) { s.each(nodes, func(i int) { do(s, i) }) }
}

// toEach returns the parser for a verb that applies do to each node in a list.
func toEach(do func(*sim.ManualCluster, int) error) func(*parser) step {
	return func(p *parser) step { return p.each(func(s *stage, i int) { s.fail(do(s.hand, i)) }) }
}

func parseCampaign(p *parser) step {
	return p.each(func(s *stage, i int) {
		n, err := s.running(i)
		switch {
		case err != nil:
			s.fail(err)
		case n.Core().Leads():
			s.fail(fmt.Errorf("%s leads already", name(i)))
		default:
			n.Core().SetElectionIn(0)
			s.hand.Tick(i)
		}
	})
}

// links parses two groups of nodes joined by "from" (both directions) or "to" (one direction), and returns a step that
// partitions or restores the links between them.
func (p *parser) links(cut bool) step {
	a, oneWay := p.nodes(), false
	switch {
	case p.accept("from"):
	case p.accept("to"):
		oneWay = true
	default:
		p.wanted("from, for both directions, or to, for one", "from", "to")
	}
	b := p.nodes()
	return func(s *stage) {
		from, to := s.pick(a), s.pick(b)
		if len(from) == 1 && slices.Equal(from, to) {
			s.fail(fmt.Errorf("%s has no link to itself", name(from[0])))
		}
		s.sever(from, to, oneWay, cut)
	}
}

func (s *stage) sever(a, b []int, oneWay, cut bool) {
	for _, from := range a {
		for _, to := range b {
			if from == to {
				continue
			}
			s.hand.Cut(from, to, cut)
			if !oneWay {
				s.hand.Cut(to, from, cut)
			}
		}
	}
}

func parseIsolate(p *parser) step {
	return p.each(func(s *stage, i int) {
		for j := range s.hand.Len() {
			s.sever([]int{i}, []int{j}, false, true)
		}
	})
}

func parsePartition(p *parser) step {
	groups := []selector{p.nodes()}
	for p.accept("|") {
		groups = append(groups, p.nodes())
	}
	if len(groups) < 2 {
		return p.wanted(`"|" and another group`, "|")
	}
	return func(s *stage) {
		var picked [][]int
		for _, g := range groups {
			nodes := s.pick(g)
			for _, before := range picked {
				if i := slices.IndexFunc(nodes, func(n int) bool { return slices.Contains(before, n) }); i >= 0 {
					s.fail(fmt.Errorf("%s is on both sides", name(nodes[i])))
					return
				}
				s.sever(before, nodes, false, true)
			}
			picked = append(picked, nodes)
		}
	}
}

func parseHeal(p *parser) step {
	if p.more() {
		return p.links(false)
	}
	return func(s *stage) {
		s.rules = nil
		for from := range s.hand.Len() {
			for to := range s.hand.Len() {
				s.hand.Cut(from, to, false)
			}
		}
	}
}

// which specifies the messages that a statement applies to.
type which struct {
	messages
	nth
	all  bool // all matching messages in flight, rather than one
	left int  // number of future messages; -1 for all of them; 0 for messages in flight
}

func (p *parser) which() (w which) {
	switch {
	case p.accept("all"):
		w.all = true
	case p.accept("every"):
		w.left = -1
	case p.accept("next"):
		w.left = 1
		if p.isNumber() {
			w.left = p.number("a number of messages", 1, maxTicks)
		}
	}
	if !w.all && w.left == 0 {
		w.nth = p.nth()
	}
	w.messages = p.messages()
	return w
}

// treating returns the parser for a verb such as drop. The verb applies treatment to future messages, or calls now for
// messages in flight.
func treating(treatment sim.Delivery, now func(*sim.ManualCluster, uint64)) func(*parser) step {
	return func(p *parser) step {
		w := p.which()
		return func(s *stage) {
			var found []uint64
			switch {
			case w.left != 0:
				s.rule(w, treatment)
			case w.all:
				found = s.underWay(w.messages)
			default:
				found = s.just(w.nth, w.messages)
			}
			for _, number := range found {
				if s.uncrowded() {
					now(s.hand, number)
				}
			}
		}
	}
}

// rule adds a rule for future messages.
func (s *stage) rule(w which, treatment sim.Delivery) {
	if f := s.filter(w.messages); s.err == nil {
		s.rules = append(s.rules, rule{f, treatment, w.left})
	}
}

func parseDelay(p *parser) step {
	if !p.peek("next") && !p.peek("every") {
		return p.wanted("next or every", "next", "every")
	}
	w := p.which()
	p.expect("by")
	ticks := p.number("a number of ticks", 1, maxTicks)
	p.accept("ticks")
	return func(s *stage) { s.rule(w, sim.Delivery{Delay: ticks}) }
}

func parseDeliver(p *parser) step {
	all, which := p.accept("all"), nth{}
	if !all {
		which = p.nth()
	}
	m := messages{word: "message"}
	if !all || p.more() && !p.peek("expecting") {
		m = p.messages()
	}
	return func(s *stage) {
		if all {
			s.deliverAll(m)
			return
		}
		for _, number := range s.just(which, m) {
			s.hand.Deliver(number)
		}
	}
}

func parseRelease(p *parser) step {
	m := messages{word: "message"}
	if p.more() {
		m = p.messages()
	}
	return func(s *stage) {
		for _, number := range s.underWay(m) {
			s.hand.Hold(number, false)
		}
	}
}

func parseGiveUp(p *parser) step {
	p.expect("up")
	giveUp := (*sim.ManualCluster).GiveUp
	if p.accept("oldest") {
		giveUp = (*sim.ManualCluster).GiveUpOldest
	}
	from := p.nodes()
	p.expect("to")
	to := p.nodes()
	return func(s *stage) {
		froms, tos := s.pick(from), s.pick(to)
		for _, i := range froms {
			for _, j := range tos {
				giveUp(s.hand, i, j)
			}
		}
	}
}

// write parses a kind of write.
func (p *parser) write() string {
	for _, w := range sim.Writes() {
		if p.accept(w) {
			return w
		}
	}
	p.wanted("a kind of write", sim.Writes()...)
	return ""
}

// arm returns a step that injects a fault at the next matching write of each selected node.
func arm(who selector, write string, action sim.WriteAction) step {
	return func(s *stage) {
		s.each(who, func(i int) { s.hand.Arm(i, sim.Armed{Write: write, Action: action}) })
	}
}

func parseCrash(p *parser) step {
	nodes := p.nodes()
	for _, at := range []struct {
		word   string
		action sim.WriteAction
	}{{"before", sim.CrashBefore}, {"after", sim.CrashAfter}} {
		if p.accept(at.word) {
			return arm(nodes, p.write(), at.action)
		}
	}
	kept := 0
	if p.accept("keeping") {
		kept = p.number("a number of writes", 1, maxTicks)
	}
	return func(s *stage) {
		s.each(nodes, func(i int) {
			if !s.hand.Look(i).Alive {
				s.fail(fmt.Errorf("%s is already down", name(i)))
				return
			}
			s.hand.Crash(i, kept)
		})
	}
}

func corrupt(h *sim.ManualCluster, i int) error {
	what, err := h.Damage(i)
	if err == nil && what == "" {
		err = errors.New("its disk is empty")
	}
	return err
}

// armed parses "WRITE of NODE".
func (p *parser) armed() (write string, who selector) {
	p.accept("next")
	write = p.write()
	p.expect("of")
	return write, p.node()
}

func parseFail(p *parser) step {
	write, who := p.armed()
	action := sim.FailWrite
	if p.accept("keeping", "it") {
		action = sim.FailButWrite
	}
	return arm(who, write, action)
}

func parseHang(p *parser) step {
	write, who := p.armed()
	return arm(who, write, sim.HangWrite)
}
