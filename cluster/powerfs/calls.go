//go:build linux

package powerfs

import (
	"context"
	"errors"
	"os"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"coup/cluster/crashpoint"
	"coup/cluster/disktrace"
)

// A node serves the kernel's requests for one inode. This file has the requests for file content; names.go and
// attributes.go have the others.
type node struct {
	fs.Inode
	disk  *Disk
	inode *inode
}

// go-fuse finds these methods by type assertion, and would silently ignore one with a wrong signature.
var _ interface {
	fs.NodeOpener
	fs.NodeReader
	fs.NodeWriter
	fs.NodeAllocater
	fs.NodeLseeker
	fs.NodeFlusher
	fs.NodeReleaser
	fs.NodeFsyncer
	fs.NodeCopyFileRanger
	fs.NodeOnForgetter
} = (*node)(nil)

// locked runs a function with the disk's lock held.
func (n *node) locked(do func(d *Disk) error) syscall.Errno {
	n.disk.mu.Lock()
	defer n.disk.unlock()
	return toErrno(do(n.disk))
}

// A handle is an open file.
type handle struct {
	fd        int
	truncated uint64 // content.truncated when the handle was last closed
	// failedSyncs is the value of inode.failedSyncs at the open, or at the last fsync through this handle.
	failedSyncs int
	// forcedBy is the thread whose next sync belongs to a write with O_DIRECT and O_DSYNC, or 0.
	forcedBy uint32
}

// newHandle returns a handle for a file that Disk.open has opened.
func newHandle(n *inode) *handle { return &handle{fd: n.fd, failedSyncs: n.failedSyncs} }

// Open ignores O_TRUNC, for which the kernel sends a Setattr.
func (n *node) Open(_ context.Context, flags uint32) (h fs.FileHandle, _ uint32, errno syscall.Errno) {
	if n.disk.opened != nil && flags&unix.O_ACCMODE != unix.O_WRONLY {
		n.disk.opened(n.relative(""))
	}
	errno = n.locked(func(d *Disk) error {
		err := d.open(n.inode)
		h = newHandle(n.inode)
		return err
	})
	return h, fuse.FOPEN_KEEP_CACHE, errno
}

func (n *node) Read(_ context.Context, h fs.FileHandle, to []byte, offset int64) (fuse.ReadResult, syscall.Errno) {
	if errno := n.disk.Faults.Read(); errno != 0 {
		return nil, errno
	}
	if n.disk.reads != nil {
		_ = n.locked(func(d *Disk) error { d.noteRead(n.inode); return nil })
	}
	return fuse.ReadResultFd(uintptr(h.(*handle).fd), offset, len(to)), 0
}

func (n *node) Write(ctx context.Context, file fs.FileHandle, data []byte, offset int64) (uint32, syscall.Errno) {
	if errno := n.disk.before(ctx, func() Call {
		call := n.call(OpWrite)
		call.Offset = offset
		return call
	}); errno != 0 {
		return 0, errno
	}
	count := 0
	errno := n.locked(func(d *Disk) (err error) {
		if n.inode.waitedForSync(ctx) {
			d.blockedWrite.Store(true)
		}
		direct, dataSync := d.isDirect(ctx)
		count, err = d.write(n.inode, data, offset, direct)
		d.traceWrite(n.inode, data[:count], offset, direct, err)
		if h, ok := file.(*handle); ok && dataSync && err == nil {
			h.forcedBy = callingThread(ctx)
		}
		return err
	})
	return uint32(count), errno
}

func (n *node) Allocate(ctx context.Context, _ fs.FileHandle, offset, length uint64, mode uint32) syscall.Errno {
	if errno := n.before(ctx, OpFallocate); errno != 0 {
		return errno
	}
	return n.locked(func(d *Disk) error {
		err := d.fallocate(n.inode, mode, int64(offset), int64(offset+length))
		d.traceChange(disktrace.Entry{Kind: disktrace.Allocate, Offset: int64(offset), Length: int64(length), Mode: mode},
			crashpoint.Allocate, n.inode, err)
		return err
	})
}

func (n *node) Lseek(_ context.Context, h fs.FileHandle, offset uint64, whence uint32) (uint64, syscall.Errno) {
	found, err := unix.Seek(h.(*handle).fd, int64(offset), int(whence))
	return uint64(found), toErrno(err)
}

// CopyFileRange makes the kernel fall back to reads and writes.
func (n *node) CopyFileRange(context.Context, fs.FileHandle, uint64, *fs.Inode, fs.FileHandle, uint64, uint64,
	uint64) (uint32, syscall.Errno) {
	return 0, syscall.ENOSYS
}

// Flush is called for each close of a descriptor, and Release some time after the last. ext4 acts on the last close
// only, but Release comes too late to be ordered with the program's next call.
func (n *node) Flush(_ context.Context, h fs.FileHandle) syscall.Errno {
	if n.disk.isOff() { // a killed process closes its files, but a power loss does not
		return 0
	}
	return n.locked(func(d *Disk) error {
		if c := n.inode.content; c != nil && c.truncated != 0 {
			h.(*handle).truncated = c.truncated
			d.flushOnClose(n.inode)
			d.trace(disktrace.Entry{Kind: disktrace.Flush}, n.inode)
		}
		return nil
	})
}

func (n *node) Release(_ context.Context, h fs.FileHandle) syscall.Errno {
	return n.locked(func(d *Disk) error {
		if c := n.inode.content; c != nil && c.truncated == h.(*handle).truncated {
			c.truncated = 0
		}
		d.close(n.inode)
		d.unpin(n.inode)
		return nil
	})
}

func (n *node) OnForget() {
	_ = n.locked(func(d *Disk) error {
		n.inode.forgotten = true
		d.unpin(n.inode)
		return nil
	})
}

// fsyncDataOnly is the flag that distinguishes fdatasync from fsync.
const fsyncDataOnly = 1

// Fsync serves files and directories.
func (n *node) Fsync(ctx context.Context, file fs.FileHandle, flags uint32) syscall.Errno {
	call := n.call(OpFsync)
	if flags&fsyncDataOnly != 0 {
		call.Op = OpFdatasync
	}
	h, _ := file.(*handle)
	if n.disk.rules.Through {
		var errno syscall.Errno
		if h != nil {
			errno = toErrno(syscall.Fsync(h.fd))
		} else {
			errno = n.syncBacking(syscall.Fsync)
		}
		if errno != 0 {
			return errno
		}
	}
	return n.disk.sync(ctx, call, n.inode, h)
}

// syncfs makes everything durable.
func (n *node) syncfs(ctx context.Context) syscall.Errno {
	n.disk.calledSyncfs.Store(true)
	if n.disk.rules.Through {
		if errno := n.syncBacking(unix.Syncfs); errno != 0 {
			return errno
		}
	}
	return n.disk.sync(ctx, n.call(OpSyncfs), nil, nil)
}

// syncBacking syncs the backing directory of n.
func (n *node) syncBacking(sync func(fd int) error) syscall.Errno {
	var dir *os.File
	if errno := n.locked(func(d *Disk) (err error) { dir, err = os.Open(d.path(n.inode)); return err }); errno != 0 {
		return errno
	}
	return toErrno(errors.Join(sync(int(dir.Fd())), dir.Close()))
}
