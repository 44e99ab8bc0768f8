//go:build linux

package packet

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/xt"

	"coup/cluster"
	"coup/internal/process"
)

const (
	// trapKind is the kind of the rules that send packets to the queue.
	trapKind = "trap"
	// breakTime bounds the wait for a connection that is being reset at the release. It covers two retransmissions.
	breakTime = time.Second
	// ackTime is the longest that a kernel delays an acknowledgment.
	ackTime = 200 * time.Millisecond
	// arrivalTime bounds the wait until receivers have acknowledged the released bytes.
	arrivalTime = 5 * time.Second
)

// A trap is a Trap that is set.
type trap struct {
	Trap
	skipped int
	flows   []*flow
}

// incoming reports whether the trap catches incoming data.
func (t *trap) incoming() bool { return t.To != cluster.Clients }

// covers reports whether a connection is between the two parties of the trap.
func (t *trap) covers(c ends) bool {
	remote := c.remote.Addr()
	isRemote := func(a netip.Addr) bool { return a.WithZone("") == remote }
	if t.Peer != nil {
		return slices.ContainsFunc(t.Peer, isRemote) && c.local.Port() != ProbePort && c.remote.Port() != ProbePort
	}
	return slices.Contains(t.Ports, int(c.local.Port())) && !slices.ContainsFunc(t.Nodes, isRemote) &&
		t.Relayed == (remote.IsLoopback() || remote == c.local.Addr())
}

// springs reports whether the trap catches the connection of a packet with data.
func (t *trap) springs(s segment, now time.Time) bool {
	caught := 0
	for _, f := range t.flows {
		if f.bounced || !f.finished {
			caught++
		}
	}
	switch {
	case s.incoming != t.incoming() || s.size < t.MinSize || caught >= t.Most || !t.covers(s.ends):
		return false
	case t.Action == cluster.Hold && caught > 0:
		return now.Sub(t.flows[0].began) < cluster.CatchWindow
	case t.skipped < t.Skip:
		t.skipped++
		return false
	}
	t.skipped = 0
	return true
}

// traps holds the traps of one network namespace. While there are any, rules send all TCP packets of their parties
// through a queue, and this process decides about each.
type traps struct {
	// The agent's mutex guards these fields.
	queue   *kernelQueue // nil until the first trap
	enqueue expr.Any     // the statement that sends a packet to the queue; nil until one has worked
	scopes  []Peer       // those that have rules
	serving sync.WaitGroup

	mu    sync.Mutex
	set   []*trap
	flows map[ends]*flow
	over  bool // the traps were released. They are kept, so that Release can be repeated.
}

func (t *traps) open(in *Namespace) error {
	return in.Do(func() (err error) { t.queue, err = openKernelQueue(); return })
}

func (t *traps) close() error {
	if t.queue == nil {
		return nil
	}
	defer t.serving.Wait()
	return t.queue.close()
}

// handle decides about a queued packet.
func (t *traps) handle(s segment) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	if f := t.flows[s.ends]; f != nil {
		f.handle(s, now)
		return
	}
	if !t.over && s.size > 0 && s.flags&(syn|fin|rst) == 0 {
		for _, p := range t.set {
			if p.springs(s, now) {
				f := newFlow(p, s, now, t.queue.decide)
				t.flows[s.ends], p.flows = f, append(p.flows, f)
				return
			}
		}
	}
	t.queue.decide(s, deliver)
}

// each calls do for every flow.
func (t *traps) each(do func(f *flow, now time.Time)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range t.set {
		for _, f := range p.flows {
			do(f, time.Now())
		}
	}
}

// awaitSettled waits until the outcome of every flow is known, or has taken too long.
//
// A receiver's socket may have timed out without a word. Held packets still refer to it, so the kernel discards them
// without a reset, and only its list of sockets shows that they can never arrive.
func (t *traps) awaitSettled(ctx context.Context, kernel counters) {
	for begun, rest := time.Now(), 10*time.Millisecond; ; {
		var sockets map[[2]uint16]bool
		if time.Since(begun) > ackTime {
			sockets, rest = kernel.connected(), ackTime
		}
		all := true
		t.each(func(f *flow, now time.Time) {
			bound := breakTime
			if f.trap.Action == cluster.Hold {
				bound = arrivalTime
				if sockets != nil && f.trap.incoming() && f.forward.missing() > 0 &&
					!sockets[[2]uint16{f.ends.local.Port(), f.ends.remote.Port()}] {
					f.receiverReset = true
				}
			}
			all = all && (f.settled(now) || now.Sub(begun) > bound)
		})
		if all || process.Sleep(ctx, rest) != nil {
			return
		}
	}
}

