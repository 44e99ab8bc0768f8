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
	bad, measured dice // of links that are bad, and of what measures them
	links         [stride * stride]link
	requests      requests
	expiry        deadlines[*request]
	blank         []*packet // for what is sent next: a sweep sends millions
	kept          bool      // somebody may look at packets that have arrived
}

// link is one direction between two nodes.
type link struct {
	cut  bool          // by Inject
	shut time.Duration // by itself, until then
	slow time.Duration // likewise: what is sent takes long
	last time.Duration // of the latest delivery, where messages stay in order
	bad  badness       // by Inject
}

// packet is a message on its way.
type packet struct {
	m        raft.Message
	from, to int
	sent     time.Duration
	life     uint32 // of the receiver when it was sent
	term     uint64 // likewise
	copies   int    // that are still to arrive
	twice    bool   // there was more than one
}

// packet makes an empty one.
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

// recycle takes back a packet that was taken up or lost.
func (net *network) recycle(p *packet) {
	if !net.kept && !p.twice {
		net.blank = append(net.blank, p)
	}
}

// request is one that awaits its answer.
type request struct {
	id         uint64
	node       *node
	to         int
	tick       uint64 // of the node, when it asked
	end        uint64 // of an append
	answered   bool   // the answer waits for the node, or none is wanted
	onResponse func(raft.Message, error)
}

func (r *request) isOver() bool { return r.answered }

// requests await their answers. Their numbers ascend from 1, and each has its place in a list.
type requests struct {
	all  []*request // nil where one is closed
	past uint64     // number of the last one before the list
}

func (q *requests) add(r *request) uint64 {
	q.all = append(q.all, r)
	r.id = q.past + uint64(len(q.all))
	return r.id
}

// find is nil for a request that is closed, and for one that never was.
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

// open reports whether a link carries now.
func (l *link) open(now time.Duration) bool { return !l.cut && l.shut <= now }

func (net *network) link(from, to int) *link { return &net.links[from*stride+to] }

// close ends a request.
func (net *network) close(r *request) {
	r.answered = true
	net.requests.remove(r.id)
}

// forget ends all requests of a node that is dead.
func (net *network) forget(n *node) {
	for _, r := range net.requests.all {
		if r != nil && r.node == n {
			net.close(r)
		}
	}
}

// expireRequest gives a request up.
func (w *World) expireRequest(r *request) {
	w.options.Script.givesUp(r)
	w.trace.note(w.now, "timeout", r.node, r.id)
	w.fails(r, bus.ErrTimeout)
}

// tellUnreachable tells the sender of a request that its receiver is not there.
func (w *World) tellUnreachable(id uint64) {
	if r := w.network.requests.find(id); r != nil && !r.answered {
		w.options.Script.misses(r)
		w.trace.note(w.now, "unreachable", r.node, id)
		w.fails(r, bus.ErrUnreachable)
	}
}

// fails has a node learn that a request of its gets no answer.
func (w *World) fails(r *request, err error) {
	r.answered = true
	w.has(r.node, func() { w.respond(r.id, raft.Message{}, err) })
}

// port is a node's bus.
type port struct {
	world *World
	node  *node
}

var _ bus.Bus = port{}

// Send implements bus.Bus. The message leaves once all that was written before is durable.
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

// lose has a message not arrive.
func (w *World) lose(p *packet, why string) {
	w.tellMessage(actionlog.Lose, nil, &p.m, why)
	w.network.recycle(p)
}

// post sends a packet.
func (w *World) post(p *packet) {
	net := &w.network
	w.tellMessage(actionlog.Send, w.nodes[p.from], &p.m, "")
	if p.to < 0 {
		w.after(time.Millisecond, func() { w.tellUnreachable(p.m.ID) })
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
	if p.m.Type == raft.MsgTimeoutNow && w.ambientFault.belated > 0 { // a copy is to come in a later term
		on.twice, on.late, on.later = true, true, w.ambientFault.campaigns.long(w.election()/2, 10*w.election())
	}
	if on.twice || net.dice.hit(w.ambientFault.duplicate) {
		w.reached.Duplicated++
		p.twice = true
		w.tellMessage(actionlog.Duplicate, nil, &p.m, "")
		w.carry(p, on)
	}
}

// heldMore is how much more often than others the messages of elections are held back: there are few of them, and each
// is soon over. Of orders to campaign there are fewest. One with which an eclipse begins comes at once: its leader is
// to have a successor before it sends the next heartbeat.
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

// carry has one copy of a packet arrive later.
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

// deliver is the arrival of a packet.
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
			w.lose(p, "nobody waits for it")
			return
		}
		r.answered = true
	} else if !to.alive() {
		id := p.m.ID
		w.lose(p, "its receiver is down")
		w.after(w.network.dice.between(w.ambientFault.latency/8, w.ambientFault.latency),
			func() { w.tellUnreachable(id) })
		return
	}
	w.options.Script.arrives(to, p)
	w.arrive(to, work{packet: p})
}

// find is a node's place, or -1.
func (w *World) find(id raft.NodeID) int {
	for i, n := range w.nodes {
		if n.id == id {
			return i
		}
	}
	return -1
}
