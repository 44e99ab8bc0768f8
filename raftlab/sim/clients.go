package sim

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"coup/history"
	"coup/internal/run/runner"
	"coup/raftnode/actionlog"
	"coup/raftnode/api"
	"coup/raftnode/client"
	"coup/raftnode/fsm"
	"coup/raftnode/raft"
	"coup/raftnode/replica"
	"coup/raftnode/server"
	"coup/systems/raftnode"
	"coup/workload"
)

// clients holds the state of the run's clients. Network partitions do not affect their connections to the nodes. A
// connection has latency, and breaks when the node's process exits.
type clients struct {
	dice     dice
	bound    time.Duration // request timeout on the nodes; 0 for none
	document int           // one register in this many is stored as a document; 0 for none
	patient  bool
	calls    []*call // in progress, by slot; nil for a free slot
	free     []int
	expiry   deadlines[*call]
	served   deadlines[served] // deadlines that enforce bound

	processes  map[int]*caller // clients of multi-request operations, by process number
	coroutines []*coroutine    // run those operations
}

// A call is an operation or request in progress.
type call struct {
	slot  int
	over  bool
	op    workload.Op
	done  func(runner.Completion)
	node  int  // index of the node contacted last
	taken bool // the node has received the request
	hops  int
	floor uint64 // for a read: the lowest index that it may observe
	how   replica.Consistency

	process  *caller   // set if the call stands for a caller's whole operation and is never sent
	question *question // set for a caller's request; nil if op describes the request
}

func (c *call) isOver() bool { return c.over }

// served is a call that a node has started to handle.
type served struct {
	*call
	by *node
}

// Patient is an operation timeout long enough for a client to receive late responses. It exceeds the time needed for an
// election followed by a snapshot transfer.
const Patient = 8 * time.Second

func newClients(o Options) clients {
	bounds := newDice(o.Seed, "requests")
	c := clients{dice: newDice(o.Seed, "clients"), processes: make(map[int]*caller)}
	c.patient = o.OpTimeout >= Patient
	if c.bound = pick(&bounds, 0, 150*time.Millisecond, 400*time.Millisecond); c.patient {
		c.bound = 0
	}
	if one := pick(&bounds, 0, 2, 2, 4, 4); slices.Contains(o.Trouble, "operator") {
		c.document = one
	}
	return c
}

// workload returns the name of the workload that applies to a key. In the register workload some keys are documents,
// whose clients use transactions, lists and watches.
func (w *World) workload(key string) string {
	if name := cmp.Or(w.options.Workload, workload.Default); name != workload.Default {
		return name
	}
	if one := w.clients.document; one > 0 && int(key[len(key)-1])%one == 0 {
		return workload.Documents
	}
	return workload.Default
}

// resent is the retransmission delay on a patient client's connection. Other clients have timed out by then.
const resent = 300 * time.Millisecond

func (c *clients) latency(w *World) time.Duration {
	return c.dice.between(w.ambientFault.latency/8, w.ambientFault.latency)
}

// Submit implements runner.World.
func (w *World) Submit(op workload.Op, done func(runner.Completion)) {
	w.reached.Operations++
	if p := w.clientOf(op); p != nil {
		p.begin(op, done)
		return
	}
	w.submit(op, w.operators.reads(&w.clients.dice), done)
}

// submit starts an operation. For a read, how selects the read mode.
func (w *World) submit(op workload.Op, how replica.Consistency, done func(runner.Completion)) {
	asked, floor := w.reach(raft.NodeID(op.Node)), w.check.BeginRead()
	c := w.clients.add(&call{op: op, done: done, node: asked, floor: floor, how: how})
	w.clients.expiry.push(w.now+op.Timeout(w.options.OpTimeout), c)
	w.send(c)
}

// add registers a call and assigns it a slot.
func (c *clients) add(x *call) *call {
	if last := len(c.free) - 1; last >= 0 {
		x.slot, c.free = c.free[last], c.free[:last]
		c.calls[x.slot] = x
	} else {
		x.slot, c.calls = len(c.calls), append(c.calls, x)
	}
	return x
}

// forget marks a call as finished and frees its slot.
func (c *clients) forget(x *call) {
	x.over, c.calls[x.slot], c.free = true, nil, append(c.free, x.slot)
}

