package rundir

import (
	"io"
	"os"
	"path/filepath"
	"runtime"

	"github.com/gofrs/flock"
)

// lockOf returns the lock that a process holds while it writes a file. On Windows, a locked file cannot be read, so a
// file beside it is locked instead.
func lockOf(path string, options ...flock.Option) *flock.Flock {
	if runtime.GOOS == "windows" {
		return flock.New(path+".lock", options...)
	}
	return flock.New(path, flock.SetFlag(os.O_RDONLY))
}

// markUnderWay shows other processes that a file is being written, until the result is closed or the process exits. On
// a file system without locks, its run merely does not appear to be in progress.
func markUnderWay(path string) io.Closer {
	lock := lockOf(path)
	_, _ = lock.TryLock()
	return lock
}

// MarkSoak marks the soak in dir as in progress until the result is closed.
func MarkSoak(dir string) io.Closer { return markUnderWay(filepath.Join(dir, FileWindows)) }

// UnderWay reports whether the run or soak in dir is still in progress.
func UnderWay(dir string) bool {
	for _, name := range []string{FileHistory, FileWindows} {
		lock := lockOf(filepath.Join(dir, name), flock.SetFlag(os.O_RDONLY))
		if free, err := lock.TryRLock(); err == nil {
			_ = lock.Close() // exiting releases it too
			return !free
		}
	}
	return false
}
