package docker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/client"

	"coup/cluster"
	"coup/cluster/rpc"
	"coup/docker/agent"
)

// volumes represents the volumes of a container that uses the disk server.
type volumes struct {
	*diskServer
	*cluster.Options
	name    string            // identifies the container to the helper
	only    string            // if set, only the volume mounted at this path is served
	except  []string          // the volumes mounted at these paths are not served
	paths   []string          // as returned by volumesIn
	pathsOf string            // the ID of the container that has those
	lost    *cluster.LostData // what the latest kill discarded
	mounted atomic.Bool       // the container has at least one volume
	away    bool              // the daemon restarted the container itself, so it bypasses the helper
}

// volumesOf returns a node's volumes, or nil if there is no disk server.
func (c *containers) volumesOf(n *node) *volumes {
	if c.disks == nil {
		return nil
	}
	s := &volumes{diskServer: c.disks, Options: &c.Options, name: n.node}
	if !c.foreign() {
		s.only = dataDir
	}
	return s
}

// volumesIn returns the paths of a container's volumes, relative to the daemon's volume directory.
func volumesIn(ctx context.Context, c *client.Client, of container.InspectResponse) (all []string, err error) {
	for _, m := range of.Mounts {
		if m.Type != mount.TypeVolume {
			continue
		}
		found, err := c.VolumeInspect(ctx, m.Name, client.VolumeInspectOptions{})
		if err != nil {
			return nil, err
		}
		place := m.Name + "/_data"
		if len(found.Volume.Options) > 0 || !strings.HasSuffix(found.Volume.Mountpoint, "/volumes/"+place) {
			return nil, fmt.Errorf("its volume %s is outside Docker's volume directory: omit --disk-helper", m.Name)
		}
		all = append(all, place)
	}
	return all, nil
}

// mountDuring calls start, which starts the container, while the helper's file system is mounted over the container's
// volumes. s may be nil.
func (s *volumes) mountDuring(ctx context.Context, b *instance, start func() error) error {
	if s == nil {
		return start()
	}
	s.lost, s.away = nil, false
	if s.pathsOf != b.id {
		found, err := inspect(ctx, b.engine, b.id)
		if err != nil {
			return err
		}
		found.Mounts = slices.DeleteFunc(found.Mounts, func(m container.MountPoint) bool {
			return s.only != "" && m.Destination != s.only || slices.Contains(s.except, m.Destination)
		})
		if s.paths, err = volumesIn(ctx, b.engine, found); err != nil {
			return err
		}
		s.pathsOf = b.id
	}
	s.mounted.Store(len(s.paths) > 0)
	err := s.agent.Order(ctx, "Start", s.name, s.paths, s.PosixNames, s.FileSystem)
	if err == nil {
		err = start()
	}
	return errors.Join(err, s.agent.Order(context.WithoutCancel(ctx), "Started", s.name))
}

// report returns the active faults and the counters of the volumes.
func (s *volumes) report(ctx context.Context) (cluster.DiskReport, error) {
	return rpc.Call[cluster.DiskReport](ctx, s.agent, "Report", s.name)
}

// DiskReport implements nodes.DiskReporter.
func (b *instance) DiskReport(ctx context.Context) (cluster.DiskReport, error) {
	if b.volumes == nil {
		return cluster.DiskReport{}, errors.New("its volumes are not on coup's file system")
	}
	return b.volumes.report(ctx)
}

// BreakDisk implements nodes.Host.
func (b *instance) BreakDisk(ctx context.Context, f cluster.DiskFaults) error {
	if b.volumes == nil {
		return errors.New("its volumes are not on coup's file system")
	}
	return b.volumes.agent.Order(ctx, "Break", b.volumes.name, f)
}

// Fsync implements cluster.Disks.
func (c *containers) Fsync() string { return c.fsync() }

func (r *run) fsync() string {
	if r.disks == nil {
		return ""
	}
	return cluster.SimulatedFsync
}

// watchTornWrites calls cut whenever the disk server requests a power loss for a torn write. It returns when the run or
// the helper ends.
func (r *run) watchTornWrites(cut func(container string, seed *uint64) error) {
	for {
		torn, err := rpc.Call[agent.Torn](r.ended, r.disks.agent, "Tear")
		if err != nil {
			return
		}
		go func() { _ = cut(torn.Container, &torn.Seed) }() // the fault verifies that the container is dead
	}
}
