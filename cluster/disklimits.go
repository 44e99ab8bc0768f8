package cluster

import "context"

// A DiskLimiter reports the known ways in which the nodes' disks may lose data that a real disk would keep. A run's
// verdict lists these limitations, because one of them may be the cause of a violation after a power loss.
type DiskLimiter interface {
	// DiskLimits returns one complete sentence for each limit that applies to the running cluster.
	DiskLimits(ctx context.Context) []string
}

// SyncfsLimit applies wherever coup's file system is in use and coup cannot intercept the nodes' system calls.
const SyncfsLimit = "On these nodes, sync(2) and syncfs(2) make nothing durable. If the program relies on them in " +
	"place of fsync, data lost after a kill is coup's fault; run with --lose-unsynced=false to rule that out."
