package runner

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"coup/checker/model"
	"coup/checker/startup"
	"coup/cluster"
	"coup/cluster/packet"
	"coup/history"
	"coup/internal/results/rundir"
	"coup/systems"
	"coup/workload"
)

const (
	inspectTimeout = 2 * time.Second // for listing a node's sockets, and for a read on one of them
	mostProbes     = 4               // sockets of one node on which a read is tried
)

// An inspector finds out where nodes that do not serve are listening. It is safe for concurrent use.
type inspector struct {
	run   *running
	mu    sync.Mutex
	nodes map[string]inspection
}

// An inspection is what an inspector remembers of a node.
type inspection struct {
	state    string        // its sockets and the end of its log
	since    time.Duration // when that state was first seen
	probed   []startup.Socket
	servesOn int
}

// inspect completes the facts about the first node that does not serve. The others usually have the same mistake. It
// needs nodes in namespaces, because only their logs are current, and all their ports reachable.
func (in *inspector) inspect(ctx context.Context, f *startup.Facts) {
	r := in.run
	i := slices.IndexFunc(f.Nodes, func(n startup.Node) bool { return n.Error.Count > 0 })
	if i < 0 || r.Options.Environment != "netns" {
		return
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	n := &f.Nodes[i]
	n.Sockets = socketsOf(ctx, r.cluster, n.ID)
	seen := in.nodes[n.ID]
	if state := fmt.Sprint(n.Sockets, rundir.LastLogLines(r.Run.Dir(), n.ID)); state != seen.state {
		seen.state, seen.since = state, f.Waited
	}
	n.Quiet = f.Waited - seen.since
	for _, s := range n.Sockets {
		if s.Reachable() && seen.servesOn == 0 && len(seen.probed) < mostProbes && !slices.Contains(seen.probed, s) &&
			r.mayProbe(*f, *n) {
			if seen.probed = append(seen.probed, s); r.readsOn(ctx, n.ID, s.Address.Port()) {
				seen.servesOn = int(s.Address.Port())
			}
		}
	}
	n.ServesOn, in.nodes[n.ID] = seen.servesOn, seen
}

// socketsOf returns the sockets on which a node listens, as far as it can find out.
func socketsOf(ctx context.Context, c cluster.Cluster, node string) []startup.Socket {
	commander, can := c.(cluster.Commander)
	if !can {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	tables, _ := commander.Command(ctx, node, func(cluster.Launch) []string { // the node may just have exited
		return []string{"sh", "-c", "cd /proc/net && cat tcp tcp6 udp udp6; true"}
	})
	return slices.DeleteFunc(startup.ParseSockets(tables), func(s startup.Socket) bool {
		return s.Address.Port() == packet.ProbePort // coup's own
	})
}

// mayProbe reports whether a node's other ports may be sent a request. A port for peers does not expect one, so a
// cluster that was given its port, or is still busy starting, is left alone.
func (r *running) mayProbe(f startup.Facts, n startup.Node) bool {
	own, ok := r.System.(systems.OwnArguments)
	return ok && f.Waited >= f.Ready && n.Quiet >= startup.Patience &&
		!slices.ContainsFunc(n.Sockets, func(s startup.Socket) bool { return int(s.Address.Port()) == f.Port }) &&
		(len(f.Nodes) == 1 || !strings.Contains(strings.Join(own.Arguments(), " "), "{port}"))
}

// readsOn reports whether the system's client can read from a node on the given port.
func (r *running) readsOn(ctx context.Context, id string, port uint16) bool {
	node, err := systems.Find(r.cluster.Nodes(), id)
	if err != nil {
		return false
	}
	node.ClientURL = "http://" + net.JoinHostPort(node.Address, fmt.Sprint(port))
	settings := r.Options.Settings()
	settings.Clients, settings.Readers = 1, 0
	connection, err := r.System.Connect(settings, func() []cluster.Node { return []cluster.Node{node} })
	if err != nil {
		return false
	}
	defer connection.Close()
	read := workload.Op{F: history.Read, Key: "k0", Node: id}
	if slices.Contains(model.Does(r.Options.Model()), history.Txn) {
		read.F, read.Value = history.Txn, history.ListOf(history.ListOf(history.Text("r"), history.Text(read.Key), nil))
	}
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	return connection.Client().Do(ctx, read).Type == history.OK
}
