//go:build linux

package netns

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"coup/cluster"
	"coup/cluster/disk"
	"coup/cluster/disktrace"
	"coup/cluster/faultnode"
	"coup/cluster/netns/pid1"
	"coup/cluster/nodes"
	"coup/cluster/outside"
	"coup/cluster/packet"
	"coup/cluster/pinned"
	"coup/cluster/tree"
	"coup/internal/secret"
)

// local is a cluster of processes in network namespaces.
type local struct {
	*nodes.Cluster[*node]
	*packet.Network
	temp      string // holds the nodes' data directories
	writes    writeLog
	unwatched []string // directories in which writes do not matter
	network   *network
	tempLock  *os.File       // keeps systemd-tmpfiles out of temp
	program   *pinned.Files  // nil unless the nodes must keep running the same program
	published tree.Publisher // the files that nodes create in their working directories
	closing   sync.Once
	recording *disktrace.Recording // nil unless the disks are recorded
	hosts     sync.Map             // has the *node of each ID, including service IDs
	census    tree.Census          // finds the processes of sandboxes
}

var _ interface {
	nodes.Real
	cluster.MachineBreaker
	cluster.Disks
	cluster.Partitioner
	cluster.Interceptor
} = (*local)(nil)

// node implements nodes.Host for a node in its own network namespace.
type node struct {
	*port
	disk.Folder // its data directory
	*faultnode.Node
	cluster *local
	kept    string
	work    string // its working directory; empty for coup's
	lives   int    // number of starts so far
	server  atomic.Pointer[string]
	project atomic.Pointer[pid1.Overlay] // nil before its first start
	trace   *disktrace.Trace             // nil unless its disk is recorded
}

// Start creates the bridge, the namespaces and the processes. The nodes may not respond yet when it returns. It must be
// called inside the run's namespaces; see Enter.
func Start(ctx context.Context, o cluster.Options) (cluster.Cluster, error) {
	if !Inside() {
		return nil, errOutside
	}
	if o.Nodes < 1 || o.Nodes > nodes.Most {
		return nil, fmt.Errorf("netns: %d nodes: want 1 to %d", o.Nodes, nodes.Most)
	}
	if o.Software == nil {
		return nil, errors.New("netns: no program is specified for the nodes")
	}
	c := &local{Cluster: nodes.New[*node]("netns", o), recording: disktrace.FromContext(ctx),
		program:   pinned.FromContext(ctx),
		published: tree.Publisher{OwnMounts: true}, unwatched: append(sharedCaches(), resolve(o.Dir))}
	c.writes.adopt(outside.WantsWatch(ctx))
	if err := c.start(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("netns: %w", err), c.Close(context.WithoutCancel(ctx)))
	}
	return c, nil
}

func (c *local) start(ctx context.Context) (err error) {
	if c.temp, err = makeTempDir(*owner); err != nil {
		return err
	}
	if c.tempLock, err = os.Open(c.temp); err != nil {
		return err
	}
	_ = syscall.Flock(int(c.tempLock.Fd()), syscall.LOCK_SH|syscall.LOCK_NB) // not every file system has locks
	// A node that changes its user must still be able to reach its data.
	if err := os.Chmod(c.temp, 0o711); err != nil {
		return err
	}
	if err := c.makeCopiesDir(); err != nil {
		return err
	}
	c.Progress("creating a network of %d nodes", c.Options.Nodes)
	if c.network, err = newNetwork(0); err != nil {
		return err
	}
	var hosts []*node
	for _, id := range c.Names() {
		n, err := c.prepareNode(ctx, id)
		if err != nil {
			return err
		}
		hosts = append(hosts, n)
	}
	c.Room, c.Network = c.prepareNode, packet.NewNetwork(c.Place(hosts))
	c.Links, c.Free = c.Network, c.freeNode
	if err := c.Settle(ctx, nodes.SettleBound); err != nil {
		return err
	}
	c.Progress("starting %d nodes", c.Options.Nodes)
	return c.Launch(ctx)
}

// prepareNode creates a node's network namespace and directories.
func (c *local) prepareNode(_ context.Context, id string) (*node, error) {
	p, err := c.network.add()
	if err != nil {
		return nil, err
	}
	n := &node{port: p, Folder: disk.Folder(filepath.Join(c.temp, id)), cluster: c}
	if n.kept, err = filepath.Abs(filepath.Join(c.Options.Dir, "nodes", id)); err != nil {
		return nil, err
	}
	if err := errors.Join(os.MkdirAll(n.kept, 0o755), os.MkdirAll(string(n.Folder), 0o755)); err != nil {
		return nil, err
	}
	o := c.Options
	n.Node, err = faultnode.New(faultnode.Options{Data: string(n.Folder), Plain: o.PlainDisks, Loses: o.LoseUnsynced,
		Posix: o.PosixNames, FileSystem: o.FileSystem, Seed: o.Seed, Name: n.address().String()},
		func() ([]tree.Process, error) { return tree.InNetwork(n.Link) },
		func(do func() error) error {
			return c.On(id, "tear a write of", func(*nodes.Node[*node]) error { return do() })
		})
	if err == nil {
		c.record(id, n)
	}
	return n, err
}

