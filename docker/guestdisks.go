package docker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/moby/moby/client"

	"coup/cluster"
	"coup/cluster/nodes"
)

// checkSeparateVolumes returns an error unless the disk helper can serve the nodes' data: every node needs a volume,
// and no two containers may share one.
func checkSeparateVolumes(ctx context.Context, c *client.Client, all []foundNode) error {
	whose := map[string]string{} // container name by volume
	for _, n := range all {
		has := len(whose)
		for _, p := range n.parts {
			name := strings.TrimPrefix(p.Name, "/")
			volumes, err := volumesIn(ctx, c, p)
			if err != nil {
				return fmt.Errorf("docker: %s: %w", name, err)
			}
			for _, v := range volumes {
				if whose[v] != "" {
					return fmt.Errorf("docker: %s and %s share a volume: omit --disk-helper", whose[v], name)
				}
				whose[v] = name
			}
		}
		if has == len(whose) {
			return fmt.Errorf("docker: %s does not keep its data in a volume: add one, or omit --disk-helper",
				strings.TrimPrefix(n.parts[0].Name, "/"))
		}
	}
	return nil
}

// useDiskHelper restarts all containers on the disk helper's file system. It restarts one node at a time, so that the
// cluster can stay available.
func (a *attached) useDiskHelper(ctx context.Context, all []*guest) error {
	var ids []string
	for _, n := range all {
		for _, p := range n.parts {
			ids = append(ids, p.id)
		}
	}
	if err := a.serveDisks(ctx, ids); err != nil {
		return err
	}
	for _, n := range all {
		for _, p := range n.parts {
			p.volumes = a.volumesOf(p.name)
		}
		a.Progress("restarting %s on coup's file system", n.parts[0].name)
		if err := n.restart(ctx); err != nil {
			return err
		}
	}
	return nil
}

// serveDisks starts the disk server. guests are the containers that must be restored after the run.
func (a *attached) serveDisks(ctx context.Context, guests []string) error {
	labels := map[string]string{labelOwns: ownsDisks, labelGuest: strings.Join(guests, ",")}
	if err := a.startDiskServer(ctx, labels); err != nil {
		return err
	}
	a.watchSyncs(ctx, a.Options)
	a.volumes = map[string]*volumes{}
	go a.watchTornWrites(func(name string, seed *uint64) error {
		return a.Every(func(n *nodes.Node[*guest]) error {
			if !slices.ContainsFunc(n.Host.parts, func(p *part) bool { return p.volumes != nil && p.volumes.name == name }) {
				return nil
			}
			return n.Host.terminate(a.ended, func(p *part) error { return p.cutPower(a.ended, seed) })
		})
	})
	return nil
}

// volumesOf returns the volumes of the container with a name, or nil if there is no disk server.
func (a *attached) volumesOf(name string) *volumes {
	if a.disks != nil && a.volumes[name] == nil {
		// The name determines which data survives, and a replay has another project.
		stable := strings.TrimPrefix(name, a.project)
		a.volumes[name] = &volumes{diskServer: a.disks, Options: &a.Options, name: stable}
	}
	return a.volumes[name]
}

// restart stops and restarts the containers of a node.
func (n *guest) restart(ctx context.Context) error {
	engine := n.cluster.client
	for _, p := range slices.Backward(n.parts) { // the owner of the network last
		if _, err := engine.ContainerStop(ctx, p.id, client.ContainerStopOptions{}); err != nil {
			return fmt.Errorf("docker: stop %s: %w", p.name, err)
		}
	}
	for _, p := range n.parts {
		start := func() error {
			return p.volumes.mountDuring(ctx, &p.instance, func() error { return p.pool.Start(p.id) })
		}
		if err := n.cluster.addresses.during(ctx, p.id, start); err != nil {
			return fmt.Errorf("docker: restart %s: %w", p.name, err)
		}
	}
	return nil
}

// restoreVolumes restarts all containers on their original volumes.
func (a *attached) restoreVolumes(ctx context.Context) error {
	// a Compose project is removed anyway
	if a.disks == nil || a.disks.far.IsClosed() || a.Options.Software.Traits().Attached.Compose != "" {
		return nil
	}
	a.end() // do not report the following exits
	var failures []error
	for _, n := range a.All() {
		for _, p := range n.Host.parts {
			p.volumes = nil
			_, _ = a.client.ContainerUnpause(ctx, p.id, client.ContainerUnpauseOptions{}) // it may be paused
		}
		if err := n.Host.restart(ctx); !gone(err) {
			failures = append(failures, err)
		}
	}
	_ = a.disks.far.Close()
	_, err := wait(ctx, a.client, a.disks.container)
	return errors.Join(append(failures, err)...)
}

// lost returns the total data that the node's containers lost in the latest kill, or nil if none was discarded.
func (n *guest) lost() (all *cluster.LostData) {
	for _, p := range n.parts {
		if p.volumes != nil && p.volumes.lost != nil {
			if all == nil {
				all = &cluster.LostData{}
			}
			all.Add(*p.volumes.lost)
		}
	}
	return all
}

// Fsync implements cluster.Disks.
func (a *attached) Fsync() string { return a.fsync() }

// BreakDisk implements nodes.Host.
func (n *guest) BreakDisk(ctx context.Context, f cluster.DiskFaults) error {
	return nodes.Each(n.parts, func(p *part) error { return p.BreakDisk(ctx, f) })
}

// DiskReport implements nodes.DiskReporter. It combines the reports of the node's containers.
func (n *guest) DiskReport(ctx context.Context) (all cluster.DiskReport, err error) {
	for _, p := range n.parts {
		one, err := p.DiskReport(ctx)
		if err != nil {
			return all, err
		}
		all.Faults = one.Faults
		all.Counts.Add(one.Counts)
	}
	return all, nil
}
