//go:build linux

package pid1

import (
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
)

// The kernel refuses to remove or rename a mount point of the caller's own mount namespace. This file hides that from a
// node for the entries of Watch.Mirrors.

const unmountNoFollow, atRemoveDir = 0x8, 0x200

func (w *writeWatch) isMirrored(path string) bool {
	return slices.Contains(w.mirrors, filepath.Dir(path))
}

// unmount reports whether a path was a mount point.
func unmount(path string) bool {
	return syscall.Unmount(path, syscall.MNT_DETACH|unmountNoFollow) == nil
}

// removes reports whether the call would remove a file or an empty directory, unless that is a mount point.
func (a pathArgument) removes(path string, n notification) bool {
	if a.use == removesDir || a.use == unlinks && a.at && n.args[2]&atRemoveDir != 0 {
		entries, err := os.ReadDir(path)
		return err == nil && len(entries) == 0
	}
	file, err := os.Lstat(path)
	return a.use == unlinks && err == nil && !file.IsDir()
}

// renameMounted performs a call that renames a mount point or replaces one, and reports whether it has. It does so in a
// mount namespace without the two mounts. In all others, the kernel then moves the first and detaches the second.
func renameMounted(from, to string, n notification) bool {
	const noReplace = 1
	renameat2 := map[string]uint32{"amd64": 316, "arm64": 276}[runtime.GOARCH]
	_, missing := os.Lstat(to)
	if flags := uint32(n.args[4]); n.call == renameat2 && flags != 0 && (flags != noReplace || missing == nil) {
		return false
	}
	if entries, _ := os.ReadDir(to); len(entries) > 0 { // the directory below a mount is always empty
		return false
	}
	renamed := make(chan bool)
	go func() {
		runtime.LockOSThread() // the thread and its namespace end with this goroutine
		if syscall.Unshare(syscall.CLONE_FS|syscall.CLONE_NEWNS) != nil {
			renamed <- false
			return
		}
		source, target := unmount(from), unmount(to)
		renamed <- (source || target) && syscall.Rename(from, to) == nil
	}()
	return <-renamed
}