// SetTraps implements [Trapper].
func (a *Agent) SetTraps(_ context.Context, all []Trap) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	t := &a.traps
	if t.queue == nil {
		if err := t.open(a.connections.namespace); err != nil {
			return err
		}
		t.serving.Go(func() { t.queue.serve(t.handle) })
	}
	t.mu.Lock()
	if t.over || t.flows == nil {
		t.set, t.flows, t.over = nil, map[ends]*flow{}, false
	}
	t.mu.Unlock()
	var scopes []Peer
	var ports []int
	for _, p := range all {
		scope := p.Peer
		if scope == nil {
			scope, ports = clientScope, p.Ports
		}
		if !slices.ContainsFunc(slices.Concat(t.scopes, scopes), func(other Peer) bool { return other[0] == scope[0] }) {
			scopes = append(scopes, scope)
		}
	}
	if err := t.addRules(a.rules, scopes, ports); err != nil {
		return err
	}
	t.mu.Lock() // only now, because a flow must see both of its directions
	defer t.mu.Unlock()
	for _, p := range all {
		t.set = append(t.set, &trap{Trap: p})
	}
	return nil
}

// clientScope stands for the clients where rules need a peer.
var clientScope = Peer{netip.IPv4Unspecified()}

// addRules sends the TCP packets from and to some peers through the queue. ports lists the client ports.
func (t *traps) addRules(r *rules, scopes []Peer, ports []int) error {
	statements := []expr.Any{t.enqueue}
	if t.enqueue == nil { // some kernels have only the target of iptables
		const bypass = 1
		target := xt.Unknown(make([]byte, 8)) // struct xt_NFQ_info_v3
		for i, field := range []uint16{t.queue.number, 1, bypass} {
			binary.NativeEndian.PutUint16(target[2*i:], field)
		}
		statements = []expr.Any{&expr.Queue{Num: t.queue.number, Flag: expr.QueueFlagBypass},
			&expr.Target{Name: "NFQUEUE", Rev: 3, Info: &target}}
	}
	var err error
	for _, enqueue := range statements {
		if err = r.add(trapKind, scopes, func(p Peer) []line { return trapLines(r, p, ports, enqueue) }); err == nil {
			t.enqueue, t.scopes = enqueue, append(t.scopes, scopes...)
			break
		}
	}
	return err
}

// trapLines returns the rules for one peer. Those for marked packets match any peer, so that the first of them precedes
// all rules that would queue such a packet again.
func trapLines(r *rules, p Peer, ports []int, enqueue expr.Any) (all []line) {
	marked := slices.Concat(isTCP, []expr.Any{&expr.Meta{Key: expr.MetaKeyMARK, Register: 1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: binary.NativeEndian.AppendUint32(nil, bounceMark)}},
		notReset, []expr.Any{reset})
	all = []line{{r.trapsIn, marked}, {r.trapsOut, marked}}
	queue := func(chain *nftables.Chain, match []expr.Any) {
		all = append(all, line{chain, slices.Concat(match, []expr.Any{enqueue})})
	}
	if p[0] == clientScope[0] {
		for _, port := range ports {
			queue(r.trapsIn, isPort(destinationPort, uint16(port)))
			queue(r.trapsOut, isPort(sourcePort, uint16(port)))
		}
		return all
	}
	for _, a := range p {
		queue(r.trapsIn, slices.Concat(isFrom(a), isTCP))
		queue(r.trapsOut, slices.Concat(isTo(a), isTCP))
	}
	return all
}

// Catches implements [Trapper].
func (a *Agent) Catches(context.Context) ([]cluster.Catch, error) {
	all := []cluster.Catch{}
	a.traps.each(func(f *flow, now time.Time) {
		if c, counts := f.report(now); counts {
			all = append(all, c)
		}
	})
	return all, nil
}

// Release implements [Trapper].
func (a *Agent) Release(ctx context.Context) ([]cluster.Catch, error) {
	t := &a.traps
	t.mu.Lock()
	t.over = true
	t.mu.Unlock()
	closing := time.Now()
	t.each(func(f *flow, now time.Time) {
		if f.trap.Action == cluster.Hold && !f.finished {
			f.release(now)
			closing = now.Add(cluster.CloseDelay)
		}
	})
	t.awaitSettled(ctx, a.counters)
	interrupted := process.Sleep(ctx, time.Until(closing))
	var pending error
	t.each(func(f *flow, now time.Time) {
		f.release(now)
		if f.finish(); f.trap.Action == cluster.Hold && !f.settled(now) {
			pending = fmt.Errorf("%d released bytes from %s have not arrived yet", f.forward.missing(), f.trap.From)
		}
	})
	if pending != nil { // the rules stay, so that the next attempt sees whether a retransmission has delivered them
		return nil, pending
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	var err error
	if len(t.scopes) > 0 {
		err = a.rules.remove(trapKind, t.scopes)
		t.scopes = slices.DeleteFunc(t.scopes, func(p Peer) bool { return a.rules.made[purpose{trapKind, p[0]}] == nil })
	}
	all, _ := a.Catches(ctx)
	return all, errors.Join(err, interrupted)
}

// tryTraps sets a trap for an address that nobody has, and removes it. The test may first be needed in the middle of a
// fault, whose traps it must leave alone.
func (a *Agent) tryTraps(nobody netip.Addr) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	t := &traps{}
	if err := t.open(a.connections.namespace); err != nil {
		return err
	}
	defer t.close()
	if err := t.addRules(a.rules, []Peer{{nobody}}, nil); err != nil {
		return err
	}
	return a.rules.remove(trapKind, t.scopes)
}
