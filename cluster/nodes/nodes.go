// Package nodes keeps the nodes of a cluster, whatever they run on: which there are, what each was started for, and who
// has died. It sees to it that nothing else is done to a node meanwhile. What an environment does to a single node is
// its Host.
package nodes

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"coup/cluster"
	"coup/cluster/inject"
	"coup/cluster/packet"
)

// Cluster is what all environments with real nodes have in common.
type Cluster[H host] struct {
	*inject.Control
	Options cluster.Options
	Links   links // set before Launch
	// Room finds a host for a new node.
	Room func(ctx context.Context, id string) (H, error)

	environment string
	services    []*Node[H] // that run beside the nodes; never changed after the start
	growing     turn

	mu         sync.Mutex // held only for moments, unlike that of a node
	nodes      []*Node[H] // n1 first, with those that were removed
	unexpected []cluster.Death
}

type host interface {
	comparable
	Host
}

// links are told which nodes come and go.
type links interface {
	// Join returns once the links of a node carry.
	Join(ctx context.Context, id string, m packet.Member, bound time.Duration) error
	Leave(id string)
}

// turn is a mutex whose holder may sleep. In a bubble of testing/synctest time goes on meanwhile.
type turn chan struct{}

func newTurn() turn  { return make(turn, 1) }
func (t turn) take() { t <- struct{}{} }
func (t turn) give() { <-t }

// Node is a node on its host.
type Node[H host] struct {
	ID   string
	Host H

	busy turn // taken while something is done to it

	// The cluster's mutex guards these.
	begins   cluster.Beginning // with an empty disk
	peers    []cluster.Member  // which it is told then
	wiped    int               // how often it may have forgotten what it had promised
	emptied  int               // of those, by an empty disk
	removed  bool
	replaced bool            // another node has its host
	upgrade  string          // to which it was switched; empty for none
	runs     cluster.Program // since then
}

// New makes a cluster without nodes.
func New[H host](environment string, o cluster.Options) *Cluster[H] {
	c := &Cluster[H]{environment: environment, Options: o, growing: newTurn()}
	c.Control = inject.New(o.Failpoints, c.Nodes)
	return c
}

// DryRun is a cluster that was never started: it can be asked what it could do, and nothing else. A run starts its
// nodes with failpoints if it needs them.
func DryRun[H host](environment string, nodes int, runs cluster.Software) *Cluster[H] {
	o := cluster.Options{Nodes: nodes, Software: runs}
	o.Failpoints = runs == nil || runs.Traits().Failpoints
	c := New[H](environment, o)
	c.Place(make([]H, nodes))
	return c
}

// Names are those of the first nodes, and then those of the services that run beside them.
func (c *Cluster[H]) Names() (all []string) {
	for i := range c.Options.Nodes {
		all = append(all, fmt.Sprintf("n%d", i+1))
	}
	if c.Options.Software != nil {
		all = append(all, c.Options.Software.Traits().Services...)
	}
	return all
}

// Place has them on these hosts, and returns them as members of a network.
func (c *Cluster[H]) Place(hosts []H) map[string]packet.Member {
	for i, id := range c.Names()[:len(hosts)] {
		n := &Node[H]{ID: id, Host: hosts[i], busy: newTurn()}
		if i < c.Options.Nodes {
			c.nodes = append(c.nodes, n)
		} else {
			n.begins = cluster.Auxiliary
			c.services = append(c.services, n)
		}
	}
	peers, members := peersOf(c.Nodes()), map[string]packet.Member{}
	for _, n := range c.every() {
		if n.peers = peers; c.placed(n) {
			members[n.ID] = n.Host.Member()
		}
	}
	return members
}

func (c *Cluster[H]) placed(n *Node[H]) bool {
	var none H
	return n.Host != none
}

func peersOf(nodes []cluster.Node) (all []cluster.Member) {
	for _, n := range nodes {
		all = append(all, cluster.Member{ID: n.ID, Address: n.Address})
	}
	return all
}

// Launch starts the services, one after another, and then all nodes at once.
func (c *Cluster[H]) Launch(ctx context.Context) error {
	var told sync.Map
	start := func(n *Node[H]) error {
		n.busy.take()
		defer n.busy.give()
		err := n.Host.Start(ctx, c.launchOf(n))
		if err == nil {
			return nil
		}
		if _, before := told.LoadOrStore(err.Error(), true); before { // one may speak for all that fail alike
			return nil
		}
		return &cluster.StartError{Node: n.ID, Err: err}
	}
	for _, s := range c.services {
		c.Progress("starting %s", s.ID)
		if err := start(s); err != nil {
			return err
		}
	}
	return errors.Join(Each(c.All(), start), ctx.Err())
}

