package faultfs

import (
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Memory is an in-memory file system that can be cloned, while in use, into the state that a power failure would leave.
// It is safe for concurrent use.
//
// It wraps Pebble's crashable MemFS to avoid a deadlock: Link and ReuseForWrite take a read lock twice, and deadlock
// with a CrashClone that starts in between.
type Memory struct {
	*vfs.MemFS
	twice sync.Mutex // held by Link, ReuseForWrite and CrashClone
}

var _ vfs.FS = (*Memory)(nil)

// NewMemory returns an empty disk.
func NewMemory() *Memory { return &Memory{MemFS: vfs.NewCrashableMem()} }

// CrashClone returns a copy that has the synced data, and as much unsynced data as config specifies.
func (m *Memory) CrashClone(config vfs.CrashCloneCfg) *Memory {
	m.twice.Lock()
	defer m.twice.Unlock()
	return &Memory{MemFS: m.MemFS.CrashClone(config)}
}

// Link implements vfs.FS.
func (m *Memory) Link(oldname, newname string) error {
	m.twice.Lock()
	defer m.twice.Unlock()
	return m.MemFS.Link(oldname, newname)
}

// ReuseForWrite implements vfs.FS.
func (m *Memory) ReuseForWrite(oldname, newname string, category vfs.DiskWriteCategory) (vfs.File, error) {
	m.twice.Lock()
	defer m.twice.Unlock()
	return m.MemFS.ReuseForWrite(oldname, newname, category)
}
