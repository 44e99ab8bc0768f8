package sshhosts

import (
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"coup/cluster"
	"coup/cluster/disk"
	"coup/cluster/nodes"
	"coup/cluster/packet"
	"coup/cluster/rpc"
)

// hosts is the cluster: a node on each of some machines.
type hosts struct {
	*nodes.Cluster[*node]
	fleet     *Fleet
	network   *packet.Network      // also where links cannot be cut, to see that they carry
	abilities []cluster.Capability // that all machines have
	most      int                  // how many nodes there may be: so many machines are not for services
	spares    []*machine           // those of them that never had a node

	mu     sync.Mutex // held only for moments
	closed bool
}

var _ interface {
	nodes.Real
	cluster.MachineBreaker
	cluster.Rebooter
	cluster.DiskThrottler
	cluster.Bounded
} = (*hosts)(nil)

// node is a node on a machine: a nodes.Host.
type node struct {
	*machine
	id      string
	cluster *hosts
	lives   int     // how often it was started
	down    bool    // the machine was restarted, and the node was not yet
	boots   int     // how often the machine was
	returns bool    // its machine is kept for it when it is removed
	doors   []*door // that of clients first; the cluster's mutex guards them
	reached atomic.Pointer[cluster.Node]
}

// Start starts a node on each of the first machines. The nodes may not answer yet when it returns.
func (f *Fleet) Start(ctx context.Context, o cluster.Options) (cluster.Cluster, error) {
	c := &hosts{Cluster: nodes.New[*node]("hosts", o), fleet: f}
	machines, err := f.reach(ctx, func(text string) { c.Progress("%s", text) })
	if err != nil {
		return nil, fmt.Errorf("hosts: %w", err)
	}
	names, services := c.Names(), len(c.Names())-o.Nodes
	if len(machines) < len(names) {
		err := fmt.Errorf("hosts: %d machines are named, and %d are needed: use --nodes %d, or name more with --hosts",
			len(machines), len(names), len(machines)-services)
		return nil, errors.Join(err, f.release(ctx))
	}
	var all []*node
	for i, id := range names {
		all = append(all, c.on(machines[i], id))
	}
	members := c.Place(all)
	c.spares = machines[len(names):]
	for _, m := range c.spares {
		members[m.name] = m.member()
	}
	c.Progress("waiting until the machines reach each other")
	c.network, c.Room = packet.NewNetwork(members), c.room
	c.Links = c.network
	if err := c.network.Settle(ctx, settleBound); err != nil {
		return nil, errors.Join(
			fmt.Errorf("hosts: %w. Let the machines reach each other on port %d by UDP and TCP, and on those of %s", err,
				packet.ProbePort, o.Software.Name()), c.Close(ctx))
	}
	c.most = len(machines) - services
	for _, m := range c.spares {
		c.network.Leave(m.name)
	}
	for _, m := range machines {
		go c.watch(m)
	}
	if o.Software.Traits().Attached == nil {
		c.Progress("starting %d nodes", o.Nodes)
	} else {
		c.Progress("looking for what runs on %d machines", o.Nodes)
	}
	if err := c.Launch(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("hosts: %w", err), c.Close(context.WithoutCancel(ctx)))
	}
	return c.with(c.network, machines), nil
}

// settleBound is how long it may take until the machines reach each other.
const settleBound = 15 * time.Second

// on is a node on a machine. Its doors are closed.
func (c *hosts) on(m *machine, id string) *node {
	n := &node{machine: m, id: id, cluster: c}
	t := c.Options.Software.Traits()
	for _, port := range append([]int{t.ServingPort()}, t.Ports...) {
		n.doors = append(n.doors, &door{port: port, at: "127.0.0.1:0"})
	}
	_ = n.admit(false)
	return n
}

func (n *node) Reached() cluster.Node { return *n.reached.Load() }
func (n *node) Member() packet.Member { return n.member() }

func (n *node) Folders() (data, kept string) {
	return path.Join(n.about.Folder, dataFolder), path.Join(n.about.Folder, keptFolder)
}

func (n *node) Start(ctx context.Context, of cluster.Launch) error {
	if n.down {
		if err := n.reconnect(ctx); err != nil {
			return err
		}
	}
	of.LoseUnsynced = of.LoseUnsynced && offers(n.about.Abilities, power) != nil // or the program would have to do it
	runs, p := of.Software.Traits().Attached, cluster.Process{}
	if runs == nil {
		var err error
		if p, err = of.Software.Process(of); err != nil {
			return err
		}
		if p.Program, err = n.place(ctx, cmp.Or(p.Program, of.Binary)); err != nil {
			return err
		}
		p.Arguments = slices.Clone(p.Arguments)
		for i, word := range p.Arguments {
			if info, err := os.Stat(word); err == nil && filepath.IsAbs(word) && info.Mode().IsRegular() &&
				!strings.HasPrefix(word, n.about.Folder) {
				if p.Arguments[i], err = n.place(ctx, word); err != nil {
					return err
				}
			}
		}
	}
	p.Port = of.Software.Traits().ServingPort()
	o := n.cluster.Options
	if err := n.agent.Order(ctx, "Start", n.id, n.lives, runs, p,
		disks{o.PlainDisks, o.LoseUnsynced, o.PosixNames, o.Seed}); err != nil {
		return fmt.Errorf("%s: %w", n.machine.name, err)
	}
	n.lives++
	return n.admit(true)
}

