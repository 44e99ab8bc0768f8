//go:build linux

package powerfs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// node is a file or folder. What is not done here, the folder below does.
type node struct {
	*fs.LoopbackNode
	disk *Disk
}

// WrapChild implements fs.NodeWrapChilder.
func (n *node) WrapChild(_ context.Context, child fs.InodeEmbedder) fs.InodeEmbedder {
	return &node{child.(*fs.LoopbackNode), n.disk}
}

// at is where the file with that name in this folder is below; without a name this file itself.
func (n *node) at(name string) string { return filepath.Join(n.disk.folder, n.Path(n.Root()), name) }

func (n *node) inode() uint64 { return n.StableAttr().Ino }

// handle is an open file.
type handle struct {
	*fs.LoopbackFile
	synced bool // each write is durable at once
}

// path reaches the file even after it has lost its name.
func (h *handle) path() string {
	fd, _ := h.PassthroughFd()
	return fmt.Sprintf("/proc/self/fd/%d", fd)
}

// unsynced are the flags without those that would have the folder below write through, and cut before we have looked.
func unsynced(flags uint32) uint32 {
	return flags &^ (unix.O_SYNC | unix.O_DSYNC | unix.O_DIRECT | unix.O_TRUNC)
}

func opened(file fs.FileHandle, flags uint32) *handle {
	return &handle{file.(*fs.LoopbackFile), flags&unix.O_DSYNC != 0}
}

func (n *node) Open(ctx context.Context, flags uint32) (fs.FileHandle, uint32, syscall.Errno) {
	file, _, errno := n.LoopbackNode.Open(ctx, unsynced(flags))
	if errno != 0 {
		return nil, 0, errno
	}
	return opened(file, flags), fuse.FOPEN_KEEP_CACHE, 0
}

func (n *node) Create(ctx context.Context, name string, flags, mode uint32, out *fuse.EntryOut) (*fs.Inode,
	fs.FileHandle, uint32, syscall.Errno) {
	if errno := n.beforeEntry(ctx, OpCreate, name); errno != 0 {
		return nil, nil, 0, errno
	}
	var file fs.FileHandle
	made, errno := n.make(name, func() (made *fs.Inode, errno syscall.Errno) {
		made, file, _, errno = n.LoopbackNode.Create(ctx, name, unsynced(flags), mode, out)
		return made, errno
	})
	if errno != 0 {
		return nil, nil, 0, errno
	}
	return made, opened(file, flags), fuse.FOPEN_KEEP_CACHE, 0
}

// Tmpfile is not offered: programs then make a file with a name.
func (n *node) Tmpfile(
	context.Context, uint32, uint32, *fuse.EntryOut,
) (*fs.Inode, fs.FileHandle, uint32, syscall.Errno) {
	return nil, nil, 0, syscall.EOPNOTSUPP
}

// CopyFileRange is left to the kernel, which then reads and writes.
func (n *node) CopyFileRange(context.Context, fs.FileHandle, uint64, *fs.Inode, fs.FileHandle, uint64, uint64,
	uint64) (uint32, syscall.Errno) {
	return 0, syscall.ENOSYS
}

func (n *node) Read(ctx context.Context, file fs.FileHandle, to []byte, at int64) (fuse.ReadResult, syscall.Errno) {
	if errno := n.disk.Faults.Read(); errno != 0 {
		return nil, errno
	}
	return file.(*handle).Read(ctx, to, at)
}

func (n *node) Write(
	ctx context.Context, file fs.FileHandle, data []byte, at int64,
) (written uint32, errno syscall.Errno) {
	if errno := n.before(ctx, OpWrite); errno != 0 {
		return 0, errno
	}
	h := file.(*handle)
	errno = n.change(h.path(), func(c *content) syscall.Errno {
		size, err := c.length()
		if err != nil {
			return fs.ToErrno(err)
		}
		end := at + int64(len(data))
		grows := end - size
		if n.disk.Faults.Bounded() {
			grows = max(grows, c.holes(at, end, size))
		}
		done, errno := n.disk.Faults.Write(int64(len(data)), grows)
		if errno != 0 {
			return errno
		}
		data = data[:done]
		if err := c.save(at, at+int64(len(data))); err != nil {
			return fs.ToErrno(err)
		}
		written, errno = h.Write(ctx, data, at)
		return errno
	})
	if h.synced && errno == 0 {
		errno = n.Fsync(ctx, file, 1)
	}
	return written, errno
}

// change does something to the content of this file, which may be reached by a path.
func (n *node) change(path string, do func(*content) syscall.Errno) syscall.Errno {
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	c, err := n.disk.touch(n.inode(), path)
	if err != nil {
		return fs.ToErrno(err)
	}
	return do(c)
}

// What fallocate may be asked for.
const (
	longer    = 0
	keepSize  = unix.FALLOC_FL_KEEP_SIZE
	punchHole = unix.FALLOC_FL_PUNCH_HOLE | unix.FALLOC_FL_KEEP_SIZE
	zeroRange = unix.FALLOC_FL_ZERO_RANGE
)

