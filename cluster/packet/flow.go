//go:build linux

package packet

import (
	"time"

	"coup/cluster"
)

const (
	// maxHeld is the most packets that are kept of one connection. The sender's congestion window is usually smaller.
	maxHeld = 512
	// maxAhead is how many bytes of the other direction may be acknowledged while packets are held. A kernel discards a
	// packet whose acknowledgment is more than a window old (RFC 5961), and the first window has about 64 KiB.
	maxAhead = 32 << 10
)

// A flow is a caught connection. It decides about each of its packets. Forward is the direction from the trap's From to
// its To.
//
// Held packets wait in the receiver's kernel. They therefore survive their sender, and arrive at the moment of the
// release, however far the sender has backed off.
type flow struct {
	trap     *trap
	ends     ends
	decide   func(segment, verdict)
	began    time.Time
	released time.Time // zero until then

	forward, back stream
	// withheld counts the bytes that were withheld at the release, and passed those that had arrived by then.
	withheld, passed int

	held    []segment // data, in order: forward for Hold, and backward otherwise
	lastAck *segment  // the latest withheld packet of that direction without new data
	// lastFin and lastReset are the latest forward packets of their kind, which Hold delivers last.
	lastFin, lastReset *segment

	bounced       bool // a reset was sent to the sender
	bounces       int  // such resets that have not come through the queue yet
	senderClosed  bool // the sender has sent a FIN
	senderReset   bool // the sender's kernel has sent a reset, so its socket no longer exists
	receiverReset bool // the same for the receiver, or its socket has disappeared otherwise
	finished      bool // all packets pass
}

// A stream tracks the sequence numbers of one direction since the catch.
type stream struct{ start, sent, acked uint32 }

func newStream(at uint32) stream { return stream{at, at, at} }

// after compares sequence numbers, which wrap around.
func after(a, b uint32) bool { return int32(a-b) > 0 }

// send records a segment, and reports whether it has new data.
func (s *stream) send(p segment) bool {
	if p.size == 0 || !after(p.end(), s.sent) {
		return false
	}
	s.sent = p.end()
	return true
}

// acknowledge records a segment of the other direction.
func (s *stream) acknowledge(p segment) {
	if p.flags&ack != 0 && p.flags&rst == 0 && after(p.ack, s.acked) {
		s.acked = p.ack
	}
}

func (s stream) received() int { return int(min(s.acked-s.start, s.sent-s.start)) }
func (s stream) missing() int  { return int(s.sent-s.start) - s.received() }

// newFlow catches a connection at a forward segment with data.
func newFlow(t *trap, first segment, now time.Time, decide func(segment, verdict)) *flow {
	f := &flow{trap: t, ends: first.ends, decide: decide, began: now, forward: newStream(first.seq),
		back: newStream(first.ack)}
	if f.forward.send(first); t.Action == cluster.Hold {
		f.held = append(f.held, first)
	} else {
		decide(first, deliver)
	}
	return f
}

// handle decides about a packet of the connection, now or later.
func (f *flow) handle(s segment, now time.Time) {
	isForward, isReset := s.incoming == f.trap.incoming(), s.flags&rst != 0
	switch {
	case isForward:
		f.back.acknowledge(s)
		f.senderReset, f.senderClosed = f.senderReset || isReset, f.senderClosed || s.flags&fin != 0
	case isReset && f.bounces > 0:
		f.bounces--
	case isReset:
		f.receiverReset = true
	default:
		f.forward.acknowledge(s)
	}
	switch {
	case f.finished:
		f.decide(s, deliver)
	case f.trap.Action == cluster.Hold && isForward:
		f.hold(s, now)
	case f.trap.Action == cluster.Hold:
		f.decide(s, deliver)
	case isForward:
		f.breakForward(s, now)
	default:
		f.breakBackward(s)
	}
}

// hold handles a forward packet for Hold.
func (f *flow) hold(s segment, now time.Time) {
	holding := f.released.IsZero()
	switch {
	case s.flags&rst != 0:
		f.replace(&f.lastReset, s)
	case f.bounced || holding && f.trap.ResetSender && now.Sub(f.began) >= cluster.CatchWindow:
		f.bounce(s)
	case s.flags&fin != 0:
		f.replace(&f.lastFin, s)
	case holding && s.size == 0 && after(s.ack, f.back.start+maxAhead):
		f.replace(&f.lastAck, s)
	case !holding || s.size == 0: // the other direction needs its acknowledgments
		f.decide(s, deliver)
	case len(f.held) < maxHeld:
		// Retransmissions are held, too. One may fill a gap before the held data, and if it passed, its newer timestamp
		// would make the receiver's kernel discard that data (RFC 7323).
		f.forward.send(s)
		f.held = append(f.held, s)
	default:
		f.decide(s, discard)
	}
}

