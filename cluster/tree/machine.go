//go:build linux

package tree

import (
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"

	"coup/cluster/netns/pid1"
)

// remoteTypes are the prefixes of the file systems at which a look may block.
var remoteTypes = []string{"fuse", "autofs", "nfs", "cifs", "smb", "9p", "ceph"}

// machineDirs returns the directories that cover the machine's lasting files: those at the top, the disks that are
// mounted in them, and the user's own directories in those of others.
var machineDirs = sync.OnceValue(func() (dirs []string) {
	mounts, local := pid1.MountPoints(), pid1.MountPoints(remoteTypes...)
	isRemote := func(path string) bool { return slices.Contains(mounts, path) && !slices.Contains(local, path) }
	entries, _ := os.ReadDir("/")
	for _, entry := range entries {
		if dir := "/" + entry.Name(); entry.IsDir() && !belongsToMachine(dir) && !isRemote(dir) {
			dirs = append(dirs, dir)
			dirs = append(dirs, ownDirsBelow(dir, 2, mounts)...)
		}
	}
	// Container engines and snaps have many mounts of the other types, which are read-only for the node.
	for _, disk := range pid1.MountPoints(append(remoteTypes, "overlay", "squashfs", "tmpfs", "nsfs", "rpc_")...) {
		if !isInside(disk, dirs...) || slices.Contains(dirs, disk) {
			continue
		}
		if info, err := os.Stat(disk); err == nil && info.IsDir() {
			dirs = append(dirs, disk)
		}
	}
	return dirs
})

// ownDirsBelow returns the user's topmost directories within some levels below one of another user, such as
// /var/lib/NAME. Each needs its own overlay, because in a user namespace the kernel cannot copy its parents.
func ownDirsBelow(dir string, levels int, mounts []string) (own []string) {
	if levels == 0 || isOwn(dir) {
		return nil
	}
	entries, _ := os.ReadDir(dir) // the node cannot list it either
	for _, entry := range entries {
		switch path := filepath.Join(dir, entry.Name()); {
		case !entry.IsDir() || slices.Contains(mounts, path):
		case isOwn(path):
			own = append(own, path)
		default:
			own = append(own, ownDirsBelow(path, levels-1, mounts)...)
		}
	}
	return own
}

func isOwn(path string) bool {
	var info syscall.Stat_t
	return syscall.Lstat(path, &info) == nil && int(info.Uid) == os.Geteuid()
}
