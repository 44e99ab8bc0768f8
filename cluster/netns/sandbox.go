//go:build linux

package netns

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/cluster/disktrace"
	"coup/cluster/faultnode"
	"coup/cluster/tree"
)

// A sandbox implements disktrace.Sandbox.
type sandbox struct {
	cluster *local
	dir     string
	annex   *annex // nil if it uses the network of the run
	nodes   map[string]*guest
	servers map[string]*atomic.Pointer[string] // see tree.Life
	changes uint64                             // of all disks, at the last call of Busy

	mu     sync.Mutex
	deaths []cluster.Death
}

// A guest is a node in a sandbox.
type guest struct {
	*faultnode.Node
	life  tree.Life
	port  *port
	image string
}

// Sandbox implements disktrace.Environment.
func (c *local) Sandbox(dir string, isolated bool) (_ disktrace.Sandbox, err error) {
	s := &sandbox{cluster: c, dir: dir, nodes: map[string]*guest{}, servers: map[string]*atomic.Pointer[string]{}}
	if err = os.MkdirAll(dir, 0o755); err == nil && isolated {
		if s.annex, err = newAnnex(); err == nil {
			err = s.plugHosts()
		}
	}
	return s, err
}

// plugHosts gives the annex the addresses of all nodes. As in the run, a connection to one that is down is then refused
// at once.
func (s *sandbox) plugHosts() (err error) {
	s.cluster.hosts.Range(func(_, host any) bool {
		_, err = s.annex.port(host.(*node).address())
		return err == nil
	})
	if err != nil {
		return errors.Join(err, s.annex.close())
	}
	return nil
}

// original returns the node of the run that has an ID.
func (s *sandbox) original(id string) *node {
	n, _ := s.cluster.hosts.Load(id)
	return n.(*node)
}

func (s *sandbox) Node(id string) cluster.Node {
	original := s.original(id)
	n := original.Reached()
	if n.ID = id; s.annex != nil {
		from, to := "//"+n.Address+":", "//"+s.annex.front(original.address()).String()+":"
		n.ClientURL = strings.ReplaceAll(n.ClientURL, from, to)
		n.Further = cluster.URLs(strings.ReplaceAll(string(n.Further), from, to))
	}
	return n
}

func (s *sandbox) Start(ctx context.Context, l cluster.Launch, starts int, image string,
	record *disktrace.Trace) error {
	original, traits := s.original(l.ID), l.Software.Traits()
	g := &guest{port: original.port, image: image}
	if len(s.nodes) == 0 {
		if err := os.RemoveAll(filepath.Join(s.dir, "nodes")); err != nil {
			return err
		}
	}
	l.Dir, l.Kept, l.ActionLog = s.dir, filepath.Join(s.dir, "nodes", l.ID), false
	p, err := l.Software.Process(l)
	if err != nil {
		return err
	}
	if p.Program, err = filepath.Abs(cmp.Or(p.Program, l.Binary)); err != nil {
		return err
	}
	if p.Port, p.ParentRestartTime = traits.ServingPort(), traits.ParentRestartTime(); s.annex != nil {
		if g.port, err = s.annex.port(original.address()); err != nil {
			return err
		} else if err := s.annex.expose(original.address(), append([]int{p.Port}, traits.Ports...)); err != nil {
			return err
		}
	}
	work, err := s.prepareWorkDir(original, l.ID, image)
	own := filepath.Join(s.dir, l.ID) // the run's versions of the project's files may be more recent than the image
	if err = errors.Join(err, os.MkdirAll(l.Kept, 0o755), os.RemoveAll(s.cluster.copiesOf(own))); err != nil {
		return err
	}
	project := s.cluster.protectProject(p, own, l.Kept)
	processes := func() ([]tree.Process, error) { return s.cluster.census.InNetwork(g.port.Link) }
	g.Node, err = faultnode.New(faultnode.Options{Data: image, MountedAt: l.Data, Posix: l.PosixNames,
		FileSystem: l.FileSystem}, processes, nil)
	if err != nil {
		return err
	} else if !g.Powered() {
		return errors.New("coup's file system is no longer available") // the node would get the data of the run
	}
	if g.Disk().TrackReads(); record != nil {
		g.Disk().Record(record, false)
	}
	if _, err := g.CrashPoints(ctx, crashpoint.Request{Arm: &crashpoint.Plan{}}); err != nil {
		return err
	}
	if s.servers[l.ID] == nil {
		s.servers[l.ID] = new(atomic.Pointer[string])
		s.servers[l.ID].Store(original.server.Load())
	}
	g.life = tree.Life{Process: p, Node: l.ID, Kept: l.Kept, Dir: work, Before: starts, Server: s.servers[l.ID],
		In:        func(start func() error) error { return g.port.Do(func() error { return s.apart(start) }) },
		Project:   project,
		Watch:     s.watch(p, project, l.Data, work, original.work),
		Processes: func(int) ([]tree.Process, error) { return processes() },
		Died:      func(d cluster.Death) { s.died(g, d) }}
	s.mu.Lock()
	s.nodes[l.ID] = g
	s.mu.Unlock()
	return g.Start(ctx, g.life)
}