// breakForward handles a forward packet for LoseResponse and Reset. The sender gets no acknowledgment, so it is certain
// to send a packet that can be answered with a reset.
func (f *flow) breakForward(s segment, now time.Time) {
	isReset, age := f.trap.Action == cluster.Reset, now.Sub(f.began)
	switch {
	case s.flags&rst != 0:
		f.decide(s, deliver)
		f.receiverReset = true
		f.release(now)
		f.finish()
	case f.bounced || isReset && age >= cluster.CatchWindow || !isReset && f.back.missing() > 0:
		if isReset {
			f.forward.send(s)
		}
		f.bounce(s)
	case isReset:
		f.forward.send(s)
		f.decide(s, discard)
	default:
		f.forward.send(s)
		f.decide(s, deliver)
		if age >= cluster.ResponseWait {
			f.release(now)
			f.finish()
		}
	}
}

// breakBackward handles a backward packet for LoseResponse and Reset. Once the sender has been reset, the withheld
// packets go to its kernel. That discards them, and responds with the reset that ends the receiver's socket.
func (f *flow) breakBackward(s segment) {
	isNew := f.back.send(s)
	switch {
	case s.flags&rst != 0:
		f.decide(s, deliver)
		f.flush()
	case f.bounced && f.bounces == 0:
		f.decide(s, deliver)
	case isNew && len(f.held) < maxHeld:
		f.held = append(f.held, s)
	default:
		f.replace(&f.lastAck, s)
	}
}

func (f *flow) bounce(s segment) {
	f.bounced = true
	f.bounces++
	f.decide(s, bounce)
}

// replace keeps a packet in place of an earlier one.
func (f *flow) replace(kept **segment, s segment) {
	if *kept != nil {
		f.decide(**kept, discard)
	}
	*kept = &s
}

// pass delivers a kept packet, if there is one.
func (f *flow) pass(kept **segment) {
	if *kept != nil {
		f.decide(**kept, deliver)
	}
	*kept = nil
}

// flush delivers the kept packets, except those that close the connection.
func (f *flow) flush() {
	for _, s := range f.held {
		f.decide(s, deliver)
	}
	f.held = nil
	f.pass(&f.lastAck)
}

// release stops withholding data.
func (f *flow) release(now time.Time) {
	if f.released.IsZero() {
		f.withheld, f.passed = f.counts()
		f.released = now
	}
	f.flush()
}

// finish delivers all that is left after release.
func (f *flow) finish() {
	f.finished = true
	f.pass(&f.lastFin)
	f.pass(&f.lastReset)
}

func (f *flow) counts() (withheld, passed int) {
	switch {
	case !f.released.IsZero():
		return f.withheld, f.passed
	case f.trap.Action == cluster.Hold:
		return f.forward.missing(), f.forward.received() // which is 0 unless the first packet was a retransmission
	case f.trap.Action == cluster.Reset:
		return f.forward.missing() + f.back.missing(), f.forward.received()
	}
	return f.back.missing(), f.forward.received()
}

// settled reports whether the outcome is known, or as well as it ever will be.
func (f *flow) settled(now time.Time) bool {
	if f.trap.Action != cluster.Hold {
		return f.finished || f.receiverReset
	}
	return f.forward.missing() == 0 || f.receiverReset ||
		(f.senderReset || f.bounced) && now.Sub(f.released) > time.Second
}

// report describes the flow. It returns false for one that was given up without a loss.
func (f *flow) report(now time.Time) (cluster.Catch, bool) {
	from, to := f.ends.remote, f.ends.local
	if !f.trap.incoming() {
		from, to = to, from
	}
	c := cluster.Catch{Action: f.trap.Action, Link: f.trap.Link, Connection: from.String() + ">" + to.String(),
		SenderGone: f.senderReset, ReceiverGone: f.receiverReset, Released: f.finished}
	if c.Withheld, c.Passed = f.counts(); c.Action != cluster.Hold {
		return c, f.bounced
	}
	c.SenderGone, c.Passed, c.Held = f.senderReset || f.senderClosed || f.bounced, 0, now.Sub(f.began)
	if !f.released.IsZero() {
		c.Late, c.Held = f.forward.received()-f.passed, f.released.Sub(f.began)
	}
	return c, true
}
