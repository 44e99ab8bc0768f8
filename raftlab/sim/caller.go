package sim

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"time"

	"coup/history"
	"coup/internal/run/runner"
	"coup/raftnode/api"
	"coup/raftnode/client"
	"coup/raftnode/fsm"
	"coup/raftnode/raft"
	"coup/raftnode/replica"
	"coup/raftnode/server"
	"coup/systems/raftnode"
	"coup/workload"
)

// A caller is the client of one workload process, for every workload except the register workload. It runs the same
// client code as tests of real nodes. Each operation runs in a coroutine, which is suspended from each request until
// the response arrives.
type caller struct {
	world  *World
	client workload.Client

	// The operation in progress.
	call   *call
	on     *coroutine
	over   bool  // it timed out or the world has ended: send nothing more
	asking *call // its latest request
	result client.Result
	err    error         // set instead of result
	ended  history.Event // its completion event
}

// A question is one request from a caller to a node.
type question struct {
	by      *caller
	node    string
	key     string
	command fsm.Command                                       // for a write
	query   func(server.Replica, func(replica.Result, error)) // for a read, instead of command
	wait    time.Duration                                     // for a watch: how long the node may wait
	stale   bool                                              // the read may return stale data
	session uint64                                            // result: the session that was opened
}

// clientOf returns the caller that performs op, or nil if op is a single request that needs no caller.
func (w *World) clientOf(op workload.Op) *caller {
	if op.Process < 0 {
		return nil
	}
	name := w.workload(op.Key)
	if name == workload.Default {
		return nil
	}
	p := w.clients.processes[op.Process]
	if p == nil {
		p = &caller{world: w}
		p.client = raftnode.WorkloadClient(name, p)
		w.clients.processes[op.Process] = p
	}
	return p
}

// begin starts an operation. The operation's own call is never sent; it only carries the deadline and the completion
// callback.
func (p *caller) begin(op workload.Op, done func(runner.Completion)) {
	w := p.world
	p.call = w.clients.add(&call{op: op, done: done, node: w.reach(raft.NodeID(op.Node)), process: p})
	p.over = false
	w.clients.expiry.push(w.now+op.Timeout(w.options.OpTimeout), p.call)
	p.on = w.clients.coroutine()
	p.on.caller = p
	p.goOn()
}

// A coroutine runs one operation after another. Coroutines are reused because growing a fresh stack would cost more
// than the operation itself.
type coroutine struct {
	caller *caller                  // owner of the current operation; nil while idle
	next   func() (*question, bool) // runs to the next request; returns nil when done
	stop   func()
	yield  func(*question) bool
}

// coroutine returns an idle coroutine, creating one if necessary.
func (c *clients) coroutine() *coroutine {
	for _, co := range c.coroutines {
		if co.caller == nil {
			return co
		}
	}
	co := new(coroutine)
	co.next, co.stop = iter.Pull(func(yield func(*question) bool) {
		co.yield = yield
		for more := true; more; more = yield(nil) {
			p := co.caller
			p.ended = p.client.Do(context.Background(), p.call.op)
		}
	})
	c.coroutines = append(c.coroutines, co)
	return co
}

// goOn resumes the operation until it sends its next request or completes.
func (p *caller) goOn() {
	w := p.world
	c := p.call
	if q, _ := p.on.next(); q != nil {
		op := c.op
		op.Key = q.key
		p.asking = w.clients.add(&call{op: op, node: w.member(raft.NodeID(q.node)), question: q})
		if !q.stale {
			p.asking.floor = w.check.BeginRead()
		}
		w.send(p.asking)
		return
	}
	p.on.caller = nil
	if p.ended.Type == history.Info {
		delete(w.clients.processes, c.op.Process) // the process is never used again
	}
	w.complete(c, p.ended)
}

// expire times out the operation and its outstanding request.
func (p *caller) expire() {
	p.over = true
	p.world.abandon(p.asking, context.DeadlineExceeded)
}

