// Package memory runs a cluster inside the current process. Each node is a set of goroutines with a simulated network,
// disk and clock behind [host.Host]. Killing a node is a power loss, in which it loses unsynced data.
//
// The package takes all time from package time, so a whole run can take place in a bubble of testing/synctest. Tests
// use it through couptest.Simulate.
//
// Connections behave like TCP. A write blocks when the buffer is full. Lost data is retransmitted with exponential
// backoff from 200 ms to 2 minutes, and the connection fails after about 15 minutes. A link between two nodes carries a
// burst of 16 MiB at once, and 100 Mbit/s after that.
//
// To kill a node, coup waits up to 100 ms for its next fsync, and cuts the power as that fsync begins. Such a kill is
// more likely to tear a long append than a short one. The fault torn-write tears writes of any length.
package memory

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"coup/cluster"
	disks "coup/cluster/disk"
	"coup/cluster/nodes"
	"coup/cluster/packet"
	"coup/cluster/simproc"
	"coup/host"
)

// Name is the name of this environment.
const Name = "memory"

// clients is the address from which clients connect. No fault cuts or degrades their links.
const clients = "127.77.1.1"

// clusterNetwork contains the addresses of all nodes and clients.
var clusterNetwork = net.IPNet{IP: net.IPv4(127, 77, 0, 0).To4(), Mask: net.CIDRMask(16, 32)}

// A Cluster is a cluster whose nodes are goroutines.
type Cluster struct {
	able
	all         *nodes.Cluster[*machine]
	net         *Network
	start       host.Start
	maxSyncTime time.Duration
	diskHook    atomic.Pointer[DiskHook]
	timed       atomic.Bool // a node has called Host.Now

	mu   sync.Mutex
	pids int // number of PIDs assigned so far
}

// able lists the methods that the cluster takes from package nodes. Nodes cannot run commands or be upgraded.
type able interface {
	Environment() string
	Software() cluster.Software
	Nodes() []cluster.Node
	Collect(ctx context.Context, data bool) error
	KeepDataBeforeStart(node, to string) error
	KeepData(ctx context.Context, node, to string, limit int64) error
	nodes.ExitLog
	cluster.Stopper
	cluster.Grower
	cluster.DiskCopier
	cluster.Breaker
}

var _ interface {
	cluster.Running
	cluster.MachineBreaker
	cluster.Partitioner
	cluster.Degrader
	cluster.Pauser
} = (*Cluster)(nil)

// New returns a cluster whose nodes have not been started yet. An fsync takes up to maxSyncTime, which must be 0
// without the patched runtime: virtual time would stop whenever a node syncs while it holds a mutex.
func New(o cluster.Options, maxSyncTime time.Duration, start host.Start) *Cluster {
	c := &Cluster{all: nodes.New[*machine](Name, o), net: NewNetwork(o.Seed), start: start, maxSyncTime: maxSyncTime}
	c.net.limited = true
	if simproc.Available() { // for the same reason, writes should rarely block without it
		c.net.buffer = []int{128 << 10, 1 << 20, defaultBuffer}[rand.New(rand.NewPCG(o.Seed, 2)).IntN(3)]
	}
	c.able, c.all.Links, c.all.Room = c.all, c, c.room
	var hosts []*machine
	for _, id := range c.all.Names() {
		m, _ := c.room(context.Background(), id)
		hosts = append(hosts, m)
	}
	c.all.Place(hosts)
	return c
}

// Start starts all nodes.
func (c *Cluster) Start(ctx context.Context) error { return c.all.Launch(ctx) }

// room returns the machine for a new node.
func (c *Cluster) room(_ context.Context, id string) (*machine, error) {
	m := &machine{cluster: c, id: id, address: "127.77.0." + id[1:], faults: disks.NewFaults()}
	m.disk, m.crash.watcher.Kill = m.emptyDisk(), m.killAtCrashPoint
	return m, nil
}

// Join and Leave do nothing, because simulated links need no setup.
func (*Cluster) Join(context.Context, string, packet.Member, time.Duration) error { return nil }
func (*Cluster) Leave(string)                                                     {}

// Dial connects a client to a node.
func (c *Cluster) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	if err := checkAddress(network, address, errNoRoute); err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: err}
	}
	return c.net.dial(ctx, clients, address)
}

// Bypassed reports whether the nodes have accepted connections from Dial, such as health checks, although no request
// was ever sent on one. The clients then probably use the real network.
func (c *Cluster) Bypassed() bool {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	s := c.net.host(clients)
	return s.ports > 0 && !s.written
}

