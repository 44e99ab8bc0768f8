package docker

import (
	"context"

	"coup/cluster"
)

// DiskLimits implements cluster.DiskLimiter.
func (c *containers) DiskLimits(context.Context) []string { return c.diskLimits(c.Options) }

// DiskLimits implements cluster.DiskLimiter.
func (a *attached) DiskLimits(context.Context) []string { return a.diskLimits(a.Options) }

// diskLimits reports that coup cannot intercept system calls in containers, which the Docker daemon starts.
func (r *run) diskLimits(o cluster.Options) []string {
	if r.disks == nil || !o.LoseUnsynced || o.Software.Traits().Failpoints { // raftnode uses only fsync
		return nil
	}
	return []string{cluster.SyncfsLimit}
}