// end stops the operations that are still in progress when the world is closed.
func (c *clients) end() {
	for _, co := range c.coroutines {
		co.stop()
	}
}

// member returns the index of the node that serves requests addressed to id. If that node is lost, read-only or no
// longer a member, another member is substituted.
func (w *World) member(id raft.NodeID) int {
	at := w.find(id)
	members, _ := w.inForce()
	if members.Contains(id) && !members.IsReadOnly(id) && !w.nodes[at].lost {
		return at
	}
	all := slices.DeleteFunc(slices.Clone(members.Replicated()),
		func(id raft.NodeID) bool { return w.nodes[w.find(id)].lost })
	if len(all) == 0 {
		return at
	}
	return w.find(all[at%len(all)])
}

// begin passes the request to a node's replica.
func (q *question) begin(n *node, done func(replica.Result, error)) {
	if q.wait > 0 {
		done = n.holdWatch(q.wait, done)
	}
	if q.query != nil {
		q.query(n.replica, done)
		return
	}
	n.propose(q.command, done)
}

// roundTrip sends a request and suspends the operation until it has a result.
func (p *caller) roundTrip(q *question) (client.Result, error) {
	q.by = p
	if p.over || !p.on.yield(q) {
		p.over = true
		return client.Result{}, client.Failed(q.node, q.query == nil, client.NotSent(context.DeadlineExceeded))
	}
	return p.result, p.err
}

// by returns the metadata of a response: everything except the value.
func by(key string, r client.Result) *api.Answer {
	return &api.Answer{Key: key, Revision: r.Revision, Index: r.Index, Term: r.Term, Node: raft.NodeID(r.Node),
		Repeated: r.Repeated, Lease: r.Lease}
}

var _ raftnode.Nodes = (*caller)(nil)

// how chooses at random how a linearizable read is served.
func (p *caller) how() replica.Consistency { return p.world.operators.reads(&p.world.clients.dice) }

func (p *caller) read(node, key string, how replica.Consistency) (client.Result, error) {
	return p.roundTrip(&question{node: node, key: key, query: func(r server.Replica, done func(replica.Result, error)) {
		r.Read(key, how, done)
	}})
}

func (p *caller) Read(_ context.Context, node, key string) (client.Result, error) {
	return p.read(node, key, p.how())
}

func (p *caller) LeaseRead(_ context.Context, node, key string) (client.Result, error) {
	return p.read(node, key, replica.Lease)
}

func (p *caller) FollowerRead(_ context.Context, node, key string) (client.Result, error) {
	return p.read(node, key, replica.Follower)
}

func (p *caller) change(node string, c fsm.Command) (client.Result, error) {
	return p.roundTrip(&question{node: node, key: c.Key, command: c})
}

func (p *caller) Write(_ context.Context, node, key, value string) (client.Result, error) {
	return p.change(node, fsm.Command{Op: fsm.Write, Key: key, Value: value})
}

func (p *caller) CAS(_ context.Context, node, key, expect, value string) (client.Result, error) {
	return p.change(node, fsm.Command{Op: fsm.CAS, Key: key, Expect: expect, Value: value})
}

func (p *caller) Transact(_ context.Context, node string, t api.TransactionRequest) (api.TransactionAnswer, error) {
	return p.transact(node, t, fsm.Command{Op: fsm.Transact})
}

func (p *caller) transact(node string, body api.TransactionRequest, c fsm.Command) (api.TransactionAnswer, error) {
	t, err := server.Transaction(body)
	if err != nil {
		return api.TransactionAnswer{}, err
	}
	c.Value = t.Encode()
	r, err := p.change(node, c)
	if err != nil {
		return api.TransactionAnswer{}, err
	}
	answer, err := server.Transacted(r.Value, by("", r))
	if answer.Succeeded {
		p.world.reached.Transactions++
	}
	return answer, err
}

// pageBytes is the maximum size of one page of a key listing, in bytes.
const pageBytes = 1 << 20

func span(r client.Range) fsm.Span {
	if r.Prefix != "" {
		return fsm.Prefixed(r.Prefix)
	}
	return fsm.Span{From: r.From, To: r.To}
}

