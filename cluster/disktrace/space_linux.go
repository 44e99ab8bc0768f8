package disktrace

import (
	"fmt"
	"syscall"
)

// CheckSpace returns an error if the file system of a path has less than MinFreeSpace.
func CheckSpace(path string) error {
	if !HasSpace(path, MinFreeSpace) {
		return fmt.Errorf("the disk of the temporary directory has less than %d MiB free", MinFreeSpace>>20)
	}
	return nil
}

// HasSpace reports whether the file system of a path has a number of bytes free, or does not tell.
func HasSpace(path string, bytes uint64) bool {
	var stat syscall.Statfs_t
	return syscall.Statfs(path, &stat) != nil || stat.Blocks == 0 || stat.Bavail*uint64(stat.Bsize) >= bytes
}