// PowerOff cuts the power of a node immediately. Unlike Kill it waits for nothing, so a [DiskHook] may call it. It
// returns os.ErrProcessDone if the node is dead already.
func (c *Cluster) PowerOff(id string) error {
	p := c.find(id).running()
	if p == nil {
		return os.ErrProcessDone
	}
	p.powerOff()
	return nil
}

// Pause implements [cluster.Pauser]. With the patched runtime it stops all goroutines of the node. Otherwise it stops
// only the node's network I/O, and its timers keep firing.
func (c *Cluster) Pause(_ context.Context, id string) error { return c.find(id).setPaused(true) }

// Resume implements [cluster.Pauser].
func (c *Cluster) Resume(_ context.Context, id string) error { return c.find(id).setPaused(false) }

// ByMachine implements cluster.MachineBreaker.
func (c *Cluster) ByMachine(part cluster.Part) error {
	if part == cluster.Disk || part == cluster.Clock {
		return nil
	}
	return fmt.Errorf("a simulated node has no %s of its own", part)
}

// SlowsSyncs returns an error if an fsync cannot be delayed.
func (c *Cluster) SlowsSyncs() error {
	if c.maxSyncTime == 0 {
		return errors.New("the patched Go runtime of `coup sweep PACKAGE`, in which an fsync can take virtual time")
	}
	return nil
}

// BreakDisk implements cluster.Breaker.
func (c *Cluster) BreakDisk(ctx context.Context, id string, f cluster.DiskFaults) (cluster.Failpoints, error) {
	c.find(id).faults.Break(f)
	return c.Failpoints(ctx, id)
}

// BreakClock implements cluster.Breaker.
func (c *Cluster) BreakClock(ctx context.Context, id string, f cluster.ClockFaults) (cluster.Failpoints, error) {
	if f != (cluster.ClockFaults{}) && !c.timed.Load() {
		return cluster.Failpoints{}, errors.New("clock faults have no effect, because no node has called Host.Now")
	}
	if p := c.find(id).running(); p != nil {
		p.clock.set(f)
	}
	return c.Failpoints(ctx, id)
}

// Failpoints implements cluster.Breaker.
func (c *Cluster) Failpoints(_ context.Context, id string) (r cluster.Failpoints, err error) {
	if p := c.find(id).running(); p != nil {
		r.Clock = p.clock.report()
	}
	r.Disk = c.find(id).faults.Report()
	return r, nil
}

// find returns the machine of a node, which may have been removed.
func (c *Cluster) find(id string) *machine {
	all := c.all.All()
	return all[slices.IndexFunc(all, func(n *nodes.Node[*machine]) bool { return n.ID == id })].Host
}

// Cut implements cluster.Partitioner.
func (c *Cluster) Cut(_ context.Context, links []cluster.Link) error { return c.cut(true, links) }

// Restore implements cluster.Partitioner.
func (c *Cluster) Restore(_ context.Context, links []cluster.Link) error { return c.cut(false, links) }

func (c *Cluster) cut(cut bool, links []cluster.Link) error {
	placed := c.placed(links)
	for i, l := range placed {
		if c.net.carries(l) != cut {
			return fmt.Errorf("the link %s is already in the requested state", links[i])
		}
	}
	c.net.Cut(cut, placed...)
	return nil
}

// Probe implements cluster.Partitioner.
func (c *Cluster) Probe(_ context.Context, links []cluster.Link) (all []cluster.Probe, _ error) {
	for i, l := range c.placed(links) {
		p := cluster.Probe{Link: links[i], Sent: 1}
		if c.net.carries(l) {
			p.Received = 1
		}
		all = append(all, p)
	}
	return all, nil
}

// placed translates links between node IDs to links between addresses.
func (c *Cluster) placed(links []cluster.Link) (all []cluster.Link) {
	for _, l := range links {
		all = append(all, cluster.Link{From: c.find(l.From).address, To: c.find(l.To).address})
	}
	return all
}

// Close implements cluster.Cluster.
func (c *Cluster) Close(context.Context) error {
	return c.all.Every(func(n *nodes.Node[*machine]) error {
		defer n.Host.crash.watcher.Close()
		if p := n.Host.running(); p != nil {
			p.powerOff()
		}
		n.Host.awaitStop()
		return nil
	})
}
