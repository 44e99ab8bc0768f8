package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"coup/raftnode/api"
	"coup/raftnode/client"
	"coup/raftnode/gossip"
	"coup/raftnode/raft"
)

// places holds the nodes' addresses, from the configuration and from the command line.
type places struct {
	started map[raft.NodeID]peer
	log     *slog.Logger

	mu      sync.Mutex
	members map[raft.NodeID]peer
}

// configure records the addresses in a configuration, and returns them. An address that cannot be parsed is treated as
// missing.
func (p *places) configure(c raft.Configuration) map[raft.NodeID]gossip.Addresses {
	members, addresses := make(map[raft.NodeID]peer), make(map[raft.NodeID]gossip.Addresses)
	for _, id := range c.Members() {
		addresses[id] = gossip.Addresses{}
		text := c.Addresses[id]
		if text == "" {
			continue
		}
		place, err := splitPlace(text, defaultPorts)
		if err != nil {
			p.log.Warn("invalid member address in the configuration", "member", id, "address", text, "error", err)
			continue
		}
		members[id], addresses[id] = place, place.addresses()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.members = members
	return addresses
}

// seeds returns the gossip addresses of all known nodes.
func (p *places) seeds() map[raft.NodeID][]string {
	p.mu.Lock()
	defer p.mu.Unlock()
	seeds := make(map[raft.NodeID][]string)
	for _, all := range []map[raft.NodeID]peer{p.members, p.started} {
		for id, place := range all {
			seeds[id] = append(seeds[id], place.gossipAddress())
		}
	}
	return seeds
}

// neighbours implements membership.Peers through the other nodes' HTTP API.
type neighbours struct {
	self      raft.NodeID
	named     []raft.NodeID // the nodes on the command line, sorted
	directory *gossip.Directory
	client    *client.Client
	settings  settings
}

// askTimeout limits one request to another node.
const askTimeout = time.Second

func newNeighbours(s settings, d *gossip.Directory) (*neighbours, error) {
	c, err := client.New(nil, client.Options{
		Timeout: askTimeout, DialTimeout: askTimeout / 2, MaxIdleConnections: 1, FollowURLs: true,
		ByID: true, TLS: s.clientTLS,
	})
	return &neighbours{self: s.id, named: slices.Sorted(maps.Keys(s.peers)), directory: d, client: c, settings: s}, err
}

// Status returns a node's status.
func (n *neighbours) Status(ctx context.Context, id raft.NodeID) (s api.Status, err error) {
	err = n.each(id, func() (err error) {
		s, err = n.client.Status(ctx, string(id))
		return err
	})
	return s, err
}

// Members returns the leader's configuration, after a quorum has confirmed its leadership. It tries every known node,
// because any of them may know the leader. It verifies the cluster ID, because an address may have been taken over by a
// node of another cluster, possibly with the same node ID.
func (n *neighbours) Members(ctx context.Context, cluster uint64) (c api.Configuration, err error) {
	var refusals []string
	for _, id := range n.directory.Known() {
		if id == n.self {
			continue
		}
		err := n.each(id, func() (err error) {
			if c, err = n.client.Members(ctx, string(id)); err == nil {
				err = n.agree(ctx, cluster, c)
			}
			return err
		})
		if err == nil {
			return c, nil
		}
		var refused *client.Error
		switch {
		case !errors.As(err, &refused):
		case refused.Type == client.BadReply:
			err = errors.New(refused.Message)
		default:
			err = errors.New(string(refused.Type))
		}
		refusals = append(refusals, fmt.Sprintf("%s: %v", id, err))
	}
	if len(refusals) == 0 {
		return c, errors.New("no other node is known")
	}
	return c, errors.New(strings.Join(refusals, ", "))
}

// agree returns an error if the leader belongs to a different cluster than this node. If this node has no cluster ID
// yet, the leader is compared with the nodes on the command line, because gossip may have found nodes of several
// clusters.
func (n *neighbours) agree(ctx context.Context, cluster uint64, c api.Configuration) error {
	switch {
	case c.Cluster == 0 || c.Cluster == cluster:
		return nil
	case cluster != 0:
		return fmt.Errorf("%s leads another cluster", c.Node)
	}
	for _, id := range n.named {
		if id == n.self || id == c.Node {
			continue
		}
		if s, err := n.Status(ctx, id); err == nil && s.ID == id && s.Phase != api.PhaseBlank && s.Cluster != 0 &&
			s.Cluster != c.Cluster {
			return fmt.Errorf("%s leads another cluster, not the one that %s belongs to", c.Node, id)
		}
	}
	return nil
}

// each calls query with each URL of a node until it succeeds.
func (n *neighbours) each(id raft.NodeID, query func() error) error {
	err := errors.New("its address is unknown")
	urls := n.directory.ClientURLs(id)
	if secured := n.settings.secured; n.settings.clientTLS != nil {
		for i, url := range slices.Clone(urls) {
			urls[i] = secured(url)
			if !n.settings.secure {
				urls = append(urls, url) // the node may not have certificates yet
			}
		}
	}
	for _, url := range urls {
		if err = n.client.Learn(string(id), url); err != nil {
			continue
		}
		if err = query(); err == nil {
			return nil
		}
	}
	return err
}
