package sim

import (
	"context"
	"fmt"
	"slices"

	"coup/cluster"
	"coup/nemesis"
	"coup/raftnode/raft"
)

// nodes adapts a World to the interfaces that faults use. Virtual time does not advance while a fault is injected or
// healed.
type nodes struct{ world *World }

var (
	_ cluster.Cluster      = nodes{}
	_ cluster.Killer       = nodes{}
	_ cluster.Pauser       = nodes{}
	_ cluster.Partitioner  = nodes{}
	_ cluster.Degrader     = nodes{}
	_ cluster.ExitReporter = nodes{}
	_ cluster.LossReporter = nodes{}
)

// Cluster returns the world as a target for faults. The result implements cluster.Killer, Pauser, Partitioner,
// Degrader, ExitReporter and LossReporter. Its methods may be called from actions passed to Inject, and between calls
// to Wait.
func (w *World) Cluster() cluster.Cluster { return nodes{w} }

func (c nodes) Environment() string { return "sim" }

// Sequential reports that the cluster's methods must not be called concurrently, and that callers never need to wait in
// real time.
func (c nodes) Sequential() bool { return true }

func (c nodes) Nodes() []cluster.Node {
	all := make([]cluster.Node, c.world.options.Nodes)
	for i := range all {
		all[i] = cluster.Node{ID: string(c.world.nodes[i].id)}
	}
	return all
}

// Collect implements cluster.Cluster. A simulated cluster has no files to collect.
func (c nodes) Collect(context.Context, bool) error { return nil }

func (c nodes) Close(context.Context) error {
	c.world.Close()
	return nil
}

func (c nodes) node(id string) (*node, error) {
	if i := c.world.find(raft.NodeID(id)); i >= 0 {
		return c.world.nodes[i], nil
	}
	return nil, fmt.Errorf("sim: there is no node %q", id)
}

// Kill implements cluster.Killer. A killed node is not restarted automatically.
func (c nodes) Kill(_ context.Context, id string) error {
	n, err := c.node(id)
	if err != nil {
		return err
	}
	n.killed = true
	c.world.crash(n)
	return nil
}

func (c nodes) Restart(_ context.Context, id string) error {
	n, err := c.node(id)
	if err != nil {
		return err
	}
	n.killed = false
	if n.standing == standingStopped {
		n.standing = standingRemoved // restarting it is harmless
	}
	return c.world.restart(n)
}

// Process implements cluster.Killer and cluster.Pauser. A process stalled by a background fault is reported as running,
// as an operating system would report it.
func (c nodes) Process(_ context.Context, id string) (cluster.ProcessState, error) {
	n, err := c.node(id)
	switch {
	case err != nil:
		return cluster.ProcessState{}, err
	case !n.alive():
		return cluster.ProcessState{State: "dead"}, nil
	case n.frozen:
		return cluster.ProcessState{State: "paused", PID: n.pid}, nil
	}
	return cluster.ProcessState{State: "running", PID: n.pid}, nil
}

func (c nodes) Pause(_ context.Context, id string) error {
	n, err := c.node(id)
	switch {
	case err != nil:
		return err
	case !n.alive() || n.frozen:
		return fmt.Errorf("sim: %s is down or already paused", id)
	}
	c.world.pause(n, &n.frozen)
	return nil
}

func (c nodes) Resume(_ context.Context, id string) error {
	n, err := c.node(id)
	switch {
	case err != nil:
		return err
	case !n.alive() || !n.frozen:
		return fmt.Errorf("sim: %s is not paused", id)
	}
	c.world.resume(n, &n.frozen)
	return nil
}

func (c nodes) link(l cluster.Link) (*link, error) {
	from, to := c.world.find(raft.NodeID(l.From)), c.world.find(raft.NodeID(l.To))
	if from < 0 || to < 0 || from == to {
		return nil, fmt.Errorf("sim: there is no link %s", l)
	}
	return c.world.network.link(from, to), nil
}

func (c nodes) Cut(_ context.Context, links []cluster.Link) error { return c.set(links, true) }

func (c nodes) Restore(_ context.Context, links []cluster.Link) error { return c.set(links, false) }

func (c nodes) set(links []cluster.Link, cut bool) error {
	return c.eachOnce(links, func(l *link) bool { return l.cut != cut }, func(found *link, l cluster.Link) {
		found.cut = cut
		c.world.logLink(c.world.find(raft.NodeID(l.From)), c.world.find(raft.NodeID(l.To)), cut, 0)
	})
}

// probes is the number of datagrams sent to verify a link.
const probes = 3

// Probe implements cluster.Partitioner. It ignores link failures caused by background faults.
func (c nodes) Probe(_ context.Context, links []cluster.Link) ([]cluster.Probe, error) {
	all := make([]cluster.Probe, len(links))
	for i, l := range links {
		found, err := c.link(l)
		if err != nil {
			return nil, err
		}
		all[i] = cluster.Probe{Link: l, Sent: probes}
		if !found.cut {
			all[i].Received = probes
		}
	}
	return all, nil
}

func (c nodes) Lost(id string) bool {
	n, err := c.node(id)
	return err == nil && n.lost
}

func (c nodes) Unexpected() []cluster.Death { return slices.Clone(c.world.deaths) }

// view implements nemesis.View from the nodes' current state.
type view struct{ world *World }

var _ nemesis.View = view{}

func (v view) Leaders(context.Context) []string {
	type leading struct {
		name string
		term uint64
	}
	var found []leading
	for _, n := range v.world.nodes {
		if !n.alive() || n.frozen || n.stalled {
			continue
		}
		if s := n.replica.Status(); s.Role == raft.Leader {
			found = append(found, leading{string(n.id), s.Term})
		}
	}
	slices.SortStableFunc(found, func(a, b leading) int { return int(int64(a.term - b.term)) })
	names := make([]string, len(found))
	for i, r := range found {
		names[i] = r.name
	}
	return names
}

// DryRun returns a placeholder cluster of count nodes. It supports only capability queries, such as those of
// nemesis.Fault.Check.
func DryRun(count int) cluster.Cluster {
	w := &World{options: Options{Nodes: count}}
	for i := range count {
		w.nodes = append(w.nodes, &node{id: raft.NodeID(fmt.Sprint("n", i+1))})
	}
	return nodes{w}
}