// Allocate does what fallocate asks for. The journal has sizes and holes, as it has names.
func (n *node) Allocate(ctx context.Context, file fs.FileHandle, at, size uint64, mode uint32) syscall.Errno {
	if errno := n.before(ctx, OpFallocate); errno != 0 {
		return errno
	}
	from, to := int64(at), int64(at+size)
	return n.change(file.(*handle).path(), func(c *content) syscall.Errno {
		before, err := c.length()
		if err != nil {
			return fs.ToErrno(err)
		}
		if done, errno := n.disk.Faults.Write(to-before, to-before); errno != 0 || done < to-before {
			return cmp.Or(errno, syscall.ENOSPC)
		}
		switch mode {
		case longer, keepSize:
		case punchHole, zeroRange, zeroRange | keepSize:
			if err := c.save(from, to); err != nil {
				return fs.ToErrno(err)
			}
			n.disk.note(n.inode(), nil, func() { c.wipe(from, to) })
		default:
			return syscall.EOPNOTSUPP
		}
		if mode&keepSize == 0 && to > before {
			n.disk.note(n.inode(), nil, func() { c.resize(max(c.size, to)) })
		}
		return file.(*handle).Allocate(ctx, at, size, mode)
	})
}

func (n *node) Setattr(ctx context.Context, file fs.FileHandle, in *fuse.SetAttrIn, out *fuse.AttrOut) syscall.Errno {
	wanted, resized := in.GetSize()
	if !resized {
		if in.Valid&(fuse.FATTR_MODE|fuse.FATTR_UID|fuse.FATTR_GID) != 0 {
			if errno := n.before(ctx, OpSetattr); errno != 0 {
				return errno
			}
		}
		return n.LoopbackNode.Setattr(ctx, file, in, out)
	}
	if errno := n.before(ctx, OpTruncate); errno != 0 {
		return errno
	}
	path, size := n.at(""), int64(wanted)
	if h, ok := file.(*handle); ok {
		path = h.path()
	}
	return n.change(path, func(c *content) syscall.Errno {
		if err := c.save(size, c.size); err != nil {
			return fs.ToErrno(err)
		}
		if size == 0 && c.size > 0 {
			n.disk.emptied[n.inode()] = true
		}
		if !n.disk.rules.Folders {
			n.disk.note(n.inode(), nil, func() { c.resize(size) })
		}
		return n.LoopbackNode.Setattr(ctx, file, in, out)
	})
}

// Release implements fs.NodeReleaser.
func (n *node) Release(ctx context.Context, file fs.FileHandle) syscall.Errno {
	n.disk.mu.Lock()
	n.disk.let(n.inode())
	n.disk.mu.Unlock()
	return file.(fs.FileReleaser).Release(ctx)
}

// Flush is called when a program closes a file.
func (n *node) Flush(context.Context, fs.FileHandle) syscall.Errno {
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	if n.disk.emptied[n.inode()] {
		delete(n.disk.emptied, n.inode())
		n.disk.replaces(n.inode())
	}
	return 0
}

func (n *node) Fsync(ctx context.Context, file fs.FileHandle, flags uint32) syscall.Errno {
	const onlyData = 1
	call := n.call(OpFsync)
	if flags&onlyData != 0 {
		call.Op = OpFdatasync
	}
	folder := ""
	if n.IsDir() {
		folder = n.at("")
	}
	if n.disk.rules.Through {
		if errno := n.below(ctx, file, folder, flags); errno != 0 {
			return errno
		}
	}
	return n.disk.fsync(ctx, call, folder)
}

// below has the disk of this machine write an open file, or a folder.
func (n *node) below(ctx context.Context, file fs.FileHandle, folder string, flags uint32) syscall.Errno {
	if h, ok := file.(*handle); ok {
		return h.LoopbackFile.Fsync(ctx, flags)
	}
	opened, err := os.Open(folder)
	if err != nil {
		return fs.ToErrno(err)
	}
	return fs.ToErrno(errors.Join(opened.Sync(), opened.Close()))
}

// folder is an open folder. Its fsync must not go to the folder below.
type folder struct {
	listing
	of *node
}

type listing interface {
	fs.FileReaddirenter
	fs.FileSeekdirer
	fs.FileReleasedirer
}

// Fsyncdir implements fs.FileFsyncdirer.
func (f folder) Fsyncdir(ctx context.Context, flags uint32) syscall.Errno {
	return f.of.Fsync(ctx, nil, flags)
}

func (n *node) OpendirHandle(ctx context.Context, flags uint32) (fs.FileHandle, uint32, syscall.Errno) {
	file, _, errno := n.LoopbackNode.OpendirHandle(ctx, flags)
	if errno != 0 {
		return nil, 0, errno
	}
	return folder{file.(listing), n}, 0, 0
}

// make makes something with a name, which a power failure takes away again.
func (n *node) make(name string, do func() (*fs.Inode, syscall.Errno)) (*fs.Inode, syscall.Errno) {
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	if _, errno := n.disk.Faults.Write(0, 1); errno != 0 {
		return nil, errno
	}
	path := n.at(name)
	made, errno := do()
	if errno == 0 {
		n.disk.note(made.StableAttr().Ino, func() error { return os.Remove(path) }, nil, path)
	}
	return made, errno
}

