package packet

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"

	"coup/cluster"
)

// A Trapper is an Endpoint that can catch the connections of its node. Its methods are those of [cluster.Interceptor].
type Trapper interface {
	SetTraps(ctx context.Context, traps []Trap) error
	Catches(ctx context.Context) ([]cluster.Catch, error)
	Release(ctx context.Context) ([]cluster.Catch, error)
}

// A Trap is a cluster.Trap as one agent sees it. It is set at the receiver, behind the rules that cut links, so held
// bytes arrive even during a partition. Clients have no agent, so a trap for bytes to them is set at the sender.
type Trap struct {
	cluster.Trap
	Peer Peer `json:"peer,omitempty"` // the other node; nil for clients
	// A client is whatever uses one of Ports, and has none of the addresses in Nodes. It connects from the node's own
	// machine if Relayed is set, and from elsewhere otherwise.
	Ports   []int        `json:"ports,omitempty"`
	Nodes   []netip.Addr `json:"nodes,omitempty"`
	Relayed bool         `json:"relayed,omitempty"`
}

// A trapSite is a node at which traps are set.
type trapSite struct {
	Trapper
	catches []cluster.Catch // as last reported
	lost    bool            // the node's network namespace has disappeared since, with all its connections
}

var _ cluster.Interceptor = (*Network)(nil)

// Intercepts implements cluster.Interceptor.
func (n *Network) Intercepts(ctx context.Context) error {
	for _, m := range n.members(false) {
		features, err := m.Features(ctx)
		if err != nil {
			return err
		}
		return OffersTraps(features)
	}
	return errors.New("there is no node to query")
}

// SetTraps implements cluster.Interceptor. It ignores traps for nodes that are gone.
func (n *Network) SetTraps(ctx context.Context, traps []cluster.Trap) error {
	var links []cluster.Link
	for _, t := range traps {
		links = append(links, t.Link)
	}
	if err := n.refreshAddresses(ctx, links); err != nil {
		return err
	}
	members, at := n.members(false), map[string][]Trap{}
	for _, t := range traps {
		node, placed, err := place(t, members)
		if err != nil {
			return err
		}
		if len(n.liveLinks([]cluster.Link{t.Link})) > 0 {
			at[node] = append(at[node], placed)
		}
	}
	n.mu.Lock()
	for node := range at {
		if n.sites[node] == nil {
			n.sites[node] = &trapSite{Trapper: members[node].Endpoint.(Trapper)}
		}
	}
	n.mu.Unlock()
	_, err := n.atSites(func(node string, agent Trapper) ([]cluster.Catch, error) {
		if at[node] == nil {
			return agent.Catches(ctx)
		}
		return nil, agent.SetTraps(ctx, at[node])
	})
	return err
}

// place returns the node at which a trap is set, and the trap for its agent.
func place(t cluster.Trap, members map[string]Member) (node string, placed Trap, err error) {
	node, other := t.To, t.From
	if node == cluster.Clients {
		node, other = other, node
	}
	m, known := members[node]
	peer, isNode := members[other]
	if !known || node == other || !isNode && other != cluster.Clients {
		return "", Trap{}, fmt.Errorf("%s is not a link of this cluster", t.Link)
	}
	if _, can := m.Endpoint.(Trapper); !can {
		return "", Trap{}, fmt.Errorf("the agent of %s cannot catch connections", node)
	}
	if other != cluster.Clients {
		return node, Trap{Trap: t, Peer: m.peerView(peer)}, nil
	}
	placed = Trap{Trap: t, Ports: m.Ports, Relayed: m.Relayed}
	for id, peer := range members {
		if id != node {
			placed.Nodes = append(placed.Nodes, m.peerView(peer)...)
		}
	}
	return node, placed, nil
}

// Catches implements cluster.Interceptor.
func (n *Network) Catches(ctx context.Context) ([]cluster.Catch, error) {
	return n.atSites(func(_ string, agent Trapper) ([]cluster.Catch, error) { return agent.Catches(ctx) })
}

// Release implements cluster.Interceptor.
func (n *Network) Release(ctx context.Context) ([]cluster.Catch, error) {
	all, err := n.atSites(func(_ string, agent Trapper) ([]cluster.Catch, error) { return agent.Release(ctx) })
	if err == nil {
		n.mu.Lock()
		defer n.mu.Unlock()
		clear(n.sites)
	}
	return all, err
}

// atSites calls do concurrently for the agents that have traps, and returns all catches in the order of the nodes.
func (n *Network) atSites(do func(node string, agent Trapper) ([]cluster.Catch, error)) (all []cluster.Catch, _ error) {
	n.mu.Lock()
	sites := maps.Clone(n.sites)
	n.mu.Unlock()
	nodes := slices.Sorted(maps.Keys(sites))
	found, failures := make([][]cluster.Catch, len(nodes)), make([]error, len(nodes))
	var group sync.WaitGroup
	for i, node := range nodes {
		group.Go(func() { found[i], failures[i] = do(node, sites[node].Trapper) })
	}
	group.Wait()
	n.mu.Lock()
	defer n.mu.Unlock()
	for i, node := range nodes {
		switch s := sites[node]; {
		case s.lost:
			failures[i] = nil
			for j := range s.catches {
				c := &s.catches[j]
				c.Released = true
				c.SenderGone, c.ReceiverGone = c.SenderGone || c.From == node, c.ReceiverGone || c.To == node
			}
		case failures[i] != nil:
			failures[i] = fmt.Errorf("the traps at %s: %w", node, failures[i])
		case found[i] != nil:
			s.catches = found[i]
		}
		all = append(all, sites[node].catches...)
	}
	return all, errors.Join(failures...)
}

// loseSite records that the network namespace of a node is gone.
func (n *Network) loseSite(node string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if s := n.sites[node]; s != nil {
		s.lost = true
	}
}
