//go:build linux

package powerfs

import (
	"context"
	"encoding/binary"
	"errors"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"coup/cluster/crashpoint"
	"coup/cluster/disktrace"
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
		errno = n.locked(func(d *Disk) error {
			err := d.truncate(n.inode, int64(size))
			d.traceChange(disktrace.Entry{Kind: disktrace.Truncate, Length: int64(size)}, crashpoint.Truncate, n.inode, err)
			return err
		})
	}
	if errno == 0 && others {
		errno = n.locked(func(d *Disk) error { return d.setAttributes(n.inode, requestedAttributes(in)) })
	}
	if errno != 0 {
		return errno
	}
	return n.Getattr(ctx, nil, out)
}

// attributes is a change of the owner, the mode and the times of an inode.
type attributes struct {
	UID, GID, Mode int64            // -1 if it stays
	Times          [2]unix.Timespec // of the last access and the last modification; UTIME_OMIT if it stays
}

func requestedAttributes(in *fuse.SetAttrIn) attributes {
	a := attributes{UID: -1, GID: -1, Mode: -1, Times: [2]unix.Timespec{{Nsec: unix.UTIME_OMIT}, {Nsec: unix.UTIME_OMIT}}}
	if uid, set := in.GetUID(); set {
		a.UID = int64(uid)
	}
	if gid, set := in.GetGID(); set {
		a.GID = int64(gid)
	}
	if mode, set := in.GetMode(); set {
		a.Mode = int64(mode & 0o7777)
	}
	for i, get := range [...]func() (time.Time, bool){in.GetATime, in.GetMTime} {
		t, set := get()
		if spec, err := unix.TimeToTimespec(t); set && err == nil {
			a.Times[i] = spec
		}
	}
	return a
}

func (a attributes) apply(path string) (err error) {
	if a.UID >= 0 || a.GID >= 0 {
		err = syscall.Lchown(path, int(a.UID), int(a.GID))
	}
	if err == nil && a.Mode >= 0 {
		err = syscall.Chmod(path, uint32(a.Mode))
	}
	if err == nil && (a.Times[0].Nsec != unix.UTIME_OMIT || a.Times[1].Nsec != unix.UTIME_OMIT) {
		err = unix.UtimesNanoAt(unix.AT_FDCWD, path, a.Times[:], unix.AT_SYMLINK_NOFOLLOW)
	}
	return err
}

// inverse returns the change that undoes a, given the attributes before it.
func (a attributes) inverse(old *syscall.Stat_t) attributes {
	if a.UID >= 0 || a.GID >= 0 {
		a.UID, a.GID = int64(old.Uid), int64(old.Gid)
	}
	if a.Mode >= 0 {
		a.Mode = int64(old.Mode & 0o7777)
	}
	for i, t := range [...]syscall.Timespec{old.Atim, old.Mtim} {
		if a.Times[i].Nsec != unix.UTIME_OMIT {
			a.Times[i] = unix.Timespec(t)
		}
	}
	return a
}

func (d *Disk) setAttributes(n *inode, a attributes) error {
	var old syscall.Stat_t
	if err := d.stat(n, &old); err != nil {
		return err
	}
	if err := a.apply(d.path(n)); err != nil {
		return err
	}
	d.logAttributes(n, a.inverse(&old).apply)
	encoded, _ := binary.Append(nil, binary.LittleEndian, a) // its size is fixed
	d.trace(disktrace.Entry{Kind: disktrace.Attributes, Data: encoded}, n)
	return nil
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
	return n.changeXattr(ctx, disktrace.Entry{Kind: disktrace.SetXattr, Name: name, Data: value, Mode: flags})
}

func (n *node) Removexattr(ctx context.Context, name string) syscall.Errno {
	return n.changeXattr(ctx, disktrace.Entry{Kind: disktrace.RemoveXattr, Name: name})
}

func (n *node) changeXattr(ctx context.Context, change disktrace.Entry) syscall.Errno {
	if errno := n.before(ctx, OpSetattr); errno != 0 {
		return errno
	}
	return n.locked(func(d *Disk) error { return d.changeXattr(n.inode, change) })
}

// changeXattr sets or removes an extended attribute.
func (d *Disk) changeXattr(n *inode, change disktrace.Entry) error {
	path, name := d.path(n), change.Name
	undo := func(path string) error { return unix.Lremovexattr(path, name) }
	old, err := getXattr(path, name)
	if err == nil {
		undo = func(path string) error { return unix.Lsetxattr(path, name, old, 0) }
	} else if !errors.Is(err, unix.ENODATA) {
		return err
	}
	if change.Kind == disktrace.SetXattr {
		err = unix.Lsetxattr(path, name, change.Data, int(change.Mode))
	} else {
		err = unix.Lremovexattr(path, name)
	}
	if err != nil {
		return err
	}
	d.logAttributes(n, func(path string) error {
		if err := undo(path); !errors.Is(err, unix.ENODATA) { // a write removes security.capability by itself
			return err
		}
		return nil
	})
	d.trace(change, n)
	return nil
}

func getXattr(path, name string) ([]byte, error) {
	size, err := unix.Lgetxattr(path, name, nil)
	if err != nil {
		return nil, err
	}
	value := make([]byte, size)
	_, err = unix.Lgetxattr(path, name, value)
	return value, err
}
