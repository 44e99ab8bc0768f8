package sim

import (
	"time"

	"coup/raftnode/actionlog"
	"coup/raftnode/bus"
	"coup/raftnode/raft"
)

// network carries messages between nodes.
type network struct {
	dice          dice
	bad, measured dice // for degraded links, and for measuring them
	links         [stride * stride]link
	requests      requests
	expiry        deadlines[*request]
	blank         []*packet // free list; a sweep sends millions of packets
	kept          bool      // delivered packets may still be referenced: do not reuse them
}

// A link is one direction of the connection between two nodes.
type link struct {
	cut  bool          // partitioned by Inject
	shut time.Duration // down until this time because of a background fault
	slow time.Duration // slow until this time because of a background fault
	last time.Duration // latest delivery time, used to keep messages in order
	bad  badness       // degraded by Inject
}

// A packet is a message in flight.
type packet struct {
	m        raft.Message
	from, to int
	sent     time.Duration
	life     uint32 // the receiver's incarnation at sending time
	term     uint64 // the receiver's term at sending time
	copies   int    // copies still to be delivered
	twice    bool   // the packet was duplicated
}

// packet returns a zeroed packet, from the free list if possible.
func (net *network) packet() *packet {
	last := len(net.blank) - 1
	if last < 0 {
		return new(packet)
	}
	p := net.blank[last]
	net.blank = net.blank[:last]
	*p = packet{}
	return p
}

// recycle returns a handled or lost packet to the free list, if it is safe to reuse.
func (net *network) recycle(p *packet) {
	if !net.kept && !p.twice {
		net.blank = append(net.blank, p)
	}
}

// A request is a message from one node to another that awaits a response.
type request struct {
	id         uint64
	node       *node
	to         int
	tick       uint64 // the sender's tick count at sending time
	end        uint64 // for an append, the index at which it ends
	answered   bool   // the response is queued at the node, or is no longer wanted
	onResponse func(raft.Message, error)
}

func (r *request) isOver() bool { return r.answered }

// requests is the table of open requests. IDs ascend from 1 and determine the position in the list.
type requests struct {
	all  []*request // nil for a closed request
	past uint64     // ID of the request just before all[0]
}

func (q *requests) add(r *request) uint64 {
	q.all = append(q.all, r)
	r.id = q.past + uint64(len(q.all))
	return r.id
}

// find returns the request with the given ID, or nil if it is closed or never existed.
func (q *requests) find(id uint64) *request {
	if at := id - q.past - 1; at < uint64(len(q.all)) {
		return q.all[at]
	}
	return nil
}

func (q *requests) remove(id uint64) {
	q.all[id-q.past-1] = nil
	for len(q.all) > 0 && q.all[0] == nil {
		q.all, q.past = q.all[1:], q.past+1
	}
}

func newNetwork(seed uint64) network {
	return network{
		dice: newDice(seed, "network"), bad: newDice(seed, "bad links"), measured: newDice(seed, "measurements"),
	}
}

// open reports whether the link carries messages at now.
func (l *link) open(now time.Duration) bool { return !l.cut && l.shut <= now }

func (net *network) link(from, to int) *link { return &net.links[from*stride+to] }

// close removes a request from the table.
func (net *network) close(r *request) {
	r.answered = true
	net.requests.remove(r.id)
}

// forget closes all requests of a dead node.
func (net *network) forget(n *node) {
	for _, r := range net.requests.all {
		if r != nil && r.node == n {
			net.close(r)
		}
	}
}

// expireRequest times out a request.
func (w *World) expireRequest(r *request) {
	w.options.Script.givesUp(r)
	w.trace.note(w.now, "timeout", r.node, r.id)
	w.fails(r, bus.ErrTimeout)
}

// failUnreachable fails a request because its receiver is unreachable.
func (w *World) failUnreachable(id uint64) {
	if r := w.network.requests.find(id); r != nil && !r.answered {
		w.options.Script.misses(r)
		w.trace.note(w.now, "unreachable", r.node, id)
		w.fails(r, bus.ErrUnreachable)
	}
}

// fails reports to the sender that its request failed with err.
func (w *World) fails(r *request, err error) {
	r.answered = true
	w.has(r.node, func() { w.respond(r.id, raft.Message{}, err) })
}

// A port is a node's endpoint on the simulated message bus.
type port struct {
	world *World
	node  *node
}

var _ bus.Bus = port{}

// Send implements bus.Bus. The message leaves once all preceding writes are durable.
func (p port) Send(from, to raft.NodeID, m raft.Message, onResponse func(raft.Message, error)) bus.MessageID {
	w := p.world
	m.From, m.To = from, to
	peer := w.find(to)
	m.ID = w.network.requests.add(&request{node: p.node, to: peer, tick: p.node.replica.Core().Ticks(),
		end: endOf(&m), onResponse: onResponse})
	if (m.Type == raft.MsgHeartbeat || m.Type == raft.MsgAppend) && m.Term > p.node.led {
		p.node.led = m.Term
		w.reached.Elections++
	}
	p.node.says(&m, peer)
	return m.ID
}

