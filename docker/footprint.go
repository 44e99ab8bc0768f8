package docker

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/client"

	"coup/cluster/nodes"
	"coup/internal/cluster/footprint"
)

// Footprint implements footprint.Cluster.
func (c *containers) Footprint(ctx context.Context, id string, data bool) (found footprint.Node, err error) {
	err = c.On(id, "measure", func(n *nodes.Node[*node]) error {
		dir, _ := n.Host.Folders()
		found = n.Host.footprint(ctx, dir, data)
		found.Helpers = c.diskHelperProcesses(ctx)
		if h := n.Host.helper.Load(); h != nil {
			found.Helpers = append(found.Helpers, h.pid)
		}
		return nil
	})
	return found, err
}

// Footprint implements footprint.Cluster. A node's data is in the volumes of its containers.
func (a *attached) Footprint(ctx context.Context, id string, data bool) (found footprint.Node, err error) {
	err = a.On(id, "measure", func(n *nodes.Node[*guest]) error {
		found = n.Host.parts[0].footprint(ctx, "", data)
		for _, p := range n.Host.parts[1:] {
			more := p.footprint(ctx, "", data)
			found.Others = append(found.Others, more.PID)
			if more.Data != footprint.Unknown {
				found.Data = max(found.Data, 0) + more.Data
			}
		}
		found.Helpers = append(a.diskHelperProcesses(ctx), n.Host.helperPID.of(ctx, a.client, n.Host.helper))
		return nil
	})
	return found, err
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

// footprint locates the container. Its data is in its volumes and in dir, which may be empty. It reads the volumes
// behind coup's file system, so no disk fault applies.
func (b *instance) footprint(ctx context.Context, dir string, data bool) footprint.Node {
	found := footprint.Node{Data: footprint.Unknown}
	if b.id == "" || b.life == nil || b.life.pid == 0 {
		return found
	}
	if !b.over() {
		found.PID = b.life.pid
	}
	if !data {
		return found
	}
	if b.stores.of != b.id {
		container, err := inspect(ctx, b.engine, b.id)
		if err != nil {
			return found
		}
		b.stores = stores{of: b.id}
		for _, m := range container.Mounts {
			if m.RW && (m.Type == mount.TypeVolume || m.Destination == dir) {
				b.stores.dirs = append(b.stores.dirs, m.Source)
				b.stores.haveData = b.stores.haveData || m.Destination == dir
			}
		}
	}
	dirs := b.stores.dirs
	if dir != "" && !b.stores.haveData {
		dirs = append(slices.Clip(dirs), fmt.Sprintf("/proc/%d/root%s", found.PID, dir))
	}
	found.Data = footprint.DataSize(dirs...)
	return found
}

// stores lists the directories of this machine in which a container stores data.
type stores struct {
	of       string // the container's ID
	dirs     []string
	haveData bool // one of them is mounted as its data directory
}
