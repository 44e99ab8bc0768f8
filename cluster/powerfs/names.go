//go:build linux

package powerfs

import (
	"context"
	"errors"
	"io"
	"os"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

var _ interface {
	fs.NodeLookuper
	fs.NodeCreater
	fs.NodeTmpfiler
	fs.NodeMkdirer
	fs.NodeMknoder
	fs.NodeSymlinker
	fs.NodeReadlinker
	fs.NodeLinker
	fs.NodeUnlinker
	fs.NodeRmdirer
	fs.NodeRenamer
	fs.NodeOpendirHandler
} = (*node)(nil)

// reply returns the node for an inode, and fills in its attributes. go-fuse keeps one node for each inode.
func (n *node) reply(ctx context.Context, child *inode, stat *syscall.Stat_t, out *fuse.EntryOut) *fs.Inode {
	child.fill(&out.Attr, stat)
	return n.NewInode(ctx, &node{disk: n.disk, inode: child},
		fs.StableAttr{Mode: child.kind, Ino: child.number, Gen: child.generation})
}

func (n *node) Lookup(ctx context.Context, name string, out *fuse.EntryOut) (found *fs.Inode, errno syscall.Errno) {
	errno = n.locked(func(d *Disk) error {
		var stat syscall.Stat_t
		child, err := d.lookup(entry{n.inode, name}, &stat)
		if err == nil {
			found = n.reply(ctx, child, &stat, out)
		}
		return err
	})
	return found, errno
}

// create makes an inode in the directory n by calling make with its backing path. An empty name creates it in the
// trash. opened, unless nil, receives a handle for it.
func (n *node) create(
	ctx context.Context, name string, mode uint32, out *fuse.EntryOut,
	make func(path string) error, opened func(*inode),
) (created *fs.Inode, errno syscall.Errno) {
	call := Call{Op: OpCreate}
	switch mode & syscall.S_IFMT {
	case syscall.S_IFDIR:
		call.Op, call.Dir = OpMkdir, true
	case syscall.S_IFLNK:
		call.Op = OpSymlink
	}
	if errno := n.disk.before(ctx, func() Call {
		if name != "" {
			call.Path = n.relative(name)
		}
		return call
	}); errno != 0 {
		return nil, errno
	}
	errno = n.locked(func(d *Disk) error {
		if _, errno := d.Faults.Write(0, 1); errno != 0 {
			return errno
		}
		child, at := &inode{generation: d.tick(), kind: mode & syscall.S_IFMT, pinned: name == ""}, entry{n.inode, name}
		if name != "" {
			child.links = []entry{at}
		}
		var stat syscall.Stat_t
		if err := make(d.path(child)); err != nil {
			return err
		}
		if err := d.adopt(ctx, n.inode, d.path(child), mode, &stat); err != nil {
			return err
		}
		child.number, d.inodes[stat.Ino] = stat.Ino, child
		if name != "" {
			d.logNames([]*inode{n.inode}, []*inode{child}, func() error { return d.detach(child, at) })
		}
		if child.kind == syscall.S_IFREG {
			delete(d.reserved, child.number)
			child.content = newContent(0)
			child.content.mapped = d.clock
		}
		if opened != nil {
			if err := d.open(child); err != nil {
				return err
			}
			opened(child)
		}
		created = n.reply(ctx, child, &stat, out)
		return nil
	})
	return created, errno
}

// adopt gives a new backing inode the owner and the mode that it would have if the caller had created it, and fills in
// stat. The kernel has applied the caller's umask to mode already, and coup's own must not count.
func (d *Disk) adopt(ctx context.Context, parent *inode, path string, mode uint32, stat *syscall.Stat_t) error {
	if err := syscall.Lstat(path, stat); err != nil {
		return err
	}
	if mode&syscall.S_IFMT == syscall.S_IFDIR {
		mode |= stat.Mode & syscall.S_ISGID // inherited
	}
	caller, ok := fuse.FromContext(ctx)
	chown := ok && (caller.Uid != stat.Uid || caller.Gid != stat.Gid)
	if chown {
		var dir syscall.Stat_t
		group := int(caller.Gid)
		if d.stat(parent, &dir) == nil && dir.Mode&syscall.S_ISGID != 0 {
			group = int(dir.Gid)
		}
		_ = syscall.Lchown(path, int(caller.Uid), group) // impossible without root
	}
	if !chown && stat.Mode == mode {
		return nil
	}
	if mode&syscall.S_IFMT != syscall.S_IFLNK {
		if err := syscall.Chmod(path, mode&0o7777); err != nil {
			return err
		}
	}
	return syscall.Lstat(path, stat)
}

func (n *node) Create(ctx context.Context, name string, _, mode uint32, out *fuse.EntryOut) (created *fs.Inode,
	h fs.FileHandle, _ uint32, errno syscall.Errno) {
	mode = mode&0o7777 | syscall.S_IFREG
	created, errno = n.create(ctx, name, mode, out, func(path string) error { return syscall.Mknod(path, mode, 0) },
		func(file *inode) { h = newHandle(file) })
	return created, h, fuse.FOPEN_KEEP_CACHE, errno
}

func (n *node) Tmpfile(
	ctx context.Context, flags, mode uint32, out *fuse.EntryOut,
) (*fs.Inode, fs.FileHandle, uint32, syscall.Errno) {
	return n.Create(ctx, "", flags, mode, out)
}

func (n *node) Mkdir(ctx context.Context, name string, mode uint32, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return n.create(ctx, name, mode&0o7777|syscall.S_IFDIR, out,
		func(path string) error { return syscall.Mkdir(path, mode) }, nil)
}

func (n *node) Mknod(
	ctx context.Context, name string, mode, device uint32, out *fuse.EntryOut,
) (*fs.Inode, syscall.Errno) {
	return n.create(ctx, name, mode, out,
		func(path string) error { return syscall.Mknod(path, mode, int(device)) }, nil)
}

func (n *node) Symlink(ctx context.Context, target, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return n.create(ctx, name, 0o777|syscall.S_IFLNK, out,
		func(path string) error { return syscall.Symlink(target, path) }, nil)
}

func (n *node) Readlink(context.Context) (target []byte, errno syscall.Errno) {
	errno = n.locked(func(d *Disk) error {
		text, err := os.Readlink(d.path(n.inode))
		target = []byte(text)
		return err
	})
	return target, errno
}

func (n *node) Link(
	ctx context.Context, target fs.InodeEmbedder, name string, out *fuse.EntryOut,
) (linked *fs.Inode, errno syscall.Errno) {
	if errno := n.disk.before(ctx, func() Call {
		call := target.(*node).call(OpLink)
		call.To = n.relative(name)
		return call
	}); errno != 0 {
		return nil, errno
	}
	errno = n.locked(func(d *Disk) error {
		if _, errno := d.Faults.Write(0, 1); errno != 0 {
			return errno
		}
		child, at := target.(*node).inode, entry{n.inode, name}
		if err := d.attach(child, at); err != nil {
			return err
		}
		d.logNames([]*inode{n.inode}, []*inode{child}, func() error { return d.detach(child, at) })
		var stat syscall.Stat_t
		err := d.stat(child, &stat)
		linked = n.reply(ctx, child, &stat, out)
		return err
	})
	return linked, errno
}

func (n *node) Unlink(ctx context.Context, name string) syscall.Errno {
	return n.remove(ctx, OpUnlink, name)
}

func (n *node) Rmdir(ctx context.Context, name string) syscall.Errno {
	return n.remove(ctx, OpRmdir, name)
}

// remove relies on the kernel to have checked the type of the inode.
func (n *node) remove(ctx context.Context, op Op, name string) syscall.Errno {
	if errno := n.disk.before(ctx, func() Call { return n.entryCall(op, name) }); errno != 0 {
		return errno
	}
	return n.locked(func(d *Disk) error {
		at := entry{n.inode, name}
		child, err := d.lookup(at, new(syscall.Stat_t))
		if err != nil {
			return err
		}
		keys, err := d.unlink(child, at)
		if err == nil {
			d.logNames(keys, []*inode{child}, func() error { return d.attach(child, at) })
		}
		return err
	})
}

// unlink detaches a file or an empty directory, and returns the keys for the record.
func (d *Disk) unlink(n *inode, at entry) ([]*inode, error) {
	if !n.isDir() {
		return []*inode{at.dir}, d.detach(n, at)
	}
	dir, err := os.Open(d.path(n))
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	if _, err := dir.Readdirnames(1); err == nil {
		return nil, syscall.ENOTEMPTY
	} else if err != io.EOF {
		return nil, err
	}
	return []*inode{at.dir, n}, d.detach(n, at)
}

func (n *node) Rename(
	ctx context.Context, name string, parent fs.InodeEmbedder, newName string, flags uint32,
) syscall.Errno {
	if flags&^(unix.RENAME_NOREPLACE|unix.RENAME_EXCHANGE) != 0 {
		return syscall.EINVAL
	}
	if errno := n.disk.before(ctx, func() Call {
		call := n.entryCall(OpRename, name)
		call.To = parent.(*node).relative(newName)
		return call
	}); errno != 0 {
		return errno
	}
	return n.locked(func(d *Disk) error {
		from, to := entry{n.inode, name}, entry{parent.(*node).inode, newName}
		moved, err := d.lookup(from, new(syscall.Stat_t))
		if err != nil {
			return err
		}
		other, err := d.lookup(to, new(syscall.Stat_t))
		if err != nil && !errors.Is(err, syscall.ENOENT) {
			return err
		}
		keys := []*inode{from.dir, to.dir}
		if from.dir != to.dir && (moved.isDir() || other != nil && other.isDir()) {
			keys = append(keys, directoryMoves)
		}
		switch { // the kernel has checked the flags against the existence of the target
		case other == nil:
			if err = d.move(moved, from, to); err == nil {
				d.logNames(keys, []*inode{moved}, func() error { return d.move(moved, to, from) })
			}
		case flags&unix.RENAME_EXCHANGE != 0:
			if err = d.exchange(moved, other, from, to); err == nil {
				d.logNames(keys, []*inode{moved, other}, func() error { return d.exchange(moved, other, to, from) })
			}
		default:
			err = d.replace(moved, other, from, to, keys)
		}
		return err
	})
}

// replace renames an inode over another. The target name exists throughout, unless it names a directory, so that a
// real power loss of the backing file system cannot take it away.
func (d *Disk) replace(moved, replaced *inode, from, to entry, keys []*inode) error {
	if replaced.isDir() {
		more, err := d.unlink(replaced, to)
		if err != nil {
			return err
		}
		if err := d.move(moved, from, to); err != nil {
			return errors.Join(err, d.attach(replaced, to))
		}
		keys = append(keys, more...)
	} else {
		if !replaced.pinned {
			if err := syscall.Link(d.entryPath(to), d.pinPath(replaced)); err != nil {
				return err
			}
		}
		replaced.pinned, replaced.forgotten = true, false
		if err := d.move(moved, from, to); err != nil {
			return err
		}
		replaced.removeLink(to)
		d.flushOnReplace(moved)
	}
	d.logNames(keys, []*inode{moved, replaced}, func() error {
		return errors.Join(d.move(moved, to, from), d.attach(replaced, to))
	})
	return nil
}

// exchange swaps the names of two inodes.
func (d *Disk) exchange(a, b *inode, ofA, ofB entry) error {
	err := unix.Renameat2(unix.AT_FDCWD, d.entryPath(ofA), unix.AT_FDCWD, d.entryPath(ofB), unix.RENAME_EXCHANGE)
	if err == nil {
		a.removeLink(ofA)
		b.removeLink(ofB)
		a.links, b.links = append(a.links, ofB), append(b.links, ofA)
	}
	return err
}

// A listing is an open directory. It hides the Fsyncdir method of go-fuse's stream, so that syncs reach node.Fsync.
type listing struct {
	directoryReader
	stream fs.DirStream
	disk   *Disk
}

type directoryReader interface {
	fs.FileReaddirenter
	fs.FileSeekdirer
}

func (n *node) OpendirHandle(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	stream, errno := fs.NewLoopbackDirStream(n.disk.path(n.inode))
	if errno != 0 {
		return nil, 0, errno
	}
	l := &listing{stream.(directoryReader), stream, n.disk}
	n.disk.listings[l] = true
	return l, 0, 0
}

// Releasedir implements fs.FileReleasedirer.
func (l *listing) Releasedir(context.Context, uint32) {
	l.disk.mu.Lock()
	defer l.disk.mu.Unlock()
	delete(l.disk.listings, l)
	l.stream.Close()
}