// freeNode removes the network namespace and the directories of a dead node.
func (c *local) freeNode(_ context.Context, id string, n *node) error {
	n.Node.Close()
	c.hosts.Delete(id)
	entries, err := os.ReadDir(c.temp)
	for _, entry := range entries { // its data, the copies of it, and its working directory
		if name := entry.Name(); name == id || name == id+tree.WorkSuffix || strings.HasPrefix(name, id+".") {
			err = errors.Join(err, os.RemoveAll(filepath.Join(c.temp, name)))
		}
	}
	return errors.Join(err, os.RemoveAll(c.copiesOf(string(n.Folder))), c.network.drop(n.port))
}

func (n *node) Reached() cluster.Node {
	t := n.cluster.Options.Software.Traits()
	url := func(port int) string { return fmt.Sprintf("http://%s:%d", n.address(), port) }
	v := cluster.Node{ClientURL: url(t.ServingPort()), Address: n.address().String()}
	for _, port := range t.Ports {
		v.Further = v.Further.With(port, url(port))
	}
	return v
}

func (n *node) Member() packet.Member {
	return packet.Member{Address: n.address(), Endpoint: n.agent, Ports: cluster.TraitsOf(n.cluster).ClientPorts()}
}

var _ nodes.Relocatable = (*node)(nil)

// CanRelocate implements nodes.Relocatable. Crash images are started at the addresses that the nodes have in the end.
func (n *node) CanRelocate() bool { return n.cluster.recording == nil }

// Relocate implements nodes.Relocatable.
func (n *node) Relocate(context.Context) error { return n.cluster.network.move(n.port) }

func (n *node) Folders() (data, kept string) { return string(n.Folder), n.kept }

func (n *node) Start(ctx context.Context, l cluster.Launch) error {
	l.LoseUnsynced = l.LoseUnsynced && !n.Powered() // if coup's file system drops unsynced data, the program need not
	p, err := l.Software.Process(l)
	if err != nil {
		return err
	}
	secret.AddEnvironment(p.Environment)
	secret.AddCommand(p.Arguments...)
	if p.Program, err = filepath.Abs(cmp.Or(p.Program, l.Binary)); err != nil {
		return err
	}
	p.Program, p.Arguments = n.cluster.program.Command(p.Program, p.Arguments)
	p.Port, p.ParentRestartTime = l.Software.Traits().ServingPort(), l.Software.Traits().ParentRestartTime()
	if n.lives == 0 {
		n.work = tree.WorkDir(p, string(n.Folder))
	}
	if err := tree.PrepareWorkDir(n.work, n.lives == 0); err != nil {
		return fmt.Errorf("create the working directory: %w", err)
	}
	n.cluster.published.Watch(n.work)
	project := n.cluster.protectProject(p, string(n.Folder), n.kept)
	n.project.Store(&project)
	if n.trace != nil {
		n.trace.Started(&l)
	}
	err = n.Node.Start(ctx, tree.Life{Process: p, Node: l.ID, Kept: n.kept, Before: n.lives, Server: &n.server,
		In:  func(start func() error) error { return n.Do(func() error { return n.cluster.confined(start) }) },
		Dir: n.work, Project: project, Watch: n.writeWatch(p, project),
		Processes: func(int) ([]tree.Process, error) { return tree.InNetwork(n.Link) }, Died: n.cluster.Died})
	if err == nil {
		n.lives++
	}
	return err
}

// Command implements nodes.Host. The command runs with the node's network, files and environment variables.
func (n *node) Command(words, environment []string) func(context.Context) (string, error) {
	dir := n.work
	if dir == string(n.Folder) {
		dir = "" // this process serves that file system, and could deadlock if its child entered it before exec
	}
	return func(ctx context.Context) (string, error) {
		return tree.Run(ctx, words, environment, dir, func(start func() error) error {
			return n.Do(func() error {
				if err := n.Tree.Enter(); err != nil {
					return err
				}
				return start()
			})
		})
	}
}

func (n *node) Leave(ctx context.Context, wipe bool) error {
	if n.trace != nil {
		n.trace.Started(nil)
	}
	if !wipe {
		return nil
	}
	return n.Wipe(ctx)
}

// Collect implements nodes.Host. Logs are written directly to the run's directory.
func (n *node) Collect(_ context.Context, dir string, data bool) error {
	if n.FlushLogs(true); !data {
		return nil
	}
	return disk.Copy(filepath.Join(dir, "data"), string(n.Folder))
}

// FlushLogs lets the runner date the lines that the nodes have logged so far.
func (c *local) FlushLogs() {
	for _, n := range c.All() {
		n.Host.FlushLogs(false)
	}
}

func (c *local) Close(ctx context.Context) (err error) {
	c.closing.Do(func() {
		c.published.Close()
		err = c.Every(func(n *nodes.Node[*node]) error {
			n.Host.Node.Close()
			if n.Host.Tree == nil || n.Host.Dead() {
				return nil
			}
			defer n.Host.AwaitReports()
			if err := n.Host.Kill(ctx); !errors.Is(err, os.ErrProcessDone) { // it may have exited in the meantime
				return err
			}
			return nil
		})
		c.removeTraces()
		if c.network != nil {
			err = errors.Join(err, c.network.close())
		}
		c.unmountCopiesDir()
		_ = c.tempLock.Close() // nil after a failed start
		err = errors.Join(err, os.RemoveAll(c.temp))
	})
	return err
}
