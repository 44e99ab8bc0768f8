package docker

import (
	"context"

	"coup/cluster"
)

// DiskLimits implements cluster.DiskLimiter.
func (c *containers) DiskLimits(context.Context) []string { return c.diskLimits(c.Options) }

// DiskLimits implements cluster.DiskLimiter.
func (a *attached) DiskLimits(context.Context) []string { return a.diskLimits(a.Options) }

// diskLimits reports that coup does not see the calls of sync and syncfs, where that is so.
func (r *run) diskLimits(o cluster.Options) []string {
	if r.disks == nil || r.disks.seesSyncs || !mayNeedSyncs(o) {
		return nil
	}
	return []string{cluster.SyncfsLimit}
}

func mayNeedSyncs(o cluster.Options) bool {
	return o.LoseUnsynced && !o.Software.Traits().Failpoints // raftnode uses only fsync
}

// watchSyncs makes sync and syncfs work if the disk server can see the processes of containers.
func (r *run) watchSyncs(ctx context.Context, o cluster.Options) {
	r.disks.seesSyncs = r.disks.isLocal() && mayNeedSyncs(o) && r.disks.agent.Order(ctx, "WatchSyncs") == nil
}

// followSyncs passes a container that has just started to the disk server.
func (b *instance) followSyncs(ctx context.Context) error {
	if b.volumes == nil || !b.volumes.seesSyncs {
		return nil
	}
	return b.volumes.agent.Order(ctx, "FollowSyncs", b.volumes.name, b.life.pid)
}
