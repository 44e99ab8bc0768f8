package agent

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"coup/cluster/powerfs"
)

// mountType is the type of coup's file system in the mount table.
const mountType = "fuse.coup"

// mountPoints returns the volumes over which coup's file system is mounted.
func mountPoints() (all []string, err error) {
	table, err := os.ReadFile("/proc/self/mounts")
	for line := range strings.Lines(string(table)) {
		f := strings.Fields(line)
		if len(f) > 2 && f[2] == mountType && strings.HasSuffix(f[1], "/_data") {
			all = append(all, strings.ReplaceAll(f[1], `\040`, " "))
		}
	}
	return all, err
}

// enterHelperVolumes changes to Below, and stops mounts from appearing there. It removes those that other runs had made
// when the helper started, because a copy of a mount keeps its file system alive.
func enterHelperVolumes() error {
	if err := syscall.Mount("", Below, "", syscall.MS_PRIVATE|syscall.MS_REC, ""); err != nil {
		return &os.PathError{Op: "stop mount propagation to", Path: Below, Err: err}
	}
	if err := os.Chdir(Below); err != nil {
		return err
	}
	points, err := mountPoints()
	for _, point := range points {
		if strings.HasPrefix(point, Below+"/") {
			err = errors.Join(err, syscall.Unmount(point, syscall.MNT_DETACH))
		}
	}
	return err
}

// enterLocalVolumes changes to a view of root in which no mounts appear. No other process has that view, and it
// disappears with this one.
func enterLocalVolumes(root string) error {
	view, err := unix.OpenTree(unix.AT_FDCWD, root, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC)
	if err != nil {
		return &os.PathError{Op: "clone the mount of", Path: root, Err: err}
	}
	defer unix.Close(view) // this detaches the clone, which ends the propagation of mounts to it
	return unix.Fchdir(view)
}

// UnmountStale removes the mounts of disk servers that were killed while a container was starting.
func UnmountStale() error {
	points, err := mountPoints()
	for _, point := range points {
		if syscall.Statfs(point, &syscall.Statfs_t{}) == syscall.ENOTCONN {
			err = errors.Join(err, syscall.Unmount(point, syscall.MNT_DETACH))
		}
	}
	return err
}

// mount mounts and serves a disk. A write to the returned file, which may be nil, disconnects all copies of the mount.
func mount(d *powerfs.Disk, over string) (abort *os.File, err error) {
	device, err := os.OpenFile(powerfs.Device, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer device.Close()
	if err := syscall.Mount("coup", over, mountType, syscall.MS_NOSUID|syscall.MS_NODEV,
		powerfs.MountOptions(int(device.Fd()))); err != nil {
		return nil, &os.PathError{Op: "mount a file system over", Path: over, Err: err}
	}
	if err := d.Serve(device); err != nil {
		return nil, err
	}
	return openAbortFile(over), nil
}

// openAbortFile opens the control file that aborts the FUSE connection of a mount, or returns nil. It makes a detached
// mount of the control file system, which not every machine has in /sys.
func openAbortFile(point string) *os.File {
	var stat unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, point, unix.AT_STATX_DONT_SYNC, 0, &stat) != nil {
		return nil
	}
	if stat.Dev_major != 0 || stat.Attributes&unix.STATX_ATTR_MOUNT_ROOT == 0 {
		return nil
	}
	config, err := unix.Fsopen("fusectl", unix.FSOPEN_CLOEXEC)
	if err != nil {
		return nil
	}
	defer unix.Close(config)
	if unix.FsconfigCreate(config) != nil {
		return nil
	}
	root, err := unix.Fsmount(config, unix.FSMOUNT_CLOEXEC, 0)
	if err != nil {
		return nil
	}
	defer unix.Close(root)
	name := fmt.Sprint(stat.Dev_minor, "/abort")
	fd, err := unix.Openat(root, name, unix.O_WRONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil
	}
	return os.NewFile(uintptr(fd), name)
}
