package memory

import (
	"context"
	"syscall"
	"time"

	"coup/cluster"
)

var _ cluster.Interceptor = (*Cluster)(nil)

// A trap is a cluster.Trap that is set. The network's mutex guards it.
type trap struct {
	cluster.Trap
	between cluster.Link // the addresses of From and To
	skipped int
	flows   []*flow
}

// A flow is a caught connection. The network's mutex guards it.
type flow struct {
	cluster.Catch
	sender     *conn // the end of From
	began      time.Time
	held       []segment // data
	closing    []segment // the sender's FIN or reset
	delivering bool      // the held data was released
	broken     bool      // the sender was reset, so nothing passes any more
}

// intercept reports whether a trap has taken a segment that c is sending.
func (c *conn) intercept(s segment) bool {
	if c.flow == nil && len(s.data) > 0 {
		for _, t := range c.net.traps {
			if t.springs(c, s) {
				return t.catch(c, s)
			}
		}
	}
	switch f := c.flow; {
	case f == nil:
		return false
	case f.broken:
	case f.Released:
		return false
	case f.Action == cluster.LoseResponse:
		return f.loseResponse(c, s)
	case c != f.sender:
		return false
	case s.fin || s.reset:
		f.closing, f.SenderGone = append(f.closing, s), true
	case f.delivering:
		return false
	default:
		f.held, f.Withheld = append(f.held, s), f.Withheld+len(s.data)
	}
	return true
}

// springs reports whether the trap catches a connection at a segment with data.
func (t *trap) springs(c *conn, s segment) bool {
	caught := 0
	for _, f := range t.flows {
		if f.broken || !f.Released {
			caught++
		}
	}
	switch {
	case c.link.Link != t.between || len(s.data) < t.MinSize || caught >= t.Most || c.peer.closed:
		return false
	case t.Action == cluster.Hold && caught > 0:
		return time.Since(t.flows[0].began) < cluster.CatchWindow
	case t.skipped < t.Skip:
		t.skipped++
		return false
	}
	t.skipped = 0
	return true
}

// catch catches a connection, and reports whether it has taken the segment.
func (t *trap) catch(c *conn, s segment) bool {
	f := &flow{sender: c, began: time.Now(),
		Action: t.Action, Link: t.Link, Connection: c.local.String() + ">" + c.remote.String()}
	t.flows, c.flow, c.peer.flow = append(t.flows, f), f, f
	if t.Action == cluster.Reset {
		f.Passed = (len(s.data) + 1) / 2
		f.Withheld = len(s.data) - f.Passed
		c.arrive(segment{data: s.data[:f.Passed]})
		f.resetBoth()
		return true
	}
	if t.Action == cluster.Hold && t.ResetSender {
		time.AfterFunc(minRetransmitTimeout, f.resetSender)
	}
	return c.intercept(s)
}

// loseResponse handles a segment of either end for LoseResponse, and reports whether it has taken it.
func (f *flow) loseResponse(c *conn, s segment) bool {
	switch {
	case time.Since(f.began) >= cluster.ResponseWait || len(s.data) == 0:
		f.Released = true
	case c == f.sender:
		f.Passed += len(s.data)
	default:
		f.Withheld = len(s.data)
		f.resetBoth()
	}
	return f.broken
}

// resetBoth resets each end once it has received what is on its way.
func (f *flow) resetBoth() {
	f.broken, f.SenderGone, f.ReceiverGone, f.Released = true, true, true, true
	f.sender.arrive(segment{reset: true})
	f.sender.peer.arrive(segment{reset: true})
}

// resetSender resets the sender of held data. The receiver notices nothing.
func (f *flow) resetSender() {
	c := f.sender
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	if !f.delivering {
		f.broken, f.SenderGone, f.closing = true, true, []segment{{reset: true}}
		c.resetWith(syscall.ECONNRESET, time.Now())
	}
}

// release delivers the held data.
func (f *flow) release() {
	held, receiver := f.held, f.sender.peer
	f.held, f.delivering, f.Held = nil, true, time.Since(f.began)
	if f.ReceiverGone = receiver.closed || !receiver.resetAt.IsZero(); !f.ReceiverGone {
		f.Late = f.Withheld
	}
	for _, s := range held {
		f.sender.arrive(s)
	}
}

// Intercepts implements cluster.Interceptor.
func (*Cluster) Intercepts(context.Context) error { return nil }

// SetTraps implements cluster.Interceptor.
func (c *Cluster) SetTraps(_ context.Context, traps []cluster.Trap) error {
	address := func(id string) string {
		if id == cluster.Clients {
			return clients
		}
		return c.find(id).address
	}
	var all []*trap
	for _, t := range traps {
		all = append(all, &trap{Trap: t, between: cluster.Link{From: address(t.From), To: address(t.To)}})
	}
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	c.net.traps = append(c.net.traps, all...)
	return nil
}

// Catches implements cluster.Interceptor.
func (c *Cluster) Catches(context.Context) ([]cluster.Catch, error) {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	return catchesOf(flowsOf(c.net.traps)), nil
}

// Release implements cluster.Interceptor.
func (c *Cluster) Release(ctx context.Context) ([]cluster.Catch, error) {
	c.net.mu.Lock()
	flows, wait := flowsOf(c.net.traps), time.Duration(0)
	c.net.traps = nil
	for _, f := range flows {
		if f.Action == cluster.Hold {
			f.release()
			wait = cluster.CloseDelay
		}
	}
	c.net.mu.Unlock()
	_ = sleep(ctx, wait) // an interrupt only shortens the delay
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	for _, f := range flows {
		f.Released = true
		for _, s := range f.closing {
			f.sender.arrive(s)
		}
		if !f.broken { // a later trap may catch it again
			f.sender.flow, f.sender.peer.flow = nil, nil
		}
	}
	return catchesOf(flows), nil
}

func flowsOf(traps []*trap) (all []*flow) {
	for _, t := range traps {
		all = append(all, t.flows...)
	}
	return all
}

// catchesOf describes flows, except those that have lost no response.
func catchesOf(flows []*flow) (all []cluster.Catch) {
	for _, f := range flows {
		if f.Action == cluster.Hold && !f.delivering {
			f.Held = time.Since(f.began)
		}
		if f.Action == cluster.Hold || f.broken {
			all = append(all, f.Catch)
		}
	}
	return all
}
