package scenario

import (
	"errors"
	"fmt"
	"strings"

	"coup/raftnode/fsm"
	"coup/raftnode/replica"
)

// written is one parsed write or delete in a transaction.
type written struct {
	fsm.Action
	lives bool // the key is bound to the client's session
}

// writes parses the writes and deletes of one request. The first verb has already been consumed.
func (p *parser) writes(verb string) (all []written) {
	for {
		one := written{Do: fsm.Put}
		one.Key = p.word("a key")
		switch verb {
		case "write":
			one.Value = p.word("a value")
			one.lives = p.accept("with", "session")
		case "delete":
			one.Do = fsm.Remove
		}
		if all = append(all, one); !p.accept("and") {
			return all
		}
		verb = p.change()
	}
}

// change parses the verb that starts a part of a transaction.
func (p *parser) change() string {
	for _, verb := range []string{"write", "delete"} {
		if p.accept(verb) {
			return verb
		}
	}
	p.wanted("write or delete", "write", "delete")
	return ""
}

// conditional parses the rest of a transaction that starts with "if".
func (p *parser) conditional() operation {
	var conditions []fsm.Compare
	for {
		c := fsm.Compare{Key: p.word("a key"), What: fsm.RevisionIs}
		p.expect("is")
		if !p.accept("none") {
			c.What, c.Value = fsm.ValueIs, p.word("a value, or none")
		}
		if conditions = append(conditions, c); !p.accept("and") {
			break
		}
	}
	p.expect("then")
	return transaction(conditions, p.writes(p.change()))
}

// transaction returns an operation that performs all the writes atomically if all the conditions hold.
func transaction(conditions []fsm.Compare, all []written) operation {
	return func(s *stage, who, node int) {
		t := fsm.Transaction{If: conditions}
		for _, one := range all {
			if one.lives {
				if one.Session = s.clients[who].session; one.Session == 0 {
					s.fail(fmt.Errorf("%s has no session to bind %s to", s.clients[who].name, one.Key))
					return
				}
			}
			s.learnKey(one.Key)
			t.Then = append(t.Then, one.Action)
		}
		command(fsm.Command{Op: fsm.Transact, Value: t.Encode()})(s, who, node)
	}
}

// transacted converts a transaction's result to the form of a write's result. A failed condition becomes fsm.Mismatch.
func transacted(r replica.Result) (replica.Result, error) {
	if r.Code != fsm.OK {
		return r, nil
	}
	o, err := fsm.DecodeOutcome(r.Value)
	if r.Value = ""; !o.Held {
		r.Code = fsm.Mismatch
	}
	return r, err
}

// longestWatch is the timeout of a watch, in ticks.
const longestWatch = 1000

// watch parses a request to watch a key.
func (p *parser) watch() operation {
	key := p.word("a key")
	after := -1
	if p.accept("after") {
		after = p.number("the index of an entry", 0, maxTicks)
	}
	return func(s *stage, who, node int) {
		c := s.clients[who]
		from := c.told
		if after >= 0 {
			from = uint64(after)
		}
		s.request(who, node, "watch "+key, func(done func(replica.Result, error)) error {
			return s.hand.Watch(node, fsm.Span{From: key, To: key + "\x00"}, from, longestWatch*tickLength,
				func(r replica.Result, err error) {
					if err == nil && r.Code == fsm.OK {
						c.told = r.Revision
						r.Value, err = events(r.Value)
					}
					done(r, err)
				})
		})
	}
}

// events formats the changes in a watch response for display.
func events(encoded string) (string, error) {
	found, err := fsm.DecodeEvents(encoded)
	if err != nil {
		return "", errors.New("the response to a watch is malformed")
	}
	var all []string
	for _, e := range found.Events {
		if e.Deleted {
			e.Value = "deleted"
		}
		all = append(all, e.Value)
	}
	return strings.Join(all, " "), nil
}

// items returns the values of a list, in order.
func items(s *stage, i int, name string) (value, error) {
	n, err := s.running(i)
	if err != nil {
		return value{}, err
	}
	var found []string
	for _, item := range n.List(name).Items {
		found = append(found, item.Value)
	}
	return list(found), nil
}
