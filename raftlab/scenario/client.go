package scenario

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/raftnode/api"
	"coup/raftnode/fsm"
	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
	"coup/raftnode/replica"
)

// anybody is the name of the default client.
const anybody = "client"

// dataKey is the key written by a command that gives only a value.
const dataKey = "data"

// A client sends requests to the cluster.
type client struct {
	name    string
	waiting []*response
	last    *response

	session  uint64
	sequence uint64
	acked    uint64        // all commands up to this sequence number are answered
	commands []fsm.Command // the session's commands or, without a session, the latest one
	told     uint64        // index up to which its watches have reported changes
	page     api.KeyList   // latest page of keys received
}

// A response tracks a client request and, once done is set, holds its result.
type response struct {
	node    int
	process int // which of the node's processes received the request
	what    string
	done    bool
	result  replica.Result
	err     error
}

func (s *stage) newClient(name string) {
	s.clients = append(s.clients, &client{name: name})
}

// errLost fails a request when the process that received it exits.
var errLost = errors.New("connection lost: the outcome is unknown")

// refusal returns why a request failed or has an unknown outcome, or "" if it succeeded.
func (r *response) refusal() string {
	return cmp.Or(reason(r.err), refusals[r.result.Code])
}

// outcome formats the response for display.
func (r *response) outcome() string {
	switch refusal := r.refusal(); {
	case refusal != "":
		return refusal
	case strings.HasPrefix(r.what, "read"), strings.HasPrefix(r.what, "watch"):
		return text(r.result.Value).String()
	}
	return "ok"
}

// refusals describes the codes with which the state machine rejects a committed command.
var refusals = map[fsm.Code]string{
	fsm.Mismatch: "mismatch: the key holds another value", fsm.SessionExpired: "session expired",
	fsm.SequenceForgotten: "sequence forgotten",
	fsm.Forgotten:         "forgotten: some of the changes are no longer stored",
	fsm.NoSession:         "the session is not open",
	fsm.Full:              "full: the session has reached its limit",
	fsm.Overloaded:        "overloaded: there are too many sessions, or they hold too much",
	fsm.TooMuch:           "too much: it would remove too many keys, or read too much",
}

// hangUp fails the requests whose process has exited.
func (s *stage) hangUp() {
	for i, c := range s.clients {
		for _, r := range slices.Clone(c.waiting) {
			if n := s.hand.Look(r.node); !n.Alive || n.Processes != r.process {
				s.answered(i, r, replica.Result{}, errLost)
			}
		}
	}
}

func (s *stage) answered(who int, r *response, result replica.Result, err error) {
	c := s.clients[who]
	if r.done {
		return
	}
	r.done, r.result, r.err = true, result, err
	c.waiting = slices.DeleteFunc(c.waiting, func(w *response) bool { return w == r })
	c.last, s.lastClient = r, who
	s.hand.Answer(c.name, r.node, r.what+": "+r.outcome())
	if s.heard != nil {
		s.heard(who, r)
	}
}

// request sends a request to a node. If the node rejects it immediately, the statement fails.
func (s *stage) request(who, node int, what string, send func(done func(replica.Result, error)) error) {
	c := s.clients[who]
	r := &response{node: node, process: s.hand.Look(node).Processes, what: what}
	s.hand.Request(c.name, node, what)
	c.waiting = append(c.waiting, r)
	s.send(who, r, send)
	if r.done {
		s.fail(r.err)
	}
}

// send sends a request. If the leader has not yet committed an entry of its term, the request is retried at the next
// tick, unless the statement is expected to fail.
func (s *stage) send(who int, r *response, send func(done func(replica.Result, error)) error) {
	err := send(func(result replica.Result, err error) {
		if errors.Is(err, raft.ErrNotReady) && !s.trying {
			s.deferred = append(s.deferred, func() {
				if !r.done {
					s.send(who, r, send)
				}
			})
			return
		}
		s.answered(who, r, result, err)
	})
	if err != nil {
		s.answered(who, r, replica.Result{}, fmt.Errorf("%s: %w", name(r.node), err))
	}
}

// target returns the node to send a request to: the given one or, by default, the leader.
func (s *stage) target(at *selector) int {
	if at != nil {
		return s.one(*at)
	}
	leader := s.leader()
	if leader < 0 {
		s.fail(errors.New("there is no leader to send the request to; name a node with: at NODE"))
	}
	return leader
}

// operations lists the first word of each client operation.
var operations = []string{"write", "cas", "delete", "read", "add", "remove", "promote", "demote", "transfer", "step",
	"snapshot", "truncate", "open", "close", "retry", "if", "enlist", "delist", "watch"}

func isOperation(word string) bool { return slices.Contains(operations, word) }

// An operation sends one request from the client who to a node.
type operation func(s *stage, who, node int)

