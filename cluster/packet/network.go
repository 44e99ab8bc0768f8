package packet

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"coup/cluster"
)

const (
	// datagrams is the number of datagrams that a probe sends over each link.
	datagrams = 5
	// patience is how long a probe waits for its datagrams. On a healthy link they take well under a millisecond.
	patience = 250 * time.Millisecond
)

// Member is a node of a Network.
type Member struct {
	Address netip.Addr
	Endpoint
	Networks  map[string]netip.Addr // addresses by network, if it is in several; includes Address
	Ports     []int                 // those on which it serves clients
	Relayed   bool                  // clients reach it through a relay in its own network namespace
	Published []PublishedPort       // see GuardCuts
	Gateways  []netip.Addr          // as in Guard
	// OneAddress means that its agent listens only at Address; see NewAt. Faults still cover its other addresses.
	OneAddress bool

	interfaces map[string][]netip.Prefix // as of the last change to its links
}

// A Network implements cluster.Partitioner, cluster.Degrader and cluster.Interceptor with the agents of all nodes. It
// remembers the active faults of links, so that it can reapply them to a node whose network namespace does not survive
// a restart; see Lose and Return. It is safe for concurrent use.
type Network struct {
	nonce atomic.Uint64

	changing sync.Mutex // held while rules change; guards force
	force    map[rule]cluster.Degradation

	mu      sync.Mutex
	known   map[string]memberRecord
	carried map[linkPath]bool    // optional paths that have delivered a probe; see ways
	sites   map[string]*trapSite // by node
}

// memberRecord is a current or former member.
type memberRecord struct {
	Member
	left    bool // it was removed, and may rejoin
	guarded bool // its agent may have a Guard
	gone    bool // it is dead, and its network namespace no longer exists
}

// A rule identifies an active disturbance or cut on a link.
type rule struct {
	cluster.Link
	kind cluster.Disturbance
}

var _ interface {
	cluster.Partitioner
	cluster.Degrader
} = (*Network)(nil)

// NewNetwork returns a Network of the given members, keyed by node ID.
func NewNetwork(members map[string]Member) *Network {
	n := &Network{known: map[string]memberRecord{}, force: map[rule]cluster.Degradation{}, carried: map[linkPath]bool{},
		sites: map[string]*trapSite{}}
	n.nonce.Store(rand.Uint64() >> 1) // agents may remember the nonces of an earlier Network
	for id, m := range members {
		n.known[id] = memberRecord{Member: m}
	}
	return n
}

// members returns the current members, and also the removed ones if former is set.
func (n *Network) members(former bool) map[string]Member {
	n.mu.Lock()
	defer n.mu.Unlock()
	all := map[string]Member{}
	for id, m := range n.known {
		if former || !m.left {
			all[id] = m.Member
		}
	}
	return all
}

// note applies change to the record of a member.
func (n *Network) note(id string, change func(*memberRecord)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	m, there := n.known[id]
	m.left = m.left || !there
	change(&m)
	n.known[id] = m
}

// enter records a current member. It forgets which paths worked for an earlier member with the same ID.
func (n *Network) enter(id string, m Member) {
	n.note(id, func(k *memberRecord) { *k = memberRecord{Member: m} })
	n.mu.Lock()
	defer n.mu.Unlock()
	maps.DeleteFunc(n.carried, func(w linkPath, _ bool) bool { return w.From == id || w.To == id })
}

// Join adds a node and waits up to bound until its links to the other members work. If the node was a member before,
// some of its links may still be disturbed. Join does not wait for those, and they can be healed while it waits.
func (n *Network) Join(ctx context.Context, id string, m Member, bound time.Duration) error {
	n.changing.Lock()
	n.enter(id, m)
	open := n.undisturbed(id)
	n.changing.Unlock()
	return n.settle(ctx, open, bound)
}

// undisturbed returns the links of a node that have no active fault. n.changing must be held.
func (n *Network) undisturbed(id string) []cluster.Link {
	disturbed := map[cluster.Link]bool{}
	for r := range n.force {
		disturbed[r.Link] = true
	}
	return slices.DeleteFunc(n.liveLinks(n.linksOf(id)), func(l cluster.Link) bool { return disturbed[l] })
}

