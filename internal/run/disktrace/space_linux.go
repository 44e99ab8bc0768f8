package disktrace

import (
	"fmt"
	"syscall"
)

// CheckSpace returns an error if the file system of a path has less than MinFreeSpace.
func CheckSpace(path string) error {
	var stat syscall.Statfs_t
	if syscall.Statfs(path, &stat) == nil && stat.Blocks > 0 && stat.Bavail*uint64(stat.Bsize) < MinFreeSpace {
		return fmt.Errorf("the disk of the temporary directory has less than %d MiB free", MinFreeSpace>>20)
	}
	return nil
}
