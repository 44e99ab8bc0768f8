package docker

import (
	"context"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/client"

	"coup/cluster/footprint"
	"coup/cluster/nodes"
)

// Footprint implements footprint.Cluster. A node's data is in its data directory, and in the volumes of its image.
func (c *containers) Footprint(ctx context.Context, id string, data bool) (found footprint.Node, err error) {
	var dirs []string
	err = c.On(id, "measure", func(n *nodes.Node[*node]) error {
		found.PID = n.Host.runningPID()
		if data {
			dir, _ := n.Host.Folders()
			dirs = n.Host.dataOnMachine(ctx, dir, mount.TypeVolume)
		}
		found.Helpers = c.diskHelperProcesses(ctx)
		if h := n.Host.helper.Load(); h != nil {
			found.Helpers = append(found.Helpers, h.pid)
		}
		return nil
	})
	found.Data = footprint.DataSize(dirs...) // outside On, so that no fault waits for it
	return found, err
}

// Footprint implements footprint.Cluster.
func (a *attached) Footprint(ctx context.Context, id string, data bool) (found footprint.Node, err error) {
	var dirs [][]string // by container
	err = a.On(id, "measure", func(n *nodes.Node[*guest]) error {
		found.PID = n.Host.parts[0].runningPID()
		for _, p := range n.Host.parts[1:] {
			found.Others = append(found.Others, p.runningPID())
		}
		if data {
			for _, p := range n.Host.parts {
				dirs = append(dirs, a.dataOf(ctx, p))
			}
		}
		found.Helpers = append(a.diskHelperProcesses(ctx), n.Host.helperPID.of(ctx, a.client, n.Host.helper))
		return nil
	})
	found.Data = footprint.Unknown
	for _, own := range dirs {
		if size := footprint.DataSize(own...); size != footprint.Unknown { // a sidecar may have no data
			found.Data = max(found.Data, 0) + size
		}
	}
	return found, err
}

// dataOf returns where a container's data is on this machine. That is the directory that the system file names, or
// else its volumes, and in a project of coup's own also its writable bind mounts.
func (a *attached) dataOf(ctx context.Context, p *part) []string {
	if dir := a.Options.Software.Traits().Attached.Data; dir != "" {
		return p.dataOnMachine(ctx, dir)
	}
	if a.project != "" {
		return p.dataOnMachine(ctx, "", mount.TypeVolume, mount.TypeBind)
	}
	return p.dataOnMachine(ctx, "", mount.TypeVolume)
}

// diskHelperProcesses returns the process of the disk server, if that is in a container.
func (r *run) diskHelperProcesses(ctx context.Context) []int {
	if r.disks == nil || r.disks.isLocal() {
		return nil
	}
	return []int{r.disks.pid.of(ctx, r.client, r.disks.container)}
}

// A cachedPID remembers the localPID of a helper, which is never restarted.
type cachedPID struct {
	mu        sync.Mutex
	container string
	pid       int
}

// of returns the localPID of a container, which may be "".
func (p *cachedPID) of(ctx context.Context, c *client.Client, container string) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.container != container {
		found, err := inspect(ctx, c, container)
		if err != nil {
			return 0
		}
		p.container, p.pid = container, localPID(found)
	}
	return p.pid
}

// runningPID returns the container's first process, or 0 if it is dead or on another machine.
func (b *instance) runningPID() int {
	if b.id == "" || b.life == nil || b.over() {
		return 0
	}
	return b.life.pid
}

// dataOnMachine is locateData for this container. It returns nil if the container is on another machine.
func (b *instance) dataOnMachine(ctx context.Context, dir string, also ...mount.Type) []string {
	if b.id == "" || b.life == nil || b.life.pid == 0 {
		return nil
	}
	if b.stores.of != b.id {
		found, err := inspect(ctx, b.engine, b.id)
		if err != nil {
			return nil
		}
		b.stores = stores{of: b.id, mounts: found.Mounts}
	}
	return locateData(b.stores.mounts, fmt.Sprintf("/proc/%d/root", b.runningPID()), dir, also...)
}

// stores remembers the mounts of a container.
type stores struct {
	of     string // the container's ID
	mounts []container.MountPoint
}

// locateData returns the directories of this machine that hold a container's directory dir, which may be empty, and
// its writable mounts of some types. root leads to the container's own files. Mounts are read at their source, behind
// coup's file system, so that no disk fault applies.
func locateData(mounts []container.MountPoint, root, dir string, also ...mount.Type) (dirs []string) {
	holder := container.MountPoint{Destination: "/"} // the innermost mount that contains dir
	for _, m := range mounts {
		if _, contains := pathBelow(m.Destination, dir); contains && len(m.Destination) > len(holder.Destination) {
			holder = m
		}
	}
	for _, m := range mounts {
		wanted := slices.Contains(also, m.Type)
		if _, nested := pathBelow(dir, m.Destination); nested {
			wanted = holder.Source != "" // the way through root leads into it anyway
		}
		if wanted && m.RW && m.Source != "" && m.Destination != holder.Destination && !isFile(m.Source) {
			dirs = append(dirs, m.Source)
		}
	}
	rest, named := pathBelow(holder.Destination, dir)
	switch {
	case !named:
		return dirs
	case holder.Source == "":
		return append(dirs, path.Join(root, dir))
	}
	return append(dirs, path.Join(holder.Source, rest))
}

// pathBelow returns a path relative to a directory. ok is false if it is outside, or if either is empty.
func pathBelow(dir, file string) (rest string, ok bool) {
	if dir == "" || file == "" {
		return "", false
	}
	return strings.CutPrefix(path.Clean(file)+"/", strings.TrimSuffix(path.Clean(dir), "/")+"/")
}

func isFile(name string) bool {
	info, err := os.Stat(name)
	return err == nil && !info.IsDir()
}
