package nodes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"coup/cluster"
)

const (
	// SettleBound is how long a new network may take to start delivering packets.
	SettleBound = 30 * time.Second
	// Most is the maximum number of nodes in a cluster, including removed ones that have not been released.
	Most = 200
)

// Add implements cluster.Grower.
func (c *Cluster[H]) Add(ctx context.Context, name string) (cluster.Node, error) {
	return c.add(ctx, name, cluster.Join)
}

// AddReadOnly implements cluster.ReadOnlyStarter.
func (c *Cluster[H]) AddReadOnly(ctx context.Context) (cluster.Node, error) {
	return c.add(ctx, "", cluster.JoinReadOnly)
}

func (c *Cluster[H]) add(ctx context.Context, name string, begins cluster.Beginning) (cluster.Node, error) {
	c.growing.acquire()
	defer c.growing.release()
	n, err := c.vacant(ctx, name)
	if err == nil {
		if err = c.join(ctx, n, begins); err != nil {
			c.Links.Leave(n.ID)
		}
		name = n.ID
	}
	if err != nil {
		return cluster.Node{}, fmt.Errorf("%s: add %s: %w", c.environment, cmp.Or(name, "a node"), err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	n.removed = false
	return c.view(n), nil
}

// join starts a node once its links work and, if the system requires it, once its peers list it as a member.
func (c *Cluster[H]) join(ctx context.Context, n *Node[H], begins cluster.Beginning) error {
	n.busy.acquire()
	defer n.busy.release()
	present := c.Nodes()
	c.mu.Lock()
	n.begins, n.peers = begins, peersOf(present)
	newcomer := c.view(n)
	c.mu.Unlock()
	if err := c.Links.Join(ctx, n.ID, n.Host.Member(), SettleBound); err != nil {
		return err
	}
	if err := cluster.Admit(ctx, c.Options.Software, present, newcomer); err != nil {
		return err
	}
	return n.Host.Start(ctx, c.launchOf(n))
}

// vacant returns the removed node with that name, or a new node if name is empty.
func (c *Cluster[H]) vacant(ctx context.Context, name string) (*Node[H], error) {
	all := c.All()
	if name != "" {
		c.mu.Lock()
		defer c.mu.Unlock()
		if i := slices.IndexFunc(all, func(n *Node[H]) bool { return n.ID == name && n.removed && !n.replaced }); i >= 0 {
			return all[i], nil
		}
		return nil, errors.New("no such node was removed")
	}
	if len(all) == Most {
		return nil, fmt.Errorf("the run has reached the limit of %d nodes", Most)
	}
	n := &Node[H]{ID: fmt.Sprintf("n%d", c.released+len(all)+1), removed: true, busy: newDurableMutex()}
	var err error
	if n.Host, err = c.Room(ctx, n.ID); err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes = append(c.nodes, n)
	return n, nil
}

// Remove implements cluster.Grower.
func (c *Cluster[H]) Remove(ctx context.Context, id string, wipe bool) error {
	c.growing.acquire()
	defer c.growing.release()
	return c.onDead(ctx, id, "remove", func(n *Node[H]) error {
		if err := n.Host.Leave(ctx, wipe); err != nil {
			return err
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		if wipe {
			n.wiped++
			n.emptied++
		}
		n.removed = true
		c.Links.Leave(id)
		return nil
	})
}

// Vacate frees the host of a removed node for reuse. It finds a removed node whose host free accepts, collects its logs
// and data, calls leave, and returns the host. That node can never be added again. If there is no such node, Vacate
// returns the zero H. Only Room may call it.
func (c *Cluster[H]) Vacate(ctx context.Context, free func(H) bool, leave func(H) error) (h H, err error) {
	for _, n := range c.All() {
		if !n.removed || n.replaced || !free(n.Host) {
			continue
		}
		n.busy.acquire()
		defer n.busy.release()
		if err := c.collect(ctx, n, true); err != nil {
			return h, err
		}
		if err := leave(n.Host); err != nil {
			return h, err
		}
		n.replaced = true
		return n.Host, nil
	}
	return h, nil
}
