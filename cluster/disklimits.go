package cluster

import "context"

// The file systems whose behavior in a power loss coup can simulate.
const (
	Ext4 = "ext4"
	XFS  = "xfs"
)

// A DiskLimiter reports the known ways in which the nodes' disks differ from a real disk. A run's
// verdict lists these limitations, because one of them may be the cause of a violation after a power loss.
type DiskLimiter interface {
	// DiskLimits returns one complete sentence for each limit that applies to the running cluster.
	DiskLimits(ctx context.Context) []string
}

// SyncfsLimit applies wherever coup's file system is in use and coup cannot intercept the nodes' system calls.
const SyncfsLimit = "On these nodes, sync(2) and syncfs(2) make nothing durable. A failure after a kill is " +
	"therefore inconclusive if the program may have called them."

// InterruptedSyncLimit applies to a program that calls sync or syncfs where coup intercepts them.
const InterruptedSyncLimit = "The program calls sync(2) or syncfs(2), which coup intercepts. Unlike the real calls, " +
	"they can then be interrupted by a signal whose handler lacks SA_RESTART: syncfs fails with EINTR, and sync " +
	"returns without effect. A failure that follows from this is coup's fault."

// BlockedWriteLimit applies to a program that has tried to write to a file during a slow fsync of that file.
const BlockedWriteLimit = "A write probably had to wait for a slow fsync of its file, which it would not on ext4. " +
	"Slow fsyncs may therefore stall this program more than on a real disk, and coup cannot show whether it " +
	"acknowledges writes that an fsync in progress does not cover."
