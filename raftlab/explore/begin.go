package explore

import (
	"errors"
	"fmt"
	"strings"

	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
	"coup/raftnode/raft/invariant"
	"coup/raftnode/raft/quorum"
)

// begin builds the initial state of the search. It elects the first node and adds the learners, delivering all messages
// in order, and then creates the stranded commands. prologue expresses the same steps as a scenario.
func (w *worker) begin() (*state, error) {
	x, s := w.world, &state{}
	check := w.check
	check.Reset()
	b := x.bounds
	for place, id := range x.names {
		d := &disk{}
		if place < b.Voters {
			d.base.Configuration = raft.Configuration{Voters: quorum.NewMajority(x.names[:b.Voters]...)}
		}
		n, err := x.start(uint8(place), d)
		if err != nil {
			return nil, err
		}
		s.nodes[place] = n
		w.seats[place] = seat{x.nodes.at(n).core, platter{d}}
		if err := check.Start(id, &w.seats[place], &w.seats[place].platter); err != nil {
			return nil, err
		}
	}
	var flying []uint32
	var failure error // once set, all later steps are skipped
	happens := func(place uint8, e event) {
		if failure != nil {
			return
		}
		f := w.effect(s.nodes[place], e)
		if failure = f.broken; failure != nil {
			return
		}
		s.nodes[place] = f.next
		is := x.nodes.at(f.next)
		w.seats[place] = seat{is.core, platter{is.disk}}
		flying = append(flying, f.out...)
	}
	step := func(place uint8) {
		if failure == nil {
			failure = check.Step(x.names[place])
		}
	}
	settle := func() {
		for len(flying) > 0 && failure == nil {
			l := x.messages.at(flying[0])
			e := eventOf(deliver, flying[0])
			flying = flying[1:]
			happens(l.to, e)
			for place, id := range x.names {
				if d := w.seats[place].platter; failure == nil && d.Vote() != "" {
					failure = check.Sent(id, invariant.Promise{Term: d.Term(), VoteFor: d.Vote()})
				}
			}
			step(l.to)
		}
	}
	happens(0, eventOf(timeout, 0))
	settle()
	if len(x.names) > b.Voters {
		var add []confchange.Change
		for _, l := range x.names[b.Voters:] {
			add = append(add, confchange.Change{Op: confchange.AddLearner, Node: l})
		}
		x.changes = append(x.changes, add)
		happens(0, eventOf(change, uint32(len(x.changes)-1)))
		settle()
		x.changes = x.changes[:len(x.changes)-1]
	}
	if b.Stranded > 0 {
		for i := range b.Stranded + 1 {
			happens(0, eventOf(request, 0))
			step(0)
			arriving := flying
			if i > 0 {
				arriving = nil
			}
			for _, l := range arriving {
				to := x.messages.at(l).to
				happens(to, eventOf(deliver, l))
				step(to)
			}
			flying = nil
		}
	}
	if failure != nil {
		return nil, failure
	}
	if core := x.nodes.at(s.nodes[0]).core; !core.Leads() || core.Commit() == 0 {
		return nil, errors.New("explore: the first node was not elected, although there are no faults")
	}
	for i, n := range b.counts() {
		s.left |= uint64(n) << (4 * i)
	}
	s.past = x.keepPast(check.Past())
	x.total(s)
	return s, nil
}

// prologue returns the scenario lines that lead to the initial state of the search.
func (b Bounds) prologue() string {
	text := fmt.Sprintf("cluster of %d with heartbeatTicks 1", b.Voters)
	if b.AppendBytes > 0 {
		text += fmt.Sprintf(", appendBytes %d", b.AppendBytes)
	}
	text += "\ncampaign 0\ndeliver all\n"
	var learners []string
	for i := range b.Learners {
		learners = append(learners, fmt.Sprint(b.Voters+i))
		text += fmt.Sprintf("new raft-%d\n", b.Voters+i)
	}
	if b.Learners > 0 {
		text += fmt.Sprintf("client add %s as learner\ndeliver all\n", strings.Join(learners, ","))
	}
	if b.Stranded > 0 {
		text += "client x at 0\ndeliver all append\ndrop all append-reply\n" + strings.Repeat("client x at 0\n",
			b.Stranded) + "drop all append\n"
	}
	return text
}