func parseClient(p *parser) step {
	who := 0
	p.offer(p.clients[1:]...)
	if i := slices.Index(p.clients, p.next()); i > 0 {
		who = i
		p.at++
	}
	var asks []operation
	if isOperation(p.next()) {
		asks = append(asks, p.operation())
	} else {
		for p.more() && !p.peek("at") && !p.peek("expecting") {
			asks = append(asks, command(fsm.Command{Op: fsm.Write, Key: dataKey, Value: p.word("a command")}))
		}
	}
	if len(asks) == 0 {
		return p.wanted("a command or an operation", operations...)
	}
	at := p.where()
	return func(s *stage) {
		for _, ask := range asks {
			if node := s.target(at); s.err == nil {
				ask(s, who, node)
			}
		}
	}
}

// where parses an optional "at NODE".
func (p *parser) where() *selector {
	if !p.accept("at") {
		return nil
	}
	at := p.node()
	return &at
}

func (p *parser) operation() operation {
	op := p.word("an operation")
	switch op {
	case "write":
		all := p.writes(op)
		if len(all) > 1 || all[0].lives {
			return transaction(nil, all)
		}
		return command(fsm.Command{Op: fsm.Write, Key: all[0].Key, Value: all[0].Value})
	case "if":
		return p.conditional()
	case "watch":
		return p.watch()
	case "enlist":
		return command(fsm.Command{Op: fsm.Enlist, Key: p.word("a list"), Value: p.word("a value")})
	case "delist":
		return command(fsm.Command{Op: fsm.Delist, Key: p.word("a list")})
	case "cas":
		return command(fsm.Command{Op: fsm.CAS, Key: p.word("a key"), Expect: p.word("the expected value"),
			Value: p.word("the new value")})
	case "delete":
		all := p.writes(op)
		if len(all) > 1 {
			return transaction(nil, all)
		}
		return command(fsm.Command{Op: fsm.Delete, Key: all[0].Key})
	case "read":
		return p.read()
	case "transfer":
		p.expect("to")
		to := p.node()
		return order("transfer to "+to.String(), func(s *stage, r *replica.Replica) error {
			i := s.one(to)
			if err := s.wrong(); err != nil {
				return err
			}
			return r.Transfer(raft.NodeID(name(i)))
		})
	case "step":
		p.expect("down")
		return order("step down", func(_ *stage, r *replica.Replica) error { return r.StepDown() })
	case "snapshot":
		return order("snapshot", func(_ *stage, r *replica.Replica) error { return r.TakeSnapshot() })
	case "truncate":
		return order("truncate", func(_ *stage, r *replica.Replica) error { return r.Truncate() })
	case "open":
		return p.openSession()
	case "close":
		p.expect("session")
		return closeSession
	case "retry":
		which := 0
		if p.isNumber() {
			which = p.number("the number of a command in the session", 1, maxTicks)
		}
		return retry(which)
	}
	p.at--
	return p.changes()
}

// command returns an operation that sends c, within the client's session if it has one.
func command(c fsm.Command) operation {
	return func(s *stage, who, node int) {
		cl := s.clients[who]
		sent := c
		if cl.session == 0 && (c.Op == fsm.Enlist || c.Op == fsm.Delist) {
			s.fail(fmt.Errorf("%s has no session", cl.name))
			return
		}
		if cl.session > 0 {
			cl.sequence++
			sent.Session, sent.Sequence, sent.Acked = cl.session, cl.sequence, cl.acked
		}
		if sent.Sequence <= 1 {
			cl.commands = nil
		}
		cl.commands = append(cl.commands, sent)
		s.propose(who, node, sent)
	}
}

// learnKey records that a key was written.
func (s *stage) learnKey(key string) {
	if i, known := slices.BinarySearch(s.keys, key); !known && key != "" {
		s.keys = slices.Insert(s.keys, i, key)
	}
}

func (s *stage) propose(who, node int, c fsm.Command) {
	cl := s.clients[who]
	if c.Op != fsm.Enlist && c.Op != fsm.Delist {
		s.learnKey(c.Key)
	}
	s.request(who, node, asks(c), func(done func(replica.Result, error)) error {
		return s.hand.Propose(node, c, func(r replica.Result, err error) {
			switch {
			case err != nil:
			case c.Op == fsm.OpenSession:
				cl.session, cl.sequence, cl.acked = r.Session, 0, 0
			case c.Op == fsm.CloseSession:
				cl.session = 0
			case c.Sequence == cl.acked+1 && r.Code != fsm.SessionExpired:
				cl.acked = c.Sequence
			}
			if c.Op == fsm.Transact && err == nil {
				r, err = transacted(r)
			}
			done(r, err)
		})
	})
}

// commandWords are the display names of commands.
var commandWords = map[fsm.Op]string{fsm.Write: "write", fsm.CAS: "cas", fsm.Delete: "delete", fsm.Enlist: "enlist",
	fsm.Delist: "delist", fsm.Transact: "transaction", fsm.OpenSession: "open session", fsm.CloseSession: "close session",
	fsm.Clock: "clock"}