func (p port) Respond(from, to raft.NodeID, m raft.Message) {
	m.From, m.To = from, to
	if peer := p.world.find(to); peer >= 0 {
		p.node.says(&m, peer)
	}
}

func (p port) Cancel(id bus.MessageID) {
	if r := p.world.network.requests.find(id); r != nil {
		p.world.network.close(r)
	}
}

// lose drops a packet and logs the reason.
func (w *World) lose(p *packet, why string) {
	w.logMessage(actionlog.Lose, nil, &p.m, why)
	w.network.recycle(p)
}

// post sends a packet.
func (w *World) post(p *packet) {
	net := &w.network
	w.logMessage(actionlog.Send, w.nodes[p.from], &p.m, "")
	if p.to < 0 {
		w.after(time.Millisecond, func() { w.failUnreachable(p.m.ID) })
		return
	}
	to := w.nodes[p.to]
	p.sent, p.life, p.term = w.now, to.life, to.term
	w.options.Script.leaves(p)
	w.belate(w.nodes[p.from], &p.m)
	hold := w.holdsBack(&p.m, p.from, p.to)
	if !net.link(p.from, p.to).open(w.now) {
		w.lose(p, "the link is cut")
		return
	}
	if net.dice.hit(w.ambientFault.loss) {
		w.reached.Lost++
		w.lose(p, "dropped")
		return
	}
	if w.byHand() {
		w.hand.fly(p)
		return
	}
	on := w.impair(net.link(p.from, p.to))
	if on.lost != "" {
		w.reached.Lost++
		w.lose(p, on.lost)
		return
	}
	if hold {
		w.eclipses.held = append(w.eclipses.held, p)
		return
	}
	w.carry(p, on)
	if p.m.Type == raft.MsgTimeoutNow && w.ambientFault.belated > 0 { // deliver a duplicate in a later term
		on.twice, on.late, on.later = true, true, w.ambientFault.campaigns.long(w.election()/2, 10*w.election())
	}
	if on.twice || net.dice.hit(w.ambientFault.duplicate) {
		w.reached.Duplicated++
		p.twice = true
		w.logMessage(actionlog.Duplicate, nil, &p.m, "")
		w.carry(p, on)
	}
}

// heldMore returns the factor by which election messages are held back more often than other messages, or 0 for other
// types. Election messages are rare and relevant only briefly, and MsgTimeoutNow is the rarest. A MsgTimeoutNow that
// starts an eclipse gets no extra delay, because the leader must have a successor before its next heartbeat.
func (w *World) heldMore(t raft.MessageType) odds {
	switch t {
	case raft.MsgPreVote, raft.MsgPreVoteReply, raft.MsgVote, raft.MsgVoteReply:
		return 32
	case raft.MsgTimeoutNow:
		if w.eclipses.stage != stageIsolated {
			return 128
		}
	}
	return 0
}

// carry schedules the delivery of one copy of a packet.
func (w *World) carry(p *packet, on impairment) {
	net := &w.network
	p.copies++
	at := w.now + on.later + net.dice.between(w.ambientFault.latency/8, w.ambientFault.latency)
	switch link := net.link(p.from, p.to); {
	case net.dice.hit(w.heldMore(p.m.Type) * w.ambientFault.hold):
		at += net.dice.long(50*time.Millisecond, 3*time.Second)
		w.reached.Held++
	case link.slow > w.now:
		at += net.dice.between(50*time.Millisecond, 900*time.Millisecond)
	case net.dice.hit(w.ambientFault.tail):
		at += net.dice.long(5*time.Millisecond, 500*time.Millisecond)
	case net.dice.hit(w.ambientFault.hold):
		at += net.dice.long(500*time.Millisecond, 20*time.Second)
		w.reached.Held++
	case w.ambientFault.inOrder && !on.late:
		at = max(at, link.last+1)
		link.last = at
	}
	w.queue.push(at, work{packet: p})
}

// deliver handles the arrival of a packet.
func (w *World) deliver(p *packet) {
	if w.comesLate(p) {
		return
	}
	p.copies--
	if w.ambientFault.outlasts(p.sent, w.now) {
		w.lose(p, "held back for too long")
		return
	}
	if !w.network.link(p.from, p.to).open(w.now) {
		w.lose(p, "the link is cut")
		return
	}
	to := w.nodes[p.to]
	w.trace.message(w.now, &p.m)
	w.reached.Messages++
	if p.life != to.life {
		w.reached.LaterLife++
	}
	if p.m.Type.IsReply() {
		r := w.network.requests.find(p.m.ID)
		if r == nil || r.node != to || r.answered {
			w.lose(p, "its request is no longer pending")
			return
		}
		r.answered = true
	} else if !to.alive() {
		id := p.m.ID
		w.lose(p, "its receiver is down")
		w.after(w.network.dice.between(w.ambientFault.latency/8, w.ambientFault.latency),
			func() { w.failUnreachable(id) })
		return
	}
	w.options.Script.arrives(to, p)
	w.arrive(to, work{packet: p})
}

// find returns the index of a node, or -1.
func (w *World) find(id raft.NodeID) int {
	for i, n := range w.nodes {
		if n.id == id {
			return i
		}
	}
	return -1
}