// Leave removes a node and its links. Their cuts and degradations stay active, and can still be restored or repaired.
func (n *Network) Leave(id string) { n.note(id, func(k *memberRecord) { k.left = true }) }

// ForgetMember drops a node that has left for good. None of its links may be disturbed.
func (n *Network) ForgetMember(id string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.known, id)
	delete(n.sites, id)
	maps.DeleteFunc(n.carried, func(w linkPath, _ bool) bool { return w.From == id || w.To == id })
}

// liveLinks returns the links for which neither node is gone.
func (n *Network) liveLinks(links []cluster.Link) []cluster.Link {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(links), func(l cluster.Link) bool {
		return n.known[l.From].gone || n.known[l.To].gone
	})
}

// Cut implements cluster.Partitioner. If it fails partway, it undoes its cuts.
func (n *Network) Cut(ctx context.Context, links []cluster.Link) error {
	return n.begin(ctx, "cut", links, cluster.Degradation{Kind: Cut})
}

// Restore implements cluster.Partitioner. If it fails partway, the links that it has restored stay restored.
func (n *Network) Restore(ctx context.Context, links []cluster.Link) error {
	return n.end(ctx, "restore", links, Cut)
}

func (n *Network) begin(ctx context.Context, verb string, links []cluster.Link, d cluster.Degradation) error {
	n.changing.Lock()
	defer n.changing.Unlock()
	for _, l := range links {
		if _, already := n.force[rule{l, d.Kind}]; already {
			return fmt.Errorf("%s %v: %s is already %s", verb, links, l, d.Kind)
		}
	}
	if err := n.apply(ctx, links, d); err != nil {
		return fmt.Errorf("%s %v: %w", verb, links, err)
	}
	for _, l := range links {
		n.force[rule{l, d.Kind}] = d
	}
	return nil
}

func (n *Network) end(ctx context.Context, verb string, links []cluster.Link, kind cluster.Disturbance) error {
	n.changing.Lock()
	defer n.changing.Unlock()
	// Rely on the agents rather than n.force, which has no record of a cut that failed partway.
	ended, err := n.each(ctx, n.members(true), links, endOf(kind), calmAction(kind))
	for _, l := range ended {
		delete(n.force, rule{l, kind})
	}
	if err != nil {
		return fmt.Errorf("%s %v: %w", verb, links, err)
	}
	return nil
}

// apply installs the rules for all of the links or, on error, for none. For disturbances that affect connections, it
// first opens the long-lived connections that Measure tests.
func (n *Network) apply(ctx context.Context, links []cluster.Link, d cluster.Degradation) error {
	if err := n.refreshAddresses(ctx, links); err != nil {
		return err
	}
	if d.Kind == cluster.Silence || d.Kind == cluster.Refuse {
		if err := n.connect(ctx, links); err != nil {
			return err
		}
	}
	made, err := n.each(ctx, n.members(false), links, endOf(d.Kind),
		func(e Endpoint, ctx context.Context, peers []Peer) error { return e.Disturb(ctx, peers, d) })
	if err == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	_, left := n.each(ctx, n.members(false), made, endOf(d.Kind), calmAction(d.Kind))
	return errors.Join(err, left)
}

// An end is one of the two ends of a directed link.
type end int

const (
	receiver end = iota
	sender
)

func nodeAt(l cluster.Link, e end) string {
	if e == sender {
		return l.From
	}
	return l.To
}

type action func(e Endpoint, ctx context.Context, peers []Peer) error