// send schedules the arrival of a request at its target node.
func (w *World) send(c *call) {
	c.taken = false
	took := w.clients.latency(w)
	if w.clients.dice.hit(w.ambientFault.loss) {
		if !w.clients.patient {
			return
		}
		took += resent
	}
	w.after(took, func() { w.arriveRequest(c) })
}

// reach returns the index of the node that a client contacts for id. Clients know only the initial nodes. Once none of
// those is a voter, they are directed to the current voters.
func (w *World) reach(id raft.NodeID) int {
	members, _ := w.inForce()
	for _, n := range w.nodes[:w.options.Nodes] {
		if members.IsVoter(n.id) {
			return w.find(id)
		}
	}
	return w.standIn(w.find(id), members.Voters)
}

// standIn returns the voter to contact instead of a node that is no longer one. It avoids voters whose disks are lost,
// since they never respond.
func (w *World) standIn(asked int, voters []raft.NodeID) int {
	if left := w.present(voters); len(left) > 0 {
		voters = left
	}
	return w.find(voters[asked%len(voters)])
}

func (w *World) arriveRequest(c *call) {
	if c.over {
		return
	}
	if quietUntil := w.eclipses.quietUntil; quietUntil > w.now && c.effect() && c.op.Process >= 0 {
		w.after(quietUntil-w.now+w.clients.latency(w), func() { w.arriveRequest(c) })
		return
	}
	w.trace.mix(uint64(w.now))
	n := w.nodes[c.node]
	if !n.alive() {
		w.disconnect(c, errRefused)
		return
	}
	c.taken = true
	w.options.Script.serves(n, c)
	w.has(n, func() { w.serve(n, c) })
}

// serve makes a node handle a request.
func (w *World) serve(n *node, c *call) {
	if c.over {
		return // the client has given up
	}
	if w.log != nil {
		w.logAction(n, actionlog.Action{Kind: actionlog.Request, Client: clientName(c.op.Process), Text: asks(c.op)})
	}
	if w.clients.bound > 0 && !w.byHand() {
		w.clients.served.push(w.now+w.clients.bound, served{c, n})
	}
	key, read, asked := c.op.Key, !c.effect(), c.question
	done := func(r replica.Result, err error) {
		if read && err == nil {
			w.countRead(n, r.Lease)
		}
		if asked != nil {
			asked.session = r.Session
		}
		answer, refusal := server.Outcome(n.id, key, read, r, err)
		n.tells(func() { w.answer(c, answer, refusal) })
	}
	if read && (asked == nil || !asked.stale) {
		done = n.judging(done)
	}
	if asked != nil {
		asked.begin(n, done)
	} else if command, changes := c.command(); changes {
		n.propose(command, done)
	} else {
		n.reading++
		n.replica.Read(c.op.Key, c.how, func(r replica.Result, err error) {
			n.reading--
			done(r, err)
		})
	}
}

// propose submits a command to the node's replica and checks the error, even if the client is no longer waiting. The
// node may report the command as superseded only if another entry has replaced it, and may report overload only while
// it has uncommitted entries.
func (n *node) propose(c fsm.Command, done func(replica.Result, error)) {
	var index, term uint64
	index, term = n.replica.Propose(c, func(r replica.Result, err error) {
		if errors.Is(err, replica.ErrSuperseded) {
			n.world.broken(n.world.check.Superseded(n.id, index, term))
		}
		if k := n.replica.Core(); errors.Is(err, raft.ErrOverloaded) && k.Commit() == k.LastIndex() {
			n.world.fail("L2", "%s rejects a command as overloaded, although its whole log is committed", n.id)
		}
		done(r, err)
	})
}

// giveUp makes a node respond that a request has timed out. The request may still take effect.
func (w *World) giveUp(s served) {
	c, n := s.call, s.by
	if !c.taken || w.nodes[c.node] != n || !n.alive() || n.frozen || n.stalled {
		return
	}
	w.reached.GivenUp++
	_, refusal := server.Outcome(n.id, c.op.Key, !c.effect(), replica.Result{}, server.Unanswered(false, true))
	w.answer(c, nil, refusal)
}