// prepareWorkDir returns the working directory for a node. It holds nothing that the node has put there in the run,
// which may be from a later time than the image.
func (s *sandbox) prepareWorkDir(original *node, id, image string) (dir string, err error) {
	switch original.work {
	case "":
		return "", nil
	case string(original.Folder):
		return original.work, tree.PrepareWorkDir(image, false)
	}
	if dir = filepath.Join(s.dir, id+tree.WorkSuffix); s.annex == nil { // a confirmation needs a clean one
		err = os.RemoveAll(dir)
	}
	return dir, errors.Join(err, tree.PrepareWorkDir(dir, false))
}

// sharedMemory holds POSIX shared memory.
const sharedMemory = "/dev/shm"

// apart starts a node with shared memory of its own. A killed server leaves its segments behind, so thousands of starts
// would exhaust them, and copies of one server would find each other's. The calling thread must be discarded afterward.
func (s *sandbox) apart(start func() error) error {
	_ = unix.Unshare(unix.CLONE_NEWIPC) // without it, the node shares them as it did in the run
	if !strings.HasPrefix(s.cluster.temp, sharedMemory+"/") && unix.Unshare(unix.CLONE_FS|unix.CLONE_NEWNS) == nil &&
		unix.Mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, "") == nil {
		_ = unix.Mount("tmpfs", sharedMemory, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, "mode=1777")
	}
	return start()
}

// died records an exit, unless it is reported so late that the node has been stopped.
func (s *sandbox) died(g *guest, d cluster.Death) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.nodes[d.Node] == g {
		s.deaths = append(s.deaths, d)
	}
}

func (s *sandbox) Deaths() []cluster.Death {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.deaths)
}

func (s *sandbox) Kill(ctx context.Context, node string) error { return s.nodes[node].Kill(ctx) }

func (s *sandbox) Restart(ctx context.Context, node string) error {
	g := s.nodes[node]
	g.life.Before++
	return g.Start(ctx, g.life)
}

func (s *sandbox) Accepts(ctx context.Context, node string) bool {
	g := s.nodes[node]
	dial := new(net.Dialer).DialContext
	if s.annex != nil {
		dial = s.annex.dial
	}
	connection, err := dial(ctx, "tcp", netip.AddrPortFrom(g.port.address(), uint16(g.life.Port)).String())
	if err == nil {
		_ = connection.Close()
	}
	return err == nil
}

func (s *sandbox) Busy() bool {
	before := s.changes
	s.changes = 0
	for _, g := range s.nodes {
		s.changes += g.Disk().Report().Counts.Changes
	}
	if s.changes != before {
		return true
	}
	var networks []string
	for _, g := range s.nodes {
		networks = append(networks, g.port.Link)
	}
	processes, _ := s.cluster.census.InNetwork(networks...)
	return slices.ContainsFunc(processes, isRunning)
}

// isRunning reports whether a thread of a process is using a CPU, or waiting for one or for a disk.
func isRunning(p tree.Process) bool {
	threads, _ := os.ReadDir(filepath.Join(p.Dir, "task"))
	return slices.ContainsFunc(threads, func(thread os.DirEntry) bool {
		fields, err := tree.Stat(filepath.Join(p.Dir, "task", thread.Name()))
		return err == nil && (fields[0] == "R" || fields[0] == "D")
	})
}

func (s *sandbox) Stop(ctx context.Context) (usage map[string]disktrace.Usage, err error) {
	s.mu.Lock()
	guests := s.nodes
	s.nodes, s.deaths, usage = map[string]*guest{}, nil, map[string]disktrace.Usage{}
	s.mu.Unlock()
	for id, g := range guests {
		if g.Tree != nil {
			if failed := g.Kill(ctx); failed != nil && !errors.Is(failed, os.ErrProcessDone) {
				err = errors.Join(err, fmt.Errorf("kill %s: %w", id, failed))
			}
		}
		report, _ := g.CrashPoints(ctx, crashpoint.Request{Arm: &crashpoint.Plan{}}) // it has worked in Start
		usage[id] = disktrace.Usage{Reads: g.Disk().Reads(), Directories: report.Directories}
		g.Close()
		err = errors.Join(err, os.RemoveAll(g.image+".removed"))
	}
	return usage, err
}

func (s *sandbox) Close() error {
	if s.annex == nil {
		return nil
	}
	return s.annex.close()
}