// each calls do at the given end of each link, on all nodes concurrently, and returns the links for which it succeeded.
// Links of nodes that are gone need no action.
func (n *Network) each(ctx context.Context, members map[string]Member, links []cluster.Link, where end,
	do action) (done []cluster.Link, err error) {
	at := map[string][]cluster.Link{}
	var nodes []string
	for _, l := range links {
		if err := check(members, l); err != nil {
			return nil, err
		}
		node := nodeAt(l, where)
		if at[node] == nil {
			nodes = append(nodes, node)
		}
		at[node] = append(at[node], l)
	}
	failures := make([]error, len(nodes))
	var group sync.WaitGroup
	for i, node := range nodes {
		var peers []Peer
		for _, l := range n.liveLinks(at[node]) {
			peers = append(peers, members[node].peerView(members[nodeAt(l, 1-where)]))
		}
		if len(peers) > 0 {
			group.Go(func() { failures[i] = do(members[node].Endpoint, ctx, peers) })
		}
	}
	group.Wait()
	for i, node := range nodes {
		if failures[i] == nil {
			done = append(done, at[node]...)
		}
	}
	return done, errors.Join(failures...)
}

// Probe implements cluster.Partitioner. Links of a node that is gone deliver nothing.
func (n *Network) Probe(ctx context.Context, links []cluster.Link) ([]cluster.Probe, error) {
	members := n.members(false)
	must, may, err := n.paths(members, links)
	if err != nil {
		return nil, err
	}
	probes := make([]cluster.Probe, len(must)+len(may))
	group, ctx := errgroup.WithContext(ctx)
	for i, w := range slices.Concat(must, may) {
		from, to := members[w.From], members[w.To]
		probes[i] = cluster.Probe{Link: w.Link, By: w.address(to), Sent: datagrams}
		if len(n.liveLinks([]cluster.Link{w.Link})) == 0 {
			continue
		}
		group.Go(func() error {
			nonces, begun := n.nonces(datagrams), time.Now()
			err := from.Send(ctx, w.to, nonces)
			if err != nil && i >= len(must) {
				return nil
			}
			var arrived Arrived
			if err == nil {
				arrived, err = to.Received(ctx, nonces, patience)
			}
			if err != nil {
				return fmt.Errorf("probe %s: %w", w.Link, err)
			}
			probes[i].Received, probes[i].Took = arrived.Count, time.Since(begun)
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for i, w := range may {
		if p := probes[len(must)+i]; p.Received > 0 {
			n.carried[w] = true
			probes = append(probes, p)
		}
	}
	return slices.Delete(probes, len(must), len(must)+len(may)), nil
}

func (n *Network) nonces(count int) []uint64 {
	all := make([]uint64, count)
	for i := range all {
		all[i] = n.nonce.Add(1)
	}
	return all
}

// Settle waits up to bound until all links deliver packets. A bridge drops packets for a moment after a port is added.
func (n *Network) Settle(ctx context.Context, bound time.Duration) error {
	return n.settle(ctx, n.links(), bound)
}

func (n *Network) settle(ctx context.Context, waiting []cluster.Link, bound time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, bound)
	defer cancel()
	if err := n.refreshAddresses(ctx, waiting); err != nil {
		return err
	}
	for len(waiting) > 0 {
		probes, err := n.Probe(ctx, waiting)
		if err = errors.Join(err, ctx.Err()); err != nil {
			return fmt.Errorf("links that still carry no packets after %v: %v: %w", bound, waiting, err)
		}
		waiting = waiting[:0]
		for _, p := range probes {
			if p.Received < p.Sent && !slices.Contains(waiting, p.Link) {
				waiting = append(waiting, p.Link)
			}
		}
	}
	return nil
}

func (n *Network) links() (all []cluster.Link) {
	members := n.members(false)
	for from := range members {
		for to := range members {
			if from != to {
				all = append(all, cluster.Link{From: from, To: to})
			}
		}
	}
	return all
}

// linksOf returns the links to and from one node.
func (n *Network) linksOf(id string) []cluster.Link {
	return slices.DeleteFunc(n.links(), func(l cluster.Link) bool { return l.From != id && l.To != id })
}

func check(members map[string]Member, l cluster.Link) error {
	_, from := members[l.From]
	_, to := members[l.To]
	if !from || !to || l.From == l.To {
		return fmt.Errorf("%s is not a link of this cluster", l)
	}
	return nil
}