// asks formats a command for display.
func asks(c fsm.Command) string {
	text := commandWords[c.Op]
	switch c.Op {
	case fsm.Write, fsm.Enlist:
		text += " " + c.Key + " " + c.Value
	case fsm.CAS:
		text += " " + c.Key + " " + c.Expect + " " + c.Value
	case fsm.Delete, fsm.Delist:
		text += " " + c.Key
	}
	return text
}

// retry returns an operation that resends an earlier command unchanged. The argument is the command's position in the
// session, or 0 for the latest.
func retry(which int) operation {
	return func(s *stage, who, node int) {
		c := s.clients[who]
		switch sent := len(c.commands); {
		case sent == 0:
			s.fail(fmt.Errorf("%s has sent no command", c.name))
		case which > sent:
			s.fail(fmt.Errorf("%s has sent only %d commands in its session", c.name, sent))
		default:
			s.propose(who, node, c.commands[cmp.Or(which, sent)-1])
		}
	}
}

// defaultTTL is the default idle timeout of a client session, in ticks.
const defaultTTL = 1000

func (p *parser) openSession() operation {
	p.expect("session")
	ttl := defaultTTL
	if p.accept("for") {
		ttl = p.number("a number of ticks", 1, maxTicks)
		if !p.accept("tick") && !p.accept("ticks") {
			p.wanted("ticks", "ticks")
		}
	}
	return func(s *stage, who, node int) {
		s.propose(who, node, fsm.Command{Op: fsm.OpenSession, TTL: uint64(ttl) * uint64(tickLength/time.Millisecond)})
	}
}

func closeSession(s *stage, who, node int) {
	c := s.clients[who]
	if c.session == 0 {
		s.fail(fmt.Errorf("%s has no session", c.name))
		return
	}
	s.propose(who, node, fsm.Command{Op: fsm.CloseSession, Session: c.session})
}

func (p *parser) read() operation {
	if p.accept("keys", "under") {
		return p.page(p.word("a key prefix"), false)
	}
	if p.accept("more", "keys") {
		return p.page("", true)
	}
	key := dataKey
	if p.more() && !p.peek("at") && !p.peek("by") && !p.peek("stale") && !p.peek("expecting") {
		key = p.word("a key")
	}
	how := replica.Linearizable
	switch {
	case p.accept("by", "lease"):
		how = replica.Lease
	case p.accept("by", "follower"):
		how = replica.Follower
	case p.accept("stale"):
		return func(s *stage, who, node int) {
			s.request(who, node, "read "+key+" stale",
				func(done func(replica.Result, error)) error { return s.hand.Stale(node, key, done) })
		}
	case p.peek("by"):
		p.at++
		p.wanted("a read mode: by lease or by follower", "lease", "follower")
	}
	return func(s *stage, who, node int) {
		s.request(who, node, "read "+key,
			func(done func(replica.Result, error)) error { return s.hand.Read(node, key, how, done) })
	}
}

// order returns an operation that gives a node an admin command.
func order(what string, give func(*stage, *replica.Replica) error) operation {
	return func(s *stage, who, node int) {
		s.request(who, node, what, func(done func(replica.Result, error)) error {
			return s.hand.Order(node, func(r *replica.Replica) error { return give(s, r) },
				func(err error) { done(replica.Result{}, err) })
		})
	}
}

// A change is one parsed part of a membership change.
type change struct {
	op    confchange.Op
	nodes selector
}

// changes parses a membership change. Parts joined by "and" form one request.
func (p *parser) changes() operation {
	var asked []change
	for {
		c := change{op: confchange.Op(p.word("add, remove, promote or demote"))}
		switch c.op {
		case confchange.Add, confchange.Remove, confchange.Promote, confchange.Demote:
		default:
			p.at--
			p.wanted("add, remove, promote or demote", "add", "remove", "promote", "demote")
		}
		c.nodes = p.nodes()
		if c.op == confchange.Add && p.accept("as") {
			switch {
			case p.accept("learner"):
				c.op = confchange.AddLearner
			case p.accept("read-only"):
				c.op = confchange.AddReadOnly
			default:
				p.wanted("learner or read-only", "learner", "read-only")
			}
		}
		asked = append(asked, c)
		if !p.accept("and") {
			break
		}
	}
	return func(s *stage, who, node int) {
		var changes []confchange.Change
		for _, a := range asked {
			for _, id := range s.ids(a.nodes) {
				changes = append(changes, confchange.Change{Op: a.op, Node: id})
			}
		}
		if s.err == nil {
			s.request(who, node, fmt.Sprint(changes),
				func(done func(replica.Result, error)) error { return s.hand.Change(node, changes, done) })
		}
	}
}
