package sshhosts

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"coup/cluster"
	"coup/cluster/nodes"
	"coup/cluster/packet"
)

// A Fleet is the set of machines that nodes can run on. Its Names are destinations for ssh, such as "b" or
// "user@10.0.0.7". Its methods are safe for concurrent use.
type Fleet struct {
	Names []string

	mu      sync.Mutex
	reached []*machine // in the order of Names; nil before the first use and after a run
}

var errNone = errors.New("no machine is named")

// check returns an error for invalid or duplicate names.
func (f *Fleet) check() error {
	if len(f.Names) == 0 {
		return errNone
	}
	for i, name := range f.Names {
		switch {
		case name == "" || strings.HasPrefix(name, "-") || strings.ContainsAny(name, " \t\n"):
			return fmt.Errorf("%q is not a valid SSH destination: write --hosts a,b,user@c", name)
		case slices.Contains(f.Names[:i], name):
			return fmt.Errorf("%s is named twice: each node needs a machine of its own", name)
		}
	}
	return nil
}

// maxLogins is the maximum number of concurrent SSH logins. All machines may be behind one jump host, whose sshd
// starts to drop connections when more than ten are unauthenticated.
const maxLogins = 8

// connect connects to all machines, unless they are already connected.
func (f *Fleet) connect(ctx context.Context, progress func(string)) ([]*machine, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.reached != nil {
		return f.reached, nil
	}
	if err := f.check(); err != nil {
		return nil, err
	}
	machines := make([]*machine, len(f.Names))
	turn := make(chan struct{}, maxLogins)
	err := nodes.Each(f.Names, func(name string) error {
		turn <- struct{}{}
		defer func() { <-turn }()
		m, err := startAgent(ctx, name, false, func() { progress("copying coup to " + name) })
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		machines[slices.Index(f.Names, name)] = m
		return nil
	})
	for i, m := range machines {
		for _, other := range machines[:i] {
			if err == nil && m.about.Address == other.about.Address {
				err = fmt.Errorf("%s and %s are the same machine, %s: each node needs its own", other.name,
					m.name, m.about.Address)
			}
		}
	}
	if err != nil {
		return nil, errors.Join(err, leave(ctx, machines))
	}
	f.reached = machines
	return machines, nil
}

// leave ends the sessions and waits until the machines have cleaned up.
func leave(ctx context.Context, machines []*machine) error {
	return nodes.Each(machines, func(m *machine) error {
		if m == nil {
			return nil
		}
		return m.close(ctx)
	})
}

// release ends the sessions of a run.
func (f *Fleet) release(ctx context.Context) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	machines := f.reached
	f.reached = nil
	return leave(ctx, machines)
}

// Capabilities returns the capabilities of each machine.
func (f *Fleet) Capabilities(ctx context.Context) []cluster.Capability {
	machines, err := f.connect(ctx, func(string) {})
	if err != nil {
		remedy := ""
		if errors.Is(err, errNone) {
			remedy = "give their SSH destinations: --hosts a,b,user@c"
		}
		return []cluster.Capability{{Name: "machines", Detail: err.Error(), Remedy: remedy}}
	}
	var all []cluster.Capability
	for _, m := range machines {
		for _, c := range m.about.Abilities {
			c.Name = m.name + ": " + c.Name
			all = append(all, c)
		}
	}
	return all
}

// replace records a new connection to a machine.
func (f *Fleet) replace(old, m *machine) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if at := slices.Index(f.reached, old); at >= 0 {
		f.reached[at] = m
	}
}

// offers returns an error if the named capability is reported as missing.
func offers(all []cluster.Capability, name string) error {
	for _, c := range all {
		if c.Name == name && !c.OK {
			return fmt.Errorf("%s: %s", c.Detail, c.Remedy)
		}
	}
	return nil
}

// common merges the capabilities of the machines. A capability is missing if any machine lacks it.
func common(machines []*machine) (all []cluster.Capability) {
	for _, m := range machines {
		for _, c := range m.about.Abilities {
			at := slices.IndexFunc(all, func(other cluster.Capability) bool { return other.Name == c.Name })
			if !c.OK {
				c.Detail = m.name + ": " + c.Detail
			}
			switch {
			case at < 0:
				all = append(all, c)
			case !c.OK:
				all[at] = c
			}
		}
	}
	return all
}

// DryRun returns a cluster that is never started and can only be queried for its capabilities.
func (f *Fleet) DryRun(ctx context.Context, count int, runs cluster.Software) cluster.Cluster {
	machines, err := f.connect(ctx, func(string) {})
	c := &hosts{Cluster: nodes.DryRun[*node]("hosts", count, runs), fleet: f}
	c.most = len(machines) - len(cluster.TraitsOf(c).Services)
	network := packet.DryRun(func(context.Context) ([]cluster.Capability, error) { return common(machines), err })
	return c.with(network, machines)
}

// with wraps the cluster in a type that exposes what the machines support. It can cut links only if coup may change the
// packet rules on every machine.
func (c *hosts) with(network *packet.Network, machines []*machine) cluster.Cluster {
	c.abilities = common(machines)
	runs := cluster.TraitsOf(c).Attached != nil
	if slices.ContainsFunc(machines, func(m *machine) bool { return !m.about.Links }) {
		if runs {
			return attached{c}
		}
		return c
	}
	l := &linked{hosts: c, Network: network}
	if runs {
		return linkedAttached{l, l, l, l}
	}
	return l
}

// guests lists the capabilities that apply to nodes that coup did not start.
type guests interface {
	cluster.Cluster
	cluster.Killer
	cluster.Pauser
	nodes.ExitLog
	KeepsLogsRemotely()
	cluster.Commander
	cluster.Rebooter
	cluster.DiskThrottler
	cluster.ExitExplainer
	cluster.Running
}

// These types restrict a cluster to guests, with or without network faults.
type (
	attached       struct{ guests }
	linkedAttached struct {
		guests
		cluster.Partitioner
		cluster.Degrader
		cluster.Interceptor
	}
)

// linked is a cluster whose links can be cut and degraded.
type linked struct {
	*hosts
	*packet.Network
}

// Degrades implements cluster.Degrader. Every machine must support the disturbance.
func (l *linked) Degrades(_ context.Context, d cluster.Disturbance) error {
	return packet.Offers(l.abilities, d)
}

// Intercepts implements cluster.Interceptor. Every machine must support it.
func (l *linked) Intercepts(context.Context) error { return packet.OffersTraps(l.abilities) }

// member returns the machine's entry in the packet.Network.
func (m *machine) member() packet.Member {
	return packet.Member{Address: m.about.Address, OneAddress: true,
		Endpoint: &packet.Client{URL: "http://agent/packet", HTTP: m.agent.HTTP}}
}