// command returns the call's state machine command. For a read, changes is false.
func (c *call) command() (command fsm.Command, changes bool) {
	if c.question != nil {
		return c.question.command, c.question.query == nil
	}
	switch value := c.op.Value.(type) {
	case history.Int:
		return fsm.Command{Op: fsm.Write, Key: c.op.Key, Value: text(int64(value))}, true
	case history.Pair:
		return fsm.Command{Op: fsm.CAS, Key: c.op.Key, Expect: text(value[0]), Value: text(value[1])}, true
	}
	return fsm.Command{}, false
}

func text(v int64) string { return strconv.FormatInt(v, 10) }

// answer schedules the arrival of a response or an error at the client.
func (w *World) answer(c *call, answer *api.Answer, refusal *api.Error) {
	w.after(w.clients.latency(w), func() { w.arriveAnswer(c, answer, refusal) })
}

// arriveAnswer completes a call, or redirects it to the leader.
func (w *World) arriveAnswer(c *call, answer *api.Answer, refusal *api.Error) {
	if c.over || !w.clients.patient && w.clients.dice.hit(w.ambientFault.loss) {
		return
	}
	w.trace.mix(uint64(w.now))
	if answer != nil {
		w.trace.mix(answer.Index<<32 ^ answer.Revision)
		if c.effect() {
			w.check.Acknowledged(answer.Revision)
		} else {
			w.broken(w.check.AnswerRead(c.floor, answer.Index))
		}
		w.end(c, client.Answered(*answer, true), nil)
		return
	}
	refused := client.Refused(string(w.nodes[c.node].id), c.effect(), server.StatusOf(refusal), *refusal)
	if leader := w.find(raft.NodeID(refused.Elsewhere())); leader >= 0 && c.hops < client.DefaultRedirects {
		c.node = leader
		c.hops++
		w.send(c)
		return
	}
	if absent, ok := refused.Absent(); ok && !c.effect() {
		w.broken(w.check.AnswerRead(c.floor, absent.Index))
		w.end(c, absent, nil)
		return
	}
	w.end(c, client.Result{}, refused)
}

// effect reports whether the call is a write.
func (c *call) effect() bool {
	if c.question != nil {
		return c.question.query == nil
	}
	return c.op.F != history.Read
}

// Client connection errors.
var (
	errRefused = client.NotSent(errors.New("connection refused"))
	errReset   = errors.New("connection reset by peer")
)

// disconnect fails a call with a connection error after the network latency, unless the request has moved on by then.
func (w *World) disconnect(c *call, err error) {
	taken := c.taken
	w.after(w.clients.latency(w), func() {
		if !c.over && c.taken == taken {
			w.abandon(c, err)
		}
	})
}

// hangUp resets the connections of the calls that a dead node had received.
func (w *World) hangUp(n *node) {
	for _, c := range w.clients.calls {
		if c != nil && c.taken && c.node == n.index {
			w.disconnect(c, errReset)
		}
	}
}

func (w *World) expireCall(c *call) {
	if c.process != nil {
		c.process.expire()
		return
	}
	w.abandon(c, context.DeadlineExceeded)
}

// abandon fails a call that received no complete response.
func (w *World) abandon(c *call, err error) {
	w.end(c, client.Result{}, client.Failed(string(w.nodes[c.node].id), c.effect(), err))
}

// end finishes a call: it completes the operation, or resumes the caller that sent the request.
func (w *World) end(c *call, r client.Result, err error) {
	if c.question == nil {
		w.complete(c, raftnode.Complete(c.op, r, err))
		return
	}
	p := c.question.by
	w.clients.forget(c)
	p.result, p.err = r, err
	p.goOn()
}

// complete records the completion of an operation and reports it to the runner.
func (w *World) complete(c *call, e history.Event) {
	e.Time = w.now
	done, asked := c.done, w.nodes[c.node]
	w.trace.mix(uint64(w.now) ^ uint64(e.Type[0])<<56)
	w.clients.forget(c)
	w.told = w.told || e.Process != probing
	if w.log != nil {
		w.logAction(asked, actionlog.Action{Kind: actionlog.Answer, Client: clientName(e.Process), Text: ends(e)})
	}
	done(runner.Completion{Event: e})
}