func (n *node) Mkdir(ctx context.Context, name string, mode uint32, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	if errno := n.beforeEntry(ctx, OpMkdir, name); errno != 0 {
		return nil, errno
	}
	return n.make(name, func() (*fs.Inode, syscall.Errno) { return n.LoopbackNode.Mkdir(ctx, name, mode, out) })
}

func (n *node) Link(
	ctx context.Context, target fs.InodeEmbedder, name string, out *fuse.EntryOut,
) (*fs.Inode, syscall.Errno) {
	if errno := n.disk.before(ctx, func() Call {
		call := target.(*node).call(OpLink)
		call.To = n.relative(name)
		return call
	}); errno != 0 {
		return nil, errno
	}
	return n.make(name, func() (*fs.Inode, syscall.Errno) { return n.LoopbackNode.Link(ctx, target, name, out) })
}

func (n *node) Symlink(ctx context.Context, target, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	if errno := n.beforeEntry(ctx, OpSymlink, name); errno != 0 {
		return nil, errno
	}
	return n.make(name, func() (*fs.Inode, syscall.Errno) { return n.LoopbackNode.Symlink(ctx, target, name, out) })
}

func (n *node) Mknod(
	ctx context.Context, name string, mode, device uint32, out *fuse.EntryOut,
) (*fs.Inode, syscall.Errno) {
	if errno := n.beforeEntry(ctx, OpCreate, name); errno != 0 {
		return nil, errno
	}
	return n.make(name, func() (*fs.Inode, syscall.Errno) { return n.LoopbackNode.Mknod(ctx, name, mode, device, out) })
}

func (n *node) Rmdir(ctx context.Context, name string) syscall.Errno {
	if errno := n.beforeEntry(ctx, OpRmdir, name); errno != 0 {
		return errno
	}
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	path := n.at(name)
	var was syscall.Stat_t
	if err := errors.Join(syscall.Lstat(path, &was), syscall.Rmdir(path)); err != nil {
		return fs.ToErrno(err)
	}
	n.disk.note(0, func() error { return remake(path, was) }, nil, path)
	return 0
}

// remake makes a folder as it was, empty.
func remake(path string, was syscall.Stat_t) error {
	if err := syscall.Mkdir(path, 0o700); err != nil {
		return err
	}
	return errors.Join(syscall.Chown(path, int(was.Uid), int(was.Gid)), syscall.Chmod(path, was.Mode&0o7777))
}

// Unlink takes a name away, and the file with it once that is durable.
func (n *node) Unlink(ctx context.Context, name string) syscall.Errno {
	if errno := n.beforeEntry(ctx, OpUnlink, name); errno != 0 {
		return errno
	}
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	path, grave := n.at(name), n.disk.grave()
	if err := syscall.Rename(path, grave); err != nil {
		return fs.ToErrno(err)
	}
	n.disk.note(0, func() error { return syscall.Rename(grave, path) }, func() { _ = syscall.Unlink(grave) }, path)
	return 0
}

func (n *node) Rename(
	ctx context.Context, name string, parent fs.InodeEmbedder, newName string, flags uint32,
) syscall.Errno {
	if errno := n.disk.before(ctx, func() Call {
		call := n.entryCall(OpRename, name)
		call.To = parent.(*node).relative(newName)
		return call
	}); errno != 0 {
		return errno
	}
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	from, to := n.at(name), parent.(*node).at(newName)
	undo, settled, replaces := func() error { return syscall.Rename(to, from) }, func() {}, false
	var target syscall.Stat_t
	switch {
	case flags == unix.RENAME_EXCHANGE:
		undo = func() error { return exchange(to, from) }
	case flags&^unix.RENAME_NOREPLACE != 0:
		return syscall.EINVAL
	case flags != 0 || from == to || syscall.Lstat(to, &target) != nil:
	case target.Mode&syscall.S_IFMT == syscall.S_IFDIR:
		undo = func() error { return errors.Join(syscall.Rename(to, from), remake(to, target)) }
	default:
		grave := n.disk.grave()
		if err := syscall.Link(to, grave); err != nil {
			return fs.ToErrno(err)
		}
		undo = func() error { return errors.Join(syscall.Rename(to, from), syscall.Rename(grave, to)) }
		settled, replaces = func() { _ = syscall.Unlink(grave) }, true
	}
	if err := unix.Renameat2(unix.AT_FDCWD, from, unix.AT_FDCWD, to, uint(flags)); err != nil {
		settled()
		return fs.ToErrno(err)
	}
	moved := uint64(0)
	if child := n.GetChild(name); child != nil {
		moved = child.StableAttr().Ino
	}
	n.disk.note(moved, undo, settled, from, to)
	if replaces {
		n.disk.replaces(moved)
	}
	return 0
}

func exchange(a, b string) error {
	return unix.Renameat2(unix.AT_FDCWD, a, unix.AT_FDCWD, b, unix.RENAME_EXCHANGE)
}
