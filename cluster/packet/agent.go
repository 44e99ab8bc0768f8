//go:build linux

package packet

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"time"

	"coup/cluster"
)

// Agent is the Endpoint of one network namespace.
type Agent struct {
	probes      *listener
	connections *connections
	features    func() []cluster.Capability

	counters counters // needed only for packet corruption and traps

	mu     sync.Mutex
	rules  *rules
	queues *queues
	traps  traps
}

// New returns an agent for the network namespace of the calling OS thread. A caller that has changed the thread's
// namespace must hold runtime.LockOSThread during the call. Afterward, any goroutine may use the agent.
//
// It listens on every address, so the namespace must belong to a node.
func New() (*Agent, error) { return NewAt(netip.Addr{}) }

// NewAt is like New for a machine with other networks: it listens for probes only at an address, unless that is zero.
func NewAt(address netip.Addr) (*Agent, error) {
	a := &Agent{}
	for _, open := range []func() error{
		func() error { a.rules = openRules(); return nil },
		func() (err error) { a.queues, err = openQueues(); return },
		func() error { a.counters = openCounters(); return nil },
		func() (err error) { a.probes, err = listen(address); return },
		func() (err error) { a.connections, err = openConnections(address); return },
	} {
		if err := open(); err != nil {
			return nil, errors.Join(err, a.Close())
		}
	}
	a.features = sync.OnceValue(a.tryFeatures)
	return a, nil
}

// SetClock sets how far the clock that timestamps probes is ahead of this machine's clock. Agents on different machines
// need a common clock to measure delays.
func (a *Agent) SetClock(ahead time.Duration) { a.probes.ahead.Store(int64(ahead)) }

// Spare exempts a TCP service, such as the one through which coup reaches this machine, from the rules for incoming
// packets. It covers packets to the local port from the address from, or from anywhere if from is invalid, and packets
// from that port on any other machine. It must be called before any other method.
func (a *Agent) Spare(port uint16, from netip.Addr) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.rules.spare(port, from)
}

// Close stops the agent, and drops the packets that it holds. Cuts and disturbances stay active until the namespace is
// destroyed.
func (a *Agent) Close() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	failures := []error{a.traps.close()}
	if a.connections != nil {
		failures = append(failures, a.connections.close())
	}
	if a.probes != nil {
		failures = append(failures, a.probes.close())
	}
	a.counters.close()
	if a.queues != nil {
		a.queues.close()
	}
	if a.rules != nil {
		failures = append(failures, a.rules.close())
	}
	return errors.Join(failures...)
}

// List implements [Endpoint].
func (a *Agent) List(context.Context) ([]Dropped, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	found, err := a.rules.list()
	if err != nil {
		return nil, err
	}
	list := []Dropped{}
	for _, rule := range found {
		if rule.kind == Cut {
			list = append(list, Dropped{From: rule.peer, Packets: rule.packets})
		}
	}
	slices.SortFunc(list, func(x, y Dropped) int { return x.From.Compare(y.From) })
	return list, nil
}

// Features implements [Endpoint].
func (a *Agent) Features(context.Context) ([]cluster.Capability, error) { return a.features(), nil }

// Interfaces implements [Endpoint].
func (a *Agent) Interfaces(context.Context) (map[string][]netip.Prefix, error) {
	return a.queues.interfaces()
}

// Disturb implements [Endpoint].
func (a *Agent) Disturb(_ context.Context, peers []Peer, d cluster.Degradation) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch d.Kind {
	case cluster.Delay, cluster.Reorder:
		return a.queues.add(peers, d)
	case cluster.Corrupt, cluster.Duplicate:
		ways, err := a.queues.routes(peers)
		if err != nil {
			return err
		}
		if d.Kind == cluster.Duplicate {
			return a.rules.duplicate(peers, d.Share, ways)
		}
		if _, err := a.counters.damaged(); err != nil {
			return err
		}
		return a.rules.damage(peers, d.Share, ways)
	}
	return a.rules.disturb(peers, d)
}

// Calm implements [Endpoint].
func (a *Agent) Calm(_ context.Context, peers []Peer, kind cluster.Disturbance) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch kind {
	case cluster.Delay, cluster.Reorder:
		return a.queues.remove(peers, kind)
	}
	return a.rules.remove(string(kind), peers)
}

// Damaged implements [Endpoint].
func (a *Agent) Damaged(context.Context) (int, error) { return a.counters.damaged() }

// Connect implements [Endpoint].
func (a *Agent) Connect(ctx context.Context, to netip.Addr) error {
	return a.connections.establish(ctx, to)
}

// Talk implements [Endpoint].
func (a *Agent) Talk(ctx context.Context, to netip.Addr, fresh bool) (cluster.Passage, error) {
	return a.connections.probe(ctx, to, fresh)
}

// Send implements [Endpoint].
func (a *Agent) Send(_ context.Context, to netip.Addr, nonces []uint64) error {
	return a.probes.send(to, nonces)
}

// Received implements [Endpoint].
func (a *Agent) Received(ctx context.Context, nonces []uint64, wait time.Duration) (Arrived, error) {
	return a.probes.received(ctx, nonces, wait)
}
