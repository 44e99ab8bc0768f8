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
	"coup/cluster/pinned"
	"coup/cluster/rpc"
	"coup/internal/secret"
)

// hosts is a cluster with one node per machine.
type hosts struct {
	*nodes.Cluster[*node]
	fleet     *Fleet
	network   *packet.Network      // set even if links cannot be cut, to check connectivity
	abilities []cluster.Capability // the capabilities common to all machines
	most      int                  // maximum number of nodes: the machines not used for services
	spares    []*machine           // the machines that have never had a node

	mu      sync.Mutex // held only briefly
	closed  bool
	program *pinned.Files // nil unless the nodes must keep running the same program
}

var _ interface {
	nodes.Real
	cluster.MachineBreaker
	cluster.Rebooter
	cluster.DiskThrottler
	cluster.Bounded
} = (*hosts)(nil)

// node implements nodes.Host for a node on a remote machine.
type node struct {
	*machine
	id      string
	cluster *hosts
	lives   int              // number of starts so far
	down    bool             // the machine was rebooted, and coup has not reconnected yet
	boots   int              // number of reboots so far
	returns bool             // its machine stays reserved for it after it is removed
	doors   []*forwardedPort // the client port first; guarded by the cluster's mutex
	reached atomic.Pointer[cluster.Node]
}

// Start starts one node on each of the first machines. The nodes may not respond yet when it returns.
func (f *Fleet) Start(ctx context.Context, o cluster.Options) (cluster.Cluster, error) {
	c := &hosts{Cluster: nodes.New[*node]("hosts", o), fleet: f, program: pinned.FromContext(ctx)}
	if to := cluster.TraitsOf(c).Attached; to != nil && len(to.ServicePorts) > 0 {
		return nil, errors.New("hosts: all machines must use one port: remove the ports from nodes, and set port")
	}
	machines, err := f.connect(ctx, func(text string) { c.Progress("%s", text) })
	if err != nil {
		return nil, fmt.Errorf("hosts: %w", err)
	}
	names, services := c.Names(), len(c.Names())-o.Nodes
	if len(machines) < len(names) {
		err := fmt.Errorf("hosts: %d machines were given, but %d are needed: use --nodes %d, or name more with --hosts",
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
	c.network, c.Room = packet.NewNetwork(members), c.prepareNode
	c.Links = c.network
	if err := c.network.Settle(ctx, settleTimeout); err != nil {
		return nil, errors.Join(
			fmt.Errorf("hosts: %w. Allow traffic between the machines on UDP and TCP port %d, and on the ports of %s", err,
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
		c.Progress("looking for running servers on %d machines", o.Nodes)
	}
	if err := c.Launch(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("hosts: %w", err), c.Close(context.WithoutCancel(ctx)))
	}
	return c.with(c.network, machines), nil
}

// settleTimeout is how long the machines may take to reach each other.
const settleTimeout = 15 * time.Second

// on returns a node for a machine, with its doors closed.
func (c *hosts) on(m *machine, id string) *node {
	n := &node{machine: m, id: id, cluster: c}
	for _, port := range c.Options.Software.Traits().ClientPorts() {
		n.doors = append(n.doors, &forwardedPort{port: port, at: "127.0.0.1:0"})
	}
	_ = n.setReachable(false)
	return n
}

func (n *node) Reached() cluster.Node { return *n.reached.Load() }

func (n *node) Member() packet.Member {
	m := n.member()
	m.Ports, m.Relayed = n.cluster.Options.Software.Traits().ClientPorts(), true
	return m
}

func (n *node) Folders() (data, kept string) {
	return path.Join(n.about.Folder, dataDir), path.Join(n.about.Folder, keptDir)
}

func (n *node) Start(ctx context.Context, of cluster.Launch) error {
	if n.down {
		if err := n.reconnect(ctx); err != nil {
			return err
		}
	}
	// if coup's file system drops unsynced data, the program need not
	of.LoseUnsynced = of.LoseUnsynced && offers(n.about.Abilities, power) != nil
	of.RealNetwork = true
	runs, p := of.Software.Traits().Attached, cluster.Process{}
	if runs == nil {
		var err error
		if p, err = of.Software.Process(of); err != nil {
			return err
		}
		secret.AddEnvironment(p.Environment)
		secret.AddCommand(p.Arguments...)
		local := cmp.Or(p.Program, of.Binary)
		p.Program, p.Arguments = n.cluster.program.Command(local, p.Arguments)
		if needsLoader(p.Program) { // the machine runs its own installation
			p.Program = local
		}
		if p.Program, err = n.place(ctx, p.Program); err != nil {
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
	p.Port, p.ParentRestartTime = of.Software.Traits().ServingPort(), of.Software.Traits().ParentRestartTime()
	o := n.cluster.Options
	if err := n.agent.Order(ctx, "Start", n.id, n.lives, runs, p,
		disks{o.PlainDisks, o.LoseUnsynced, o.PosixNames, o.FileSystem, o.Seed}); err != nil {
		return fmt.Errorf("%s: %w", n.machine.name, err)
	}
	n.lives++
	return n.setReachable(true)
}

// setReachable opens the node's doors to clients if lives is set, and closes them otherwise.
func (n *node) setReachable(lives bool) error {
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()
	var failures []error
	v := cluster.Node{Address: n.about.Address.String()}
	for i, d := range n.doors {
		d.close()
		if lives && !n.cluster.closed {
			failures = append(failures, n.forward(d))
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

// place returns the path on the machine of a local file, which it copies there if necessary. A dynamically linked
// program is not copied, and must be installed at the same path.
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
	there := path.Join(path.Dir(m.about.Folder), copiesDir, digest[:16], filepath.Base(file))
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

// watch records a machine's unexpected exits, with local timestamps. Losing the connection also counts as an exit.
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
		if !d.Began.IsZero() {
			d.Began = time.Now().Add(d.Began.Sub(d.At))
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
	return errors.Join(n.agent.Order(ctx, how), n.setReachable(false))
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
			return "", fmt.Errorf("%s did not respond in time", strings.Join(words, " "))
		case done.Failed != nil:
			return "", done.Failed
		}
		return done.Output, err
	}
}

// Collect implements nodes.Host. Logs go directly into folder, and data into a subdirectory.
func (n *node) Collect(ctx context.Context, directory string, data bool) error {
	what := "collect"
	if data {
		what += "?" + dataDir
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
	return disk.Unpack(plain, directory, func(name string) string { return strings.TrimPrefix(name, keptDir+"/") })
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
		_ = n.setReachable(false)
		if c.Options.Software.Traits().Attached == nil {
			return nil
		}
		if err := n.agent.Order(ctx, "Leave"); err != nil {
			return fmt.Errorf("hosts: restore %s to its original state: %w", n.machine.name, err)
		}
		return nil
	})
	return errors.Join(err, c.fleet.release(ctx))
}

// KeepsLogsRemotely tells the runner that the logs reach the run's directory only through Collect.
func (*hosts) KeepsLogsRemotely() {}