// admit lets clients come to a node, or has them refused.
func (n *node) admit(lives bool) error {
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()
	var failures []error
	v := cluster.Node{Address: n.about.Address.String()}
	for i, d := range n.doors {
		d.lock()
		if lives && !n.cluster.closed {
			failures = append(failures, n.unlock(d))
		}
		if url := "http://" + d.at; i == 0 {
			v.ClientURL = url
		} else {
			v.Further = v.Further.With(d.port, url)
		}
	}
	n.reached.Store(&v)
	return errors.Join(failures...)
}

// place returns where a file of this machine is on the node's. What is not there is copied. Only a program that needs
// libraries must be installed.
func (m *machine) place(ctx context.Context, file string) (string, error) {
	file, err := filepath.Abs(file)
	if err != nil {
		return "", err
	}
	if needsLoader(file) {
		if there, err := rpc.Call[bool](ctx, m.agent, "Has", file); err != nil || there {
			return file, err
		}
		return "", fmt.Errorf("%s has no %s, which needs its libraries beside it: install it there", m.name, file)
	}
	if file, err = programFor(file, m.about.Processor); err != nil {
		return "", err
	}
	digest, err := disk.Digest(file)
	if err != nil {
		return "", err
	}
	there := path.Join(path.Dir(m.about.Folder), copiesFolder, digest[:16], filepath.Base(file))
	if has, err := rpc.Call[bool](ctx, m.agent, "Has", there); err != nil || has {
		return there, err
	}
	content, err := os.Open(file)
	if err != nil {
		return "", err
	}
	defer content.Close()
	response, err := m.agent.Send(ctx, "keep?path="+there, content)
	if err != nil {
		return "", fmt.Errorf("copy %s: %w", file, err)
	}
	return there, response.Body.Close()
}

// watch notes the deaths on a machine that nobody caused, at the time of this one.
func (c *hosts) watch(at *machine) {
	for {
		d, err := rpc.Call[cluster.Death](context.Background(), at.agent, "Death")
		if err != nil {
			c.mu.Lock()
			over := c.closed || at.leaving.Load()
			c.mu.Unlock()
			id := c.Where(func(n *node) bool {
				c.mu.Lock()
				defer c.mu.Unlock()
				return n.machine == at
			})
			if id != "" && !over {
				c.Died(cluster.Death{Node: id, At: time.Now(), Exit: strings.TrimSpace("the connection to " + at.name +
					" was lost. " + at.said.String())})
			}
			return
		}
		d.At = time.Now()
		c.Died(d)
	}
}

func (n *node) Kill(ctx context.Context) error { return n.end(ctx, "Kill") }
func (n *node) Stop(ctx context.Context) error { return n.end(ctx, "Stop") }

func (n *node) end(ctx context.Context, how string) error {
	if n.down {
		return os.ErrProcessDone
	}
	return errors.Join(n.agent.Order(ctx, how), n.admit(false))
}

func (n *node) Pause(ctx context.Context) error  { return n.agent.Order(ctx, "Pause") }
func (n *node) Resume(ctx context.Context) error { return n.agent.Order(ctx, "Resume") }

func (n *node) Files(ctx context.Context) (map[string][]byte, error) {
	return rpc.Call[map[string][]byte](ctx, n.agent, "Files")
}

func (n *node) Sizes(ctx context.Context) (map[string]int64, error) {
	return rpc.Call[map[string]int64](ctx, n.agent, "Sizes")
}

func (n *node) File(ctx context.Context, file string) ([]byte, error) {
	return rpc.Call[[]byte](ctx, n.agent, "File", file)
}

func (n *node) Overwrite(ctx context.Context, file string, content []byte) error {
	return n.agent.Order(ctx, "Overwrite", file, content)
}

func (n *node) SetBack(ctx context.Context, files map[string][]byte) error {
	return n.agent.Order(ctx, "SetBack", files)
}

func (n *node) Copy(ctx context.Context) error    { return n.agent.Order(ctx, "Copy") }
func (n *node) PutBack(ctx context.Context) error { return n.agent.Order(ctx, "PutBack") }

func (n *node) Runs(ctx context.Context) (string, error) {
	return rpc.Call[string](ctx, n.agent, "Runs")
}

func (n *node) Command(words, environment []string) func(context.Context) (string, error) {
	at := n.machine
	return func(ctx context.Context) (string, error) {
		done, err := rpc.Call[outcome](ctx, at.agent, "Command", words, environment)
		switch {
		case ctx.Err() != nil:
			return "", fmt.Errorf("%s gave no answer in time", strings.Join(words, " "))
		case done.Failed != nil:
			return "", done.Failed
		}
		return done.Output, err
	}
}

// Collect implements nodes.Host. Logs go into the folder itself, and data below it.
func (n *node) Collect(ctx context.Context, folder string, data bool) error {
	what := "collect"
	if data {
		what += "?" + dataFolder
	}
	response, err := n.agent.Send(ctx, what, nil)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	plain, err := gzip.NewReader(response.Body)
	if err != nil {
		return err
	}
	return disk.Unpack(plain, folder, func(name string) string { return strings.TrimPrefix(name, keptFolder+"/") })
}

func (c *hosts) Close(ctx context.Context) error {
	c.mu.Lock()
	closed := c.closed
	c.closed = true
	c.mu.Unlock()
	if closed {
		return nil
	}
	err := c.Every(func(of *nodes.Node[*node]) error {
		n := of.Host
		_ = n.admit(false)
		if c.Options.Software.Traits().Attached == nil {
			return nil
		}
		if err := n.agent.Order(ctx, "Leave"); err != nil {
			return fmt.Errorf("hosts: leave %s as it was: %w", n.machine.name, err)
		}
		return nil
	})
	return errors.Join(err, c.fleet.release(ctx))
}
