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

	"coup/cluster/crashpoint"
	"coup/cluster/disktrace"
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
	var missing string
	errno = n.locked(func(d *Disk) error {
		var stat syscall.Stat_t
		e := entry{n.inode, name}
		child, err := d.lookup(e, &stat)
		if err == nil {
			found = n.reply(ctx, child, &stat, out)
		} else if errors.Is(err, syscall.ENOENT) {
			d.noteMissing(e)
			missing = e.path()
		}
		return err
	})
	if missing != "" && n.disk.missed != nil {
		n.disk.missed(missing)
	}
	return found, errno
}

// A newInode describes a file, directory or other inode that is to be created.
type newInode struct {
	mode, device uint32
	target       string // of a symbolic link
	owner        fuse.Owner
}

// create makes an inode in the directory n. An empty name creates it in the trash. opened, unless nil, receives a
// handle for it.
func (n *node) create(
	ctx context.Context, name string, what newInode, out *fuse.EntryOut, opened func(*inode),
) (created *fs.Inode, errno syscall.Errno) {
	if caller, ok := fuse.FromContext(ctx); ok {
		what.owner = caller.Owner
	}
	call := Call{Op: OpCreate}
	switch what.mode & syscall.S_IFMT {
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
		var stat syscall.Stat_t
		child, err := d.create(entry{n.inode, name}, what, &stat)
		if err != nil {
			return err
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

// create makes an inode, and fills in stat.
func (d *Disk) create(at entry, what newInode, stat *syscall.Stat_t) (child *inode, err error) {
	child = &inode{generation: d.tick(), kind: what.mode & syscall.S_IFMT, pinned: at.name == ""}
	if at.name != "" {
		child.links = []entry{at}
	}
	op, path := crashpoint.Create, d.path(child)
	switch child.kind {
	case syscall.S_IFDIR:
		op, err = crashpoint.Mkdir, syscall.Mkdir(path, what.mode&0o7777)
	case syscall.S_IFLNK:
		op, err = crashpoint.Link, syscall.Symlink(what.target, path)
	default:
		err = syscall.Mknod(path, what.mode, int(what.device))
	}
	if err == nil {
		err = d.adopt(what.owner, at.dir, path, what.mode, stat)
	}
	if err != nil {
		return nil, err
	}
	child.number, d.inodes[stat.Ino] = stat.Ino, child
	if at.name != "" {
		d.logNames([]*inode{at.dir}, []*inode{child}, entry{}, at, undoLink)
	}
	if child.kind == syscall.S_IFREG {
		delete(d.reserved, child.number)
		child.content = newContent(0)
		child.content.mapped = d.clock
	}
	d.traceChange(disktrace.Entry{Kind: disktrace.Create, Dir: at.dir.generation, Name: at.name, Mode: what.mode,
		Offset: int64(what.device), Length: int64(what.owner.Uid)<<32 | int64(what.owner.Gid), ToName: what.target},
		op, child, nil)
	return child, nil
}

func undoLink(d *Disk, r *record) error { return d.detach(r.inodes[0], r.to) }

// adopt gives a new backing inode the owner and the mode that it would have if the caller had created it, and fills in
// stat. The kernel has applied the caller's umask to mode already, and coup's own must not count.
func (d *Disk) adopt(caller fuse.Owner, parent *inode, path string, mode uint32, stat *syscall.Stat_t) error {
	if err := syscall.Lstat(path, stat); err != nil {
		return err
	}
	if mode&syscall.S_IFMT == syscall.S_IFDIR {
		mode |= stat.Mode & syscall.S_ISGID // inherited
	}
	chown := caller.Uid != stat.Uid || caller.Gid != stat.Gid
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
	created, errno = n.create(ctx, name, newInode{mode: mode&0o7777 | syscall.S_IFREG}, out,
		func(file *inode) { h = newHandle(file) })
	return created, h, fuse.FOPEN_KEEP_CACHE, errno
}

func (n *node) Tmpfile(
	ctx context.Context, flags, mode uint32, out *fuse.EntryOut,
) (*fs.Inode, fs.FileHandle, uint32, syscall.Errno) {
	return n.Create(ctx, "", flags, mode, out)
}

func (n *node) Mkdir(ctx context.Context, name string, mode uint32, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return n.create(ctx, name, newInode{mode: mode&0o7777 | syscall.S_IFDIR}, out, nil)
}

func (n *node) Mknod(
	ctx context.Context, name string, mode, device uint32, out *fuse.EntryOut,
) (*fs.Inode, syscall.Errno) {
	return n.create(ctx, name, newInode{mode: mode, device: device}, out, nil)
}

func (n *node) Symlink(ctx context.Context, target, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return n.create(ctx, name, newInode{mode: 0o777 | syscall.S_IFLNK, target: target}, out, nil)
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
		child := target.(*node).inode
		if err := d.link(child, entry{n.inode, name}); err != nil {
			return err
		}
		var stat syscall.Stat_t
		err := d.stat(child, &stat)
		linked = n.reply(ctx, child, &stat, out)
		return err
	})
	return linked, errno
}

func (d *Disk) link(n *inode, at entry) error {
	call := crashpoint.Call{Op: crashpoint.Link, Path: n.name(), To: at.path()}
	if err := d.attach(n, at); err != nil {
		return err
	}
	d.logNames([]*inode{at.dir}, []*inode{n}, entry{}, at, undoLink)
	d.trace(disktrace.Entry{Kind: disktrace.Link, Dir: at.dir.generation, Name: at.name, Call: call}, n)
	return nil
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
	return n.locked(func(d *Disk) error { return d.remove(entry{n.inode, name}) })
}

func (d *Disk) remove(at entry) error {
	child, err := d.lookup(at, new(syscall.Stat_t))
	if err != nil {
		return err
	}
	keys, err := d.unlink(child, at)
	if err != nil {
		return err
	}
	d.logNames(keys, []*inode{child}, at, entry{}, func(d *Disk, r *record) error { return d.attach(r.inodes[0], r.from) })
	call := crashpoint.Call{Op: crashpoint.Unlink, Path: at.path()}
	if child.isDir() {
		call.Op = crashpoint.Rmdir
		d.noteRemoval(child)
	}
	d.trace(disktrace.Entry{Kind: disktrace.Remove, Dir: at.dir.generation, Name: at.name, Call: call}, child)
	return nil
}

// unlink detaches a file or an empty directory, and returns the keys for the record.
func (d *Disk) unlink(n *inode, at entry) ([]*inode, error) {
	if !n.isDir() {
		return []*inode{at.dir}, d.detach(n, at)
	}
	d.noteRead(n)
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
		return d.rename(entry{n.inode, name}, entry{parent.(*node).inode, newName}, flags)
	})
}

func (d *Disk) rename(from, to entry, flags uint32) error {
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
			d.logNames(keys, []*inode{moved}, from, to,
				func(d *Disk, r *record) error { return d.move(r.inodes[0], r.to, r.from) })
		}
	case flags&unix.RENAME_EXCHANGE != 0:
		if err = d.exchange(moved, other, from, to); err == nil {
			d.logNames(keys, []*inode{moved, other}, from, to,
				func(d *Disk, r *record) error { return d.exchange(r.inodes[0], r.inodes[1], r.to, r.from) })
		}
	default:
		err = d.replace(moved, other, from, to, keys)
	}
	if err == nil {
		d.trace(disktrace.Entry{Kind: disktrace.Rename, Dir: from.dir.generation, Name: from.name,
			ToDir: to.dir.generation, ToName: to.name, Mode: flags,
			Call: crashpoint.Call{Op: crashpoint.Rename, Path: from.path(), To: to.path()}}, moved)
	}
	return err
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
	d.logNames(keys, []*inode{moved, replaced}, from, to, func(d *Disk, r *record) error {
		return errors.Join(d.move(r.inodes[0], r.to, r.from), d.attach(r.inodes[1], r.to))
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
