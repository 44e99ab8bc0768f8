//go:build linux

package netns

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"
)

// canConfine reports whether Confine is possible. It needs Linux 5.12.
func canConfine() bool {
	return private != nil && unix.MountSetattr(unix.AT_FDCWD, "/", 0, &unix.MountAttr{}) == nil
}

// writableMounts are the only mounts to which nodes can write. It is nil unless Confine was called.
var writableMounts []string

// sharedCaches returns the directories in the user's cache that several processes can safely write to at once.
func sharedCaches() (dirs []string) {
	cache, err := os.UserCacheDir()
	for _, name := range []string{"coup", "go-build"} {
		if dir, missing := filepath.EvalSymlinks(filepath.Join(cache, name)); err == nil && missing == nil {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// Confine makes all files read-only for the nodes that this process will start, except for its private /tmp, the caches
// of coup and Go, and the given directories. The nodes then cannot damage the files of another cluster. Call it inside
// the run's namespaces.
func Confine(writable ...string) error {
	if !canConfine() {
		return errors.New("netns: this machine cannot give a cluster a file system of its own")
	}
	mounts := append([]string{"/proc"}, private.Roots...)
	for _, dir := range slices.Concat(writable, sharedCaches()) {
		mounts = append(mounts, resolve(dir))
	}
	// Only a whole mount can be writable or read-only.
	for _, path := range slices.Concat(mounts[1+len(private.Roots):], private.linked) {
		if err := bind(path, path); err != nil {
			return fmt.Errorf("netns: mount %s: %w", path, err)
		}
	}
	writableMounts = mounts
	return nil
}

// confined starts a node within the limits of Confine. The calling thread must be discarded afterward.
func (c *local) confined(start func() error) error {
	if writableMounts == nil {
		return start()
	}
	err := unix.Unshare(unix.CLONE_FS | unix.CLONE_NEWNS)
	if err == nil {
		err = unix.MountSetattr(unix.AT_FDCWD, "/", unix.AT_RECURSIVE, &unix.MountAttr{Attr_set: unix.MOUNT_ATTR_RDONLY})
	}
	if err != nil {
		return fmt.Errorf("make the machine's files read-only: %w", err)
	}
	for _, dir := range slices.Concat(writableMounts, []string{c.copiesDir()}) {
		// This fails for a directory that is read-only outside as well, or is no mount point.
		_ = unix.MountSetattr(unix.AT_FDCWD, dir, 0, &unix.MountAttr{Attr_clr: unix.MOUNT_ATTR_RDONLY})
	}
	return start()
}
