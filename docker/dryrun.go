package docker

import (
	"context"
	"slices"

	"coup/cluster"
	"coup/cluster/nodes"
	"coup/cluster/packet"
)

// DryRun returns a cluster of count nodes that is never started. It can only be queried for its capabilities, as
// nemesis.Fault.Check does. The features of the Docker host's kernel are tested by Capabilities when they are first
// needed.
func (e Environment) DryRun(ctx context.Context, count int, runs cluster.Software) cluster.Cluster {
	network := packet.DryRun(func(context.Context) ([]cluster.Capability, error) {
		found := e.Capabilities(ctx)
		return found, cluster.RequireCapabilities(found)
	})
	if runs != nil && runs.Traits().Attached != nil {
		return e.dryRunAttached(ctx, count, runs, network)
	}
	return &containers{Cluster: nodes.DryRun[*node]("docker", count, runs), Network: network,
		environment: e}
}

// dryRunAttached implements DryRun for attached containers.
func (e Environment) dryRunAttached(ctx context.Context, count int, runs cluster.Software,
	network *packet.Network) cluster.Cluster {
	a := &attached{Cluster: nodes.DryRun[*guest]("docker", count, runs), Network: network,
		environment: e}
	if !e.DiskHelper {
		a.mixed = errNoDiskServer
	}
	to := *runs.Traits().Attached
	if to.Compose != "" {
		p, owners, err := openCompose(ctx, to)
		if err != nil {
			return a.limited() // Start reports it
		}
		parts := p.PartsOf(owners)
		a.loses = composeRestartObstacle(p.File, parts)
		a.sharedPIDs = slices.ContainsFunc(parts, func(s string) bool { return p.Has(s, "pid") })
		if p.OwnsVolumes(owners, composeOptions(to)) {
			a.mixed = nil
		} else if !e.DiskHelper {
			a.mixed = sharedDataError(to)
		}
	} else if engine, err := dial(ctx); err == nil {
		found, _ := find(ctx, engine, to)
		a.loses = killObstacle(found)
		a.sharedPIDs = slices.ContainsFunc(found, sharesProcesses)
		if e.DiskHelper {
			a.mixed = checkSeparateVolumes(ctx, engine, found)
		}
	}
	return a.limited()
}
