// Package nodes implements the part of a cluster that all environments with real nodes share. It tracks which nodes
// exist, how each was launched and which have died, and it serializes the operations on each node. An environment
// supplies the operations on a single node by implementing [Host].
package nodes

import (
	"cmp"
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

// A Cluster manages a set of nodes that run on hosts of type H. Environments embed it.
type Cluster[H host] struct {
	*inject.Control
	Options cluster.Options
	Links   links // set before Launch
	// Room provides the host for a new node.
	Room func(ctx context.Context, id string) (H, error)
	// Free destroys the host of a removed node. It is nil if hosts are reused instead; see Vacate.
	Free func(ctx context.Context, id string, host H) error

	environment string
	services    []*Node[H] // auxiliary services; constant after the start
	growing     durableMutex
	released    int // number of nodes that ReleaseRemoved has forgotten; guarded by growing

	mu         sync.Mutex      // held only briefly, unlike a node's lock
	nodes      []*Node[H]      // n1 first, including removed nodes
	exits      []cluster.Death // since the last TakeExits
	unexpected []cluster.Death // those that no fault was waiting for
}

type host interface {
	comparable
	Host
}

// links is the network, which is notified when nodes are added and removed.
type links interface {
	// Join returns once the node's links deliver packets.
	Join(ctx context.Context, id string, m packet.Member, bound time.Duration) error
	Leave(id string)
}

// A durableMutex is a mutex whose holder may sleep. Unlike waiting for a sync.Mutex, waiting for a turn lets time
// advance in a testing/synctest bubble.
type durableMutex chan struct{}

func newDurableMutex() durableMutex { return make(durableMutex, 1) }
func (t durableMutex) acquire()     { t <- struct{}{} }
func (t durableMutex) release()     { <-t }

// A Node is a node together with its host.
type Node[H host] struct {
	ID   string
	Host H

	busy    durableMutex // the node's lock, held during each operation on it
	stopped bool         // coup has killed or stopped it since its last restart; guarded by busy

	// The cluster's mutex guards the following fields.
	begins   cluster.Beginning // how the node starts on an empty disk
	peers    []cluster.Member  // the peers that it is given for that start
	wiped    int               // number of times that it may have lost durable state
	emptied  int               // number of those in which its disk was emptied
	removed  bool
	replaced bool            // its host has been given to another node
	upgrade  string          // the name of the program that it was switched to, if any
	runs     cluster.Program // that program
}

// New returns a cluster without nodes.
func New[H host](environment string, o cluster.Options) *Cluster[H] {
	c := &Cluster[H]{environment: environment, Options: o, growing: newDurableMutex()}
	c.Control = inject.New(o.Failpoints, c.Nodes)
	return c
}

// DryRun returns a cluster that is never started and can only be queried for its capabilities. It enables failpoints if
// the software has them, as a run that needs them would.
func DryRun[H host](environment string, nodes int, runs cluster.Software) *Cluster[H] {
	o := cluster.Options{Nodes: nodes, Software: runs}
	o.Failpoints = runs == nil || runs.Traits().Failpoints
	c := New[H](environment, o)
	c.Place(make([]H, nodes))
	return c
}

// Names returns the IDs of the initial nodes, followed by those of the auxiliary services.
func (c *Cluster[H]) Names() (all []string) {
	for i := range c.Options.Nodes {
		all = append(all, fmt.Sprintf("n%d", i+1))
	}
	if c.Options.Software != nil {
		all = append(all, c.Options.Software.Traits().Services...)
	}
	return all
}

// Place creates the nodes and services on the given hosts, in the order of Names, and returns them as members for a
// packet.Network.
func (c *Cluster[H]) Place(hosts []H) map[string]packet.Member {
	for i, id := range c.Names()[:len(hosts)] {
		n := &Node[H]{ID: id, Host: hosts[i], busy: newDurableMutex()}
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

// Each calls do concurrently for all elements and joins the errors.
func Each[T any](all []T, do func(T) error) error {
	failures := make([]error, len(all))
	var group sync.WaitGroup
	for i, one := range all {
		group.Go(func() { failures[i] = do(one) })
	}
	group.Wait()
	return errors.Join(failures...)
}

// Progress reports a step through Options.Progress, if that is set.
func (c *Cluster[H]) Progress(format string, a ...any) {
	if c.Options.Progress != nil {
		c.Options.Progress(fmt.Sprintf(format, a...))
	}
}

// All returns all nodes, including removed ones.
func (c *Cluster[H]) All() []*Node[H] {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.nodes)
}

// every returns all nodes and services.
func (c *Cluster[H]) every() []*Node[H] { return append(c.All(), c.services...) }

// LaunchOf returns the launch parameters of a node or service.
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
	l := cluster.Launch{ID: n.ID, Address: now[n.ID], Begins: n.begins,
		Wiped: n.emptied, UpgradedTo: n.upgrade, Options: c.Options}
	if n.upgrade != "" {
		l.Software, l.Binary = n.runs.Software, n.runs.Binary
	}
	l.Data, l.Kept = n.Host.Folders()
	for _, p := range n.peers {
		l.Peers = append(l.Peers, cluster.Member{ID: p.ID, Address: cmp.Or(now[p.ID], p.Address)})
	}
	for _, s := range c.services {
		l.Services = append(l.Services, cluster.Member{ID: s.ID, Address: now[s.ID]})
	}
	return l
}

// Died records an exit that coup did not cause directly.
func (c *Cluster[H]) Died(d cluster.Death) {
	d.Permit = c.Permit(d)
	expected := c.ExpectedExit(d)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.exits = append(c.exits, d); !expected {
		c.unexpected = append(c.unexpected, d)
	}
}

// TakeExits returns all exits since the last call, including expected ones. The cluster forgets them, also for
// Unexpected, so that its memory does not grow during a soak.
func (c *Cluster[H]) TakeExits() (exits []cluster.Death) {
	c.mu.Lock()
	defer c.mu.Unlock()
	exits, c.exits, c.unexpected = c.exits, nil, nil
	return exits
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

// Where returns the ID of the current node or service whose host satisfies is, or "" if there is none.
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

// view returns the public description of a node. c.mu must be held.
func (c *Cluster[H]) view(n *Node[H]) (v cluster.Node) {
	if c.placed(n) { // a dry run has no hosts
		v = n.Host.Reached()
	}
	v.ID, v.Wiped = n.ID, n.wiped
	v.Joins = n.begins == cluster.Join || n.begins == cluster.JoinReadOnly
	return v
}

// Every calls do concurrently for all nodes and services, holding the lock of each. It includes removed nodes, unless
// their hosts have been reused.
func (c *Cluster[H]) Every(do func(*Node[H]) error) error {
	return Each(c.every(), func(n *Node[H]) error {
		n.busy.acquire()
		defer n.busy.release()
		if n.replaced {
			return nil
		}
		return do(n)
	})
}

// Collect implements cluster.Cluster. It includes removed nodes.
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
