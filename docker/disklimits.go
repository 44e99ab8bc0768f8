package docker

import (
	"context"

	"coup/cluster"
	"coup/cluster/rpc"
)

// DiskLimits implements cluster.DiskLimiter.
func (c *containers) DiskLimits(ctx context.Context) []string { return c.diskLimits(ctx, c.Options) }

// DiskLimits implements cluster.DiskLimiter.
func (a *attached) DiskLimits(ctx context.Context) []string { return a.diskLimits(ctx, a.Options) }

const lateSyncLimit = "The program calls sync(2) or syncfs(2). In containers, these also cover the writes of the next " +
	"100 ms, so a missing fsync in that time would pass. To test that, use --env netns."

// diskLimits reports how sync and syncfs differ from the real calls, if that can matter.
func (r *run) diskLimits(ctx context.Context, o cluster.Options) []string {
	if r.disks == nil || !mayNeedSyncs(o) {
		return nil
	}
	if !r.disks.seesSyncs {
		return []string{cluster.SyncfsLimit}
	}
	if saw, _ := rpc.Call[bool](ctx, r.disks.agent, "SawSyncs"); saw { // a server that is gone fails the run anyway
		return []string{lateSyncLimit}
	}
	return nil
}

func mayNeedSyncs(o cluster.Options) bool {
	return o.LoseUnsynced && !o.Software.Traits().Failpoints // raftnode uses only fsync
}

// watchSyncs makes sync and syncfs work if the disk server can see the processes of containers. A helper cannot, and
// only tells whether any process of the machine has made such a call.
func (r *run) watchSyncs(ctx context.Context, o cluster.Options) {
	r.disks.seesSyncs = mayNeedSyncs(o) && r.disks.agent.Order(ctx, "WatchSyncs") == nil && r.disks.isLocal()
}

// followSyncs passes a container that has just started to the disk server.
func (b *instance) followSyncs(ctx context.Context) error {
	if b.volumes == nil || !b.volumes.seesSyncs {
		return nil
	}
	return b.volumes.agent.Order(ctx, "FollowSyncs", b.volumes.name, b.life.pid)
}
