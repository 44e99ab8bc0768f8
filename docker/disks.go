package docker

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/client"

	"coup/cluster"
	"coup/cluster/disk"
	"coup/cluster/rpc"
	"coup/docker/agent"
	"coup/internal/process"
)

// volumes represents the volumes of a container that uses the disk server.
type volumes struct {
	*diskServer
	*cluster.Options
	name    string            // identifies the container to the helper
	only    string            // if set, only the volume mounted at this path is served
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

// volumesIn returns the paths of a container's volumes, relative to the daemon's volume directory. If only is not
// empty, it returns just the volume mounted there.
func volumesIn(ctx context.Context, c *client.Client, of container.InspectResponse, only string) (all []string,
	err error) {
	for _, m := range of.Mounts {
		if m.Type != mount.TypeVolume || only != "" && m.Destination != only {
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
		if s.paths, err = volumesIn(ctx, b.engine, found, s.only); err != nil {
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

// Kill sends SIGKILL and waits for the container to exit. With the disk server, it also simulates a power loss that
// discards unsynced data. Half of the time, some of that data survives.
func (b *instance) Kill(ctx context.Context) error {
	if b.volumes == nil {
		return b.cutPower(ctx, nil)
	}
	if chance := disk.Chance(b.volumes.Seed, b.volumes.name, b.starts); chance != nil {
		return b.cutPower(ctx, new(chance.Uint64()))
	}
	return b.cutPower(ctx, nil)
}

// cutPower kills the container and discards its unsynced data. If seed is not nil, it selects data that survives.
func (b *instance) cutPower(ctx context.Context, seed *uint64) error {
	err := b.kill(ctx)
	if b.volumes == nil || b.volumes.away {
		return err
	}
	if err != nil && !errors.Is(err, os.ErrProcessDone) || !b.volumes.LoseUnsynced {
		return err
	}
	lost, failed := rpc.Call[cluster.LostData](ctx, b.volumes.agent, "Lose", b.volumes.name, seed)
	b.volumes.lost = &lost
	return errors.Join(err, cluster.LossError(failed))
}

// kill sends SIGKILL and waits for the container to exit. It returns os.ErrProcessDone if it had already exited.
func (b *instance) kill(ctx context.Context) error {
	if b.over() {
		return os.ErrProcessDone
	}
	served := b.volumes != nil && !b.volumes.away
	b.life.killed.Store(true)
	if b.created && b.life.pid != 0 && killLocally(b.life.pid, b.id) {
		var err error
		if served {
			err = b.volumes.agent.Order(ctx, "Release", b.volumes.name)
		}
		return errors.Join(err, b.awaitExit(ctx, "KILL"))
	}
	throughDaemon := func() error { return b.end(ctx, &b.life.killed, "KILL") }
	if served {
		return b.volumes.killAndRelease(ctx, b, throughDaemon)
	}
	return throughDaemon()
}

// killAndRelease calls kill and, once the signal has been sent, makes the disk release its blocked calls. A process
// that is blocked on the disk could not die otherwise.
func (s *volumes) killAndRelease(ctx context.Context, b *instance, kill func() error) error {
	watching, stop := context.WithCancel(ctx)
	released, begun := make(chan error), time.Now()
	go func() {
		for sent := false; !sent; {
			if _, sent = eventOf(watching, b.engine, b.id, "kill", begun); !sent && process.Sleep(watching, time.Second/10) != nil {
				break
			}
		}
		released <- s.agent.Order(ctx, "Release", s.name)
	}()
	err := kill()
	stop()
	return errors.Join(err, <-released)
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

// DisksByDefault reports whether the nodes are on coup's file system although the user has not asked for it.
func (r *run) DisksByDefault() bool { return r.disks.isLocal() }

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
