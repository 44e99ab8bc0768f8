//go:build linux

package powerfs

import (
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

var _ interface {
	fs.NodeGetattrer
	fs.NodeStatxer
	fs.NodeStatfser
	fs.NodeSetattrer
	fs.NodeGetxattrer
	fs.NodeListxattrer
	fs.NodeSetxattrer
	fs.NodeRemovexattrer
} = (*node)(nil)

// SyncAttribute is an extended attribute of the root directory. Setting it has the effect of syncfs(2), which the
// kernel does not pass on to FUSE file systems. The caller should call syncfs first, to flush mapped pages.
const SyncAttribute = "user.coup.syncfs"

func (n *inode) fill(attr *fuse.Attr, stat *syscall.Stat_t) {
	attr.FromStat(stat)
	attr.Nlink = n.linkCount(attr.Nlink)
}

func (n *node) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	return n.locked(func(d *Disk) error {
		var stat syscall.Stat_t
		err := d.stat(n.inode, &stat)
		n.inode.fill(&out.Attr, &stat)
		return err
	})
}

func (n *node) Statx(_ context.Context, _ fs.FileHandle, _, mask uint32, out *fuse.StatxOut) syscall.Errno {
	return n.locked(func(d *Disk) error {
		var stat unix.Statx_t
		err := unix.Statx(unix.AT_FDCWD, d.path(n.inode), unix.AT_SYMLINK_NOFOLLOW, int(mask), &stat)
		stat.Nlink = n.inode.linkCount(stat.Nlink)
		out.FromStatx(&stat)
		return err
	})
}

func (n *node) Statfs(_ context.Context, out *fuse.StatfsOut) syscall.Errno {
	var stat syscall.Statfs_t
	err := syscall.Statfs(n.disk.backing, &stat)
	out.FromStatfsT(&stat)
	return toErrno(err)
}

func (n *node) Setattr(ctx context.Context, _ fs.FileHandle, in *fuse.SetAttrIn, out *fuse.AttrOut) syscall.Errno {
	const times = fuse.FATTR_ATIME | fuse.FATTR_MTIME
	size, truncates := in.GetSize()
	// A truncation comes with new times, which the backing file gets anyway.
	others := in.Valid&(fuse.FATTR_MODE|fuse.FATTR_UID|fuse.FATTR_GID) != 0 || !truncates && in.Valid&times != 0
	var errno syscall.Errno
	if truncates {
		errno = n.before(ctx, OpTruncate)
	} else if others {
		errno = n.before(ctx, OpSetattr)
	}
	if errno == 0 && truncates {
		errno = n.locked(func(d *Disk) error { return d.truncate(n.inode, int64(size)) })
	}
	if errno == 0 && others {
		errno = n.locked(func(d *Disk) error { return d.setAttributes(n.inode, in) })
	}
	if errno != 0 {
		return errno
	}
	return n.Getattr(ctx, nil, out)
}

// setAttributes changes the owner, the mode and the times of an inode.
func (d *Disk) setAttributes(n *inode, in *fuse.SetAttrIn) error {
	var old syscall.Stat_t
	if err := d.stat(n, &old); err != nil {
		return err
	}
	uid, setsUID := in.GetUID() // all ones if it is not set, as chown expects
	gid, setsGID := in.GetGID()
	mode, setsMode := in.GetMode()
	atime, setsAtime := in.GetATime()
	mtime, setsMtime := in.GetMTime()
	apply := func(path string, uid, gid, mode uint32, atime, mtime time.Time) (err error) {
		if setsUID || setsGID {
			err = syscall.Lchown(path, int(int32(uid)), int(int32(gid)))
		}
		if err == nil && setsMode {
			err = syscall.Chmod(path, mode&0o7777)
		}
		if err == nil && (setsAtime || setsMtime) {
			err = unix.UtimesNanoAt(unix.AT_FDCWD, path,
				[]unix.Timespec{timespec(atime, setsAtime), timespec(mtime, setsMtime)}, unix.AT_SYMLINK_NOFOLLOW)
		}
		return err
	}
	if err := apply(d.path(n), uid, gid, mode, atime, mtime); err != nil {
		return err
	}
	d.logAttributes(n, func(path string) error {
		return apply(path, old.Uid, old.Gid, old.Mode, time.Unix(old.Atim.Unix()), time.Unix(old.Mtim.Unix()))
	})
	return nil
}

func timespec(t time.Time, set bool) unix.Timespec {
	if spec, err := unix.TimeToTimespec(t); set && err == nil {
		return spec
	}
	return unix.Timespec{Nsec: unix.UTIME_OMIT}
}

func (n *node) Getxattr(_ context.Context, name string, to []byte) (uint32, syscall.Errno) {
	size := 0
	errno := n.locked(func(d *Disk) (err error) { size, err = unix.Lgetxattr(d.path(n.inode), name, to); return err })
	return uint32(max(size, 0)), errno
}

func (n *node) Listxattr(_ context.Context, to []byte) (uint32, syscall.Errno) {
	size := 0
	errno := n.locked(func(d *Disk) (err error) { size, err = unix.Llistxattr(d.path(n.inode), to); return err })
	return uint32(max(size, 0)), errno
}

func (n *node) Setxattr(ctx context.Context, name string, value []byte, flags uint32) syscall.Errno {
	if n.inode.root && name == SyncAttribute {
		return n.syncfs(ctx)
	}
	return n.changeXattr(ctx, name, func(path string) error { return unix.Lsetxattr(path, name, value, int(flags)) })
}

func (n *node) Removexattr(ctx context.Context, name string) syscall.Errno {
	return n.changeXattr(ctx, name, func(path string) error { return unix.Lremovexattr(path, name) })
}

func (n *node) changeXattr(ctx context.Context, name string, change func(path string) error) syscall.Errno {
	if errno := n.before(ctx, OpSetattr); errno != 0 {
		return errno
	}
	return n.locked(func(d *Disk) error {
		path := d.path(n.inode)
		undo := func(path string) error { return unix.Lremovexattr(path, name) }
		size, err := unix.Lgetxattr(path, name, nil)
		if err == nil {
			old := make([]byte, size)
			_, err = unix.Lgetxattr(path, name, old)
			undo = func(path string) error { return unix.Lsetxattr(path, name, old, 0) }
		}
		if err != nil && !errors.Is(err, unix.ENODATA) {
			return err
		}
		if err := change(path); err != nil {
			return err
		}
		d.logAttributes(n.inode, func(path string) error {
			if err := undo(path); !errors.Is(err, unix.ENODATA) { // a write removes security.capability by itself
				return err
			}
			return nil
		})
		return nil
	})
}
