package packet

import (
	"context"
	"errors"
	"net/netip"
	"sync"

	"coup/cluster/rpc"
)

// A PublishedPort is a port of a node's host that is forwarded to the node.
type PublishedPort struct {
	Address netip.Addr // the zero value means all addresses of the host
	Port    uint16
	UDP     bool
}

// A Guard completes the cuts of one node. Packets that pass through a published port arrive from the host, as those of
// clients do, so only the node that has dialed the port can recognize them.
type Guard struct {
	To, From []PublishedPort // packets to and from these are dropped
	Gateways []netip.Addr    // the host's addresses in the node's networks
	Peers    []netip.Addr    // packets from these are counted, except for probes
}

// Blocked counts the packets that nodes themselves have sent over cut links.
type Blocked struct{ Direct, Published uint64 }

// A guarder is an Endpoint that supports a Guard.
type guarder interface {
	SetGuard(ctx context.Context, g Guard) (Blocked, error)
}

// SetGuard replaces the agent's guard, and returns what the previous one has counted.
func (c *Client) SetGuard(ctx context.Context, g Guard) (Blocked, error) {
	return rpc.Call[Blocked](ctx, c.agent(), "SetGuard", g)
}

// GuardCuts extends the active cuts to the members' published ports, and returns what all cuts have blocked since the
// previous call. Call it after each Cut, Restore and Return if nodes are free to choose how they reach each other.
func (n *Network) GuardCuts(ctx context.Context) (total Blocked, err error) {
	n.changing.Lock()
	defer n.changing.Unlock()
	var mu sync.Mutex
	var group sync.WaitGroup
	members := n.members(false)
	for id, g := range n.guards() {
		agent, can := members[id].Endpoint.(guarder)
		if !can {
			continue
		}
		group.Go(func() {
			blocked, failed := agent.SetGuard(ctx, g)
			n.note(id, func(k *memberRecord) { k.guarded = failed != nil || !g.isEmpty() })
			mu.Lock()
			defer mu.Unlock()
			total.Direct += blocked.Direct
			total.Published += blocked.Published
			err = errors.Join(err, failed)
		})
	}
	group.Wait()
	return total, err
}

func (g Guard) isEmpty() bool { return len(g.To)+len(g.From)+len(g.Peers) == 0 }

// guards returns the guard of each live member that needs or has one. n.changing must be held.
func (n *Network) guards() map[string]Guard {
	n.mu.Lock()
	defer n.mu.Unlock()
	all := map[string]Guard{}
	for id, m := range n.known {
		g := Guard{Gateways: m.Gateways}
		for r := range n.force {
			if r.kind == Cut && r.From == id {
				g.To = append(g.To, n.known[r.To].Published...)
			}
			if r.kind == Cut && r.To == id {
				g.From = append(g.From, n.known[r.From].Published...)
				g.Peers = append(g.Peers, m.peerView(n.known[r.From].Member)...)
			}
		}
		if !m.gone && (m.guarded || !g.isEmpty()) {
			all[id] = g
		}
	}
	return all
}