// Each does something to all at once.
func Each[T any](all []T, do func(T) error) error {
	failures := make([]error, len(all))
	var group sync.WaitGroup
	for i, one := range all {
		group.Go(func() { failures[i] = do(one) })
	}
	group.Wait()
	return errors.Join(failures...)
}

// Progress tells of a step.
func (c *Cluster[H]) Progress(format string, a ...any) {
	if c.Options.Progress != nil {
		c.Options.Progress(fmt.Sprintf(format, a...))
	}
}

// All are the nodes, with those that were removed.
func (c *Cluster[H]) All() []*Node[H] {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.nodes)
}

// every are the nodes and services.
func (c *Cluster[H]) every() []*Node[H] { return append(c.All(), c.services...) }

// LaunchOf is what a node's process is started for.
func (c *Cluster[H]) LaunchOf(id string) cluster.Launch {
	all := c.every()
	return c.launchOf(all[slices.IndexFunc(all, func(n *Node[H]) bool { return n.ID == id })])
}

func (c *Cluster[H]) launchOf(n *Node[H]) cluster.Launch {
	now := map[string]string{}
	for _, other := range c.every() {
		now[other.ID] = other.Host.Reached().Address
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	l := cluster.Launch{Member: cluster.Member{ID: n.ID, Address: now[n.ID]}, Begins: n.begins,
		Wiped: n.emptied, Options: c.Options}
	if n.upgrade != "" {
		l.Software, l.Binary = n.runs.Software, n.runs.Binary
	}
	l.Data, l.Kept = n.Host.Folders()
	for _, p := range n.peers {
		l.Peers = append(l.Peers, cluster.Member{ID: p.ID, Address: now[p.ID]})
	}
	for _, s := range c.services {
		l.Services = append(l.Services, cluster.Member{ID: s.ID, Address: now[s.ID]})
	}
	return l
}

// Died notes an exit that coup did not cause, unless a fault was meant to.
func (c *Cluster[H]) Died(d cluster.Death) {
	if c.ExpectedExit(d) {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unexpected = append(c.unexpected, d)
}

// Unexpected implements cluster.ExitReporter.
func (c *Cluster[H]) Unexpected() []cluster.Death {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.unexpected)
}

// Environment implements cluster.Cluster.
func (c *Cluster[H]) Environment() string { return c.environment }

// Software implements cluster.Running.
func (c *Cluster[H]) Software() cluster.Software { return c.Options.Software }

// Nodes implements cluster.Cluster.
func (c *Cluster[H]) Nodes() (present []cluster.Node) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range c.nodes {
		if !n.removed {
			present = append(present, c.view(n))
		}
	}
	return present
}

// Where returns which node or service is on a host now; empty if none is.
func (c *Cluster[H]) Where(is func(H) bool) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range slices.Concat(c.nodes, c.services) {
		if !n.removed && is(n.Host) {
			return n.ID
		}
	}
	return ""
}

// view is the node as others see it. c.mu must be held.
func (c *Cluster[H]) view(n *Node[H]) (v cluster.Node) {
	if c.placed(n) { // as in no dry run
		v = n.Host.Reached()
	}
	v.ID, v.Wiped = n.ID, n.wiped
	return v
}

// Every does something to all nodes and services at once, those that were removed included, while nothing else is done
// to them.
func (c *Cluster[H]) Every(do func(*Node[H]) error) error {
	return Each(c.every(), func(n *Node[H]) error {
		n.busy.take()
		defer n.busy.give()
		if n.replaced {
			return nil
		}
		return do(n)
	})
}

// Collect implements cluster.Cluster. What was removed is collected, too.
func (c *Cluster[H]) Collect(ctx context.Context, data bool) error {
	return c.Every(func(n *Node[H]) error {
		if err := c.collect(ctx, n, data); err != nil {
			return fmt.Errorf("%s: collect from %s: %w", c.environment, n.ID, err)
		}
		return nil
	})
}

func (c *Cluster[H]) collect(ctx context.Context, n *Node[H], data bool) error {
	return n.Host.Collect(ctx, filepath.Join(c.Options.Dir, "nodes", n.ID), data)
}
