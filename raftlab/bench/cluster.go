package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"time"

	"coup/cluster"
	"coup/cluster/netns"
	"coup/cluster/tree"
	"coup/internal/process"
)

// running is a running cluster of one product.
type running struct {
	nodes
	product product
}

// nodes is the subset of a network namespace cluster's methods that the benchmark uses.
type nodes interface {
	cluster.Cluster
	cluster.Killer
	cluster.Grower
	cluster.Commander
}

// Timeouts and polling interval.
const (
	agreementBound = 30 * time.Second
	pollInterval   = 20 * time.Millisecond
	askBound       = 2 * time.Second
	longestWait    = 15 * time.Minute
)

// with starts a cluster, waits for its nodes to agree on a leader, calls use, and shuts the cluster down.
func (m *measurer) with(ctx context.Context, p product, size int, use func(*running) error) error {
	started, err := netns.Start(ctx, cluster.Options{Run: "peers", Nodes: size, Software: p, Binary: p.binary,
		NodeArguments: p.arguments, Dir: m.dir, PlainDisks: true})
	if err != nil {
		return err
	}
	c := &running{started.(nodes), p}
	if _, err = c.leader(ctx); err == nil {
		err = use(c)
	}
	return errors.Join(err, c.Close(context.WithoutCancel(ctx)))
}

// leader waits until all nodes follow the same leader and have applied as much as the leader had at the time of the
// call.
func (c *running) leader(ctx context.Context) (leader cluster.Node, err error) {
	ctx, cancel := context.WithTimeout(ctx, agreementBound)
	defer cancel()
	mark := uint64(0) // applied index of the first leader observed
	err = until(ctx, pollInterval, func(ctx context.Context) error {
		round := map[string]standing{}
		leader = cluster.Node{}
		for _, n := range c.Nodes() {
			s, err := c.standing(ctx, n)
			if err != nil {
				return fmt.Errorf("%s: %w", n.ID, err)
			}
			if round[n.ID] = s; s.leader == s.self {
				leader = n
			}
		}
		if mark == 0 {
			mark = round[leader.ID].applied
		}
		for id, s := range round {
			if leader.ID == "" || s.leader != round[leader.ID].self || s.applied < mark {
				return fmt.Errorf("%s follows %q, and has applied %d of %d entries", id, s.leader, s.applied, mark)
			}
		}
		return nil
	})
	if err != nil {
		err = fmt.Errorf("%d nodes of %s do not agree: %w", len(c.Nodes()), c.product.label, err)
	}
	return leader, err
}

// standing queries a node's status over a new connection, since an existing one may be in reconnect backoff.
func (c *running) standing(ctx context.Context, n cluster.Node) (standing, error) {
	ctx, cancel := context.WithTimeout(ctx, askBound)
	defer cancel()
	to, err := c.product.connect(n)
	if err != nil {
		return standing{}, err
	}
	defer to.Close()
	return to.standing(ctx)
}

// urls returns the client URLs of all raftnode nodes, by node ID.
func (c *running) urls(scheme string) map[string]string {
	urls := make(map[string]string)
	for _, n := range c.Nodes() {
		urls[n.ID] = at(n, scheme)
	}
	return urls
}

// pid returns the process ID of a node's server. It is the last descendant of the node's first process, which is only a
// supervisor.
func (c *running) pid(ctx context.Context, node string) (int, error) {
	first, err := c.Process(ctx, node)
	if err == nil && first.PID == 0 {
		err = fmt.Errorf("%s has died", node)
	}
	if err != nil {
		return 0, err
	}
	all, err := tree.Below(first.PID)
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(filepath.Base(all[len(all)-1].Dir))
}

// until calls condition repeatedly until it succeeds, for at most longestWait.
func until(ctx context.Context, every time.Duration, condition func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, longestWait)
	defer cancel()
	for {
		err := condition(ctx)
		if err == nil {
			return nil
		}
		if process.Sleep(ctx, every) != nil {
			return fmt.Errorf("timed out: %w", err)
		}
	}
}