func (p *caller) list(q *question) (api.KeyList, error) {
	r, err := p.roundTrip(q)
	if err != nil {
		return api.KeyList{}, err
	}
	page, err := server.KeyList(r.Value, by("", r))
	if !page.More {
		p.world.reached.Listings++
	}
	return page, err
}

func (p *caller) Keys(_ context.Context, node string, r client.Range, limit int) (api.KeyList, error) {
	what := replica.Keys{Span: span(r), Limit: limit, Bytes: pageBytes}
	return p.list(&question{node: node, key: cmp.Or(r.Prefix, r.From), query: server.ListKeys(what, false, p.how())})
}

func (p *caller) FollowerKeys(_ context.Context, node string, r client.Range, limit int) (api.KeyList, error) {
	what := replica.Keys{Span: span(r), Limit: limit, Bytes: pageBytes}
	return p.list(&question{node: node, key: r.Prefix, query: server.ListKeys(what, false, replica.Follower)})
}

func (p *caller) MoreKeys(_ context.Context, node string, before api.KeyList, limit int) (api.KeyList, error) {
	what := replica.Keys{Listing: before.Listing, After: before.Keys[len(before.Keys)-1].Key,
		Limit: limit, Bytes: pageBytes}
	return p.list(&question{node: node, query: server.ListKeys(what, true, 0), stale: true})
}

// patience is how long a node holds a watch open, unless it has a request timeout (clients.bound).
const patience = 3 * time.Second

func (p *caller) Changes(_ context.Context, node string, r client.Range, after uint64) (api.Changes, error) {
	wait := cmp.Or(p.world.clients.bound*3/4, patience)
	watch := func(to server.Replica, done func(replica.Result, error)) { to.Watch(span(r), after, wait, done) }
	told, err := p.roundTrip(&question{node: node, key: r.Prefix, stale: true, wait: wait, query: watch})
	if err != nil {
		return api.Changes{}, err
	}
	changes, err := server.Changes(told.Value, by("", told))
	p.world.reached.Watched += len(changes.Changes)
	return changes, err
}

func (p *caller) List(_ context.Context, node, list string) (api.List, error) {
	var found fsm.List
	r, err := p.roundTrip(&question{node: node, key: list, query: server.ReadList(list, false, p.how(), &found)})
	if err != nil {
		return api.List{}, err
	}
	return server.List(found, by(list, r)), nil
}

func (p *caller) Open(_ context.Context, node string, ttl time.Duration) (raftnode.Session, error) {
	q := &question{node: node, command: fsm.Command{Op: fsm.OpenSession, TTL: uint64(ttl.Milliseconds())}}
	if _, err := p.roundTrip(q); err != nil {
		return nil, err
	}
	return &simulatedSession{process: p, id: q.session}, nil
}

// A simulatedSession is a client session opened by a caller.
type simulatedSession struct {
	process  *caller
	id       uint64
	sequence uint64 // sequence number of the latest command
}

func (s *simulatedSession) ID() uint64 { return s.id }

// command returns the session's next command. It acknowledges all earlier commands, which either have been answered or
// never will be.
func (s *simulatedSession) command(op fsm.Op) fsm.Command {
	s.sequence++
	return fsm.Command{Op: op, Session: s.id, Sequence: s.sequence, Acked: s.sequence - 1}
}

func (s *simulatedSession) Enlist(_ context.Context, node, list, value string) (client.Result, error) {
	c := s.command(fsm.Enlist)
	c.Key, c.Value = list, value
	return s.process.change(node, c)
}

func (s *simulatedSession) Transact(_ context.Context, node string,
	t api.TransactionRequest) (api.TransactionAnswer, error) {
	return s.process.transact(node, t, s.command(fsm.Transact))
}

func (s *simulatedSession) Close(_ context.Context, node string) error {
	_, err := s.process.change(node, fsm.Command{Op: fsm.CloseSession, Session: s.id})
	return err
}
