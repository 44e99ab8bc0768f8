package stray

import (
	"time"

	"golang.org/x/sys/unix"
)

// noAccessTime is the flag for opening a file without changing its access time.
const noAccessTime = unix.O_NOATIME

// accessTime returns when a file was last read or created, or zero if its file system does not record that. By default,
// Linux records the first read after each write.
func accessTime(path string) time.Time {
	var system unix.Statfs_t
	var info unix.Stat_t
	if unix.Statfs(path, &system) != nil || system.Flags&unix.ST_NOATIME != 0 || unix.Stat(path, &info) != nil {
		return time.Time{}
	}
	return time.Unix(info.Atim.Unix())
}
