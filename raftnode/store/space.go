package store

import (
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A Space monitors the free space on a node's disk. Part of it is reserved for work that must continue when the disk is
// nearly full: votes, membership changes, deletions and the database's own maintenance. A nil Space represents a disk
// that is never full. It is safe for concurrent use.
type Space struct {
	fs      vfs.FS
	dir     string
	reserve uint64

	mu     sync.Mutex
	looked time.Time
	usage  Usage
}

// Usage describes a disk's space, in bytes.
type Usage struct {
	Free, Total uint64 // size of the file system; Free is what this user can use
	Reserve     uint64 // with less free space, commands that grow the state are rejected
}

// Low reports whether the free space is below the reserve.
func (u Usage) Low() bool { return u.Free < u.Reserve }

// Spent reports whether the free space is below half of the reserve.
func (u Usage) Spent() bool { return u.Free < u.Reserve/2 }

// spaceEvery is how long a measurement is cached. A disk that writes 1 GB/s fills 50 MB in that time.
const spaceEvery = 50 * time.Millisecond

// NewSpace monitors the disk that holds dir. The reserve is in bytes, and is capped at a tenth of the disk; 0 means no
// reserve.
func NewSpace(fs vfs.FS, dir string, reserve uint64) *Space {
	return &Space{fs: fs, dir: dir, reserve: reserve}
}

// Usage returns the disk's current usage, or the zero Usage if it cannot be determined.
func (s *Space) Usage() Usage {
	if s == nil {
		return Usage{}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if now := time.Now(); s.looked.IsZero() || now.Sub(s.looked) >= spaceEvery {
		s.looked, s.usage = now, Usage{}
		if u, err := s.fs.GetDiskUsage(s.dir); err == nil {
			s.usage = Usage{Free: u.AvailBytes, Total: u.TotalBytes, Reserve: min(s.reserve, u.TotalBytes/10)}
		}
	}
	return s.usage
}

// Low reports whether the free space is below the reserve.
func (s *Space) Low() bool { return s.Usage().Low() }

// Spent reports whether the free space is below half of the reserve. A follower then stops accepting entries.
func (s *Space) Spent() bool { return s.Usage().Spent() }
