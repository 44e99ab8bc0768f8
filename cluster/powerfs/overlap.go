//go:build linux

package powerfs

import (
	"context"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
)

// FUSE locks a file during its fsync, so a write by another thread waits in the kernel, where ext4 would let it
// complete. The file system cannot see that write, but it arrives just after the fsync has returned.
const (
	slowSync      = 20 * time.Millisecond // long enough for a stalled write to matter
	justAfterSync = time.Millisecond
)

func callingThread(request context.Context) uint32 {
	if caller, ok := fuse.FromContext(request); ok {
		return caller.Pid
	}
	return 0
}

// noteSync notes the end of an fsync that began at a certain time.
func (n *inode) noteSync(request context.Context, begun time.Time) {
	if now := time.Now(); now.Sub(begun) >= slowSync {
		n.slowSyncer, n.slowSyncEnd = callingThread(request), now
	}
}

// waitedForSync reports whether a write request has probably waited for a slow fsync.
func (n *inode) waitedForSync(request context.Context) bool {
	return n.slowSyncer != 0 && n.slowSyncer != callingThread(request) && time.Since(n.slowSyncEnd) < justAfterSync
}
