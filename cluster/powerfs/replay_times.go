//go:build linux

package powerfs

import (
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"coup/cluster/disktrace"
)

// The files of an image must have the modification times of the run. Some stores order their files by them, and rsync
// takes files with equal sizes and times to be equal.

// backdate gives the time of an entry to the files and directories that it has modified, unless it is a write.
func (r *Replay) backdate(e disktrace.Entry) {
	var modified []uint64
	switch e.Kind {
	case disktrace.Create, disktrace.Truncate, disktrace.Allocate, disktrace.Attributes:
		modified = []uint64{e.Inode, e.Dir}
	case disktrace.Link, disktrace.Remove, disktrace.Rename:
		modified = []uint64{e.Dir, e.ToDir}
	case disktrace.Loss:
		_ = filepath.WalkDir(r.disk.backing, func(file string, _ fs.DirEntry, _ error) error {
			r.backdateFile(file, e.At)
			return nil
		})
	}
	for _, number := range modified {
		if n := r.inodes[number]; n != nil {
			r.backdateFile(r.disk.path(n), e.At)
		}
	}
}

// backdateFile sets the modification time of a file if the replay has set it to the present.
func (r *Replay) backdateFile(file string, at time.Time) {
	info, err := os.Lstat(file)
	if err == nil && info.ModTime().After(at) && info.ModTime().After(r.began) && time.Since(info.ModTime()) >= 0 {
		_ = setModified(file, at) // the file has just been there
	}
}

func setModified(file string, at time.Time) error {
	times := []unix.Timespec{{Nsec: unix.UTIME_OMIT}, unix.NsecToTimespec(at.UnixNano())}
	return unix.UtimesNanoAt(unix.AT_FDCWD, file, times, unix.AT_SYMLINK_NOFOLLOW)
}
