//go:build linux

package powerfs

import (
	"errors"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"coup/cluster/disktrace"
)

// An inode is a file or directory that the kernel has looked up since the disk was mounted.
type inode struct {
	number     uint64 // in the backing file system
	generation uint64 // unique within the Disk, unlike number, which is reused
	kind       uint32 // the S_IFMT bits
	root       bool
	links      []entry // the names that are known; a file may have more
	origin     string  // its path before the first mount, while reads are tracked; empty if it is newer

	// pinned means that the inode is in the trash because it lost a name: a file by an extra hard link, a directory by
	// having been moved there.
	pinned    bool
	forgotten bool // the kernel has dropped the inode since it last lost a name
	records   int  // journal records that refer to it
	handles   int
	fd        int // shared by all handles; valid while there are any

	changed uint64   // time of the last change, up to which an fsync commits the journal
	content *content // nil until a regular file is created or changed

	failedSyncs int // fsyncs that have dropped dirty pages
	// slowSyncer is the thread of the last fsync if that was slow, and slowSyncEnd the time at which it returned.
	slowSyncer  uint32
	slowSyncEnd time.Time
}

// An entry is a name in a directory.
type entry struct {
	dir  *inode
	name string
}

func (n *inode) isDir() bool { return n.kind == syscall.S_IFDIR }

// linkCount converts the backing inode's link count to the one that programs see.
func (n *inode) linkCount(backing uint32) uint32 {
	switch {
	case !n.pinned:
		return backing
	case n.isDir():
		return 0
	}
	return backing - 1
}

func (n *inode) removeLink(e entry) {
	n.links = slices.DeleteFunc(n.links, func(link entry) bool { return link == e })
}

// path returns a backing path of an inode, even of a deleted one.
func (d *Disk) path(n *inode) string {
	switch {
	case n.root:
		return d.backing
	case len(n.links) > 0:
		return d.entryPath(n.links[0])
	}
	return d.pinPath(n)
}

// names returns the known paths of an inode, relative to the data directory.
func (n *inode) names() (names []string) {
	if n.root {
		return []string{"."}
	}
	for _, link := range n.links {
		for _, dir := range link.dir.names() {
			names = append(names, filepath.Join(dir, link.name))
		}
	}
	return names
}

func (d *Disk) entryPath(e entry) string { return d.path(e.dir) + "/" + e.name }

func (d *Disk) pinPath(n *inode) string {
	return filepath.Join(d.trash, strconv.FormatUint(n.generation, 10))
}

// lookup returns the inode that an entry names, and fills in stat.
func (d *Disk) lookup(e entry, stat *syscall.Stat_t) (*inode, error) {
	origin := d.noteLookup(e)
	if err := syscall.Lstat(d.entryPath(e), stat); err != nil {
		return nil, err
	}
	n := d.inodes[stat.Ino]
	if n == nil {
		n = &inode{number: stat.Ino, generation: d.tick(), kind: stat.Mode & syscall.S_IFMT, origin: origin}
		d.inodes[n.number] = n
	}
	if !slices.Contains(n.links, e) {
		n.links = append(n.links, e)
		d.trace(disktrace.Entry{Kind: disktrace.Lookup, Dir: e.dir.generation, Name: e.name}, n)
	}
	return n, nil
}

func (d *Disk) stat(n *inode, stat *syscall.Stat_t) error {
	switch {
	case n.handles > 0:
		return syscall.Fstat(n.fd, stat)
	case n.root: // the backing directory may be a symbolic link
		return syscall.Stat(d.backing, stat)
	}
	return syscall.Lstat(d.path(n), stat)
}

// attach gives an inode another name, or takes a directory out of the trash.
func (d *Disk) attach(n *inode, e entry) error {
	link := syscall.Link
	if n.isDir() {
		link = syscall.Rename
	}
	if err := link(d.path(n), d.entryPath(e)); err != nil {
		return err
	}
	n.links, n.pinned = append(n.links, e), n.pinned && !n.isDir()
	return nil
}

// detach removes a name, and keeps the inode in the trash.
func (d *Disk) detach(n *inode, e entry) (err error) {
	if n.pinned {
		err = syscall.Unlink(d.entryPath(e))
	} else {
		err = syscall.Rename(d.entryPath(e), d.pinPath(n))
	}
	if err == nil {
		n.removeLink(e)
		n.pinned, n.forgotten = true, false
	}
	return err
}

// move renames an inode to a name that is free.
func (d *Disk) move(n *inode, from, to entry) error {
	if err := syscall.Rename(d.entryPath(from), d.entryPath(to)); err != nil {
		return err
	}
	n.removeLink(from)
	n.links = append(n.links, to)
	return nil
}

// unpin removes an inode from the trash once neither a program nor a power loss can need it there.
func (d *Disk) unpin(n *inode) {
	if !n.pinned || n.records > 0 {
		return
	}
	if len(n.links) == 0 {
		var stat syscall.Stat_t
		if n.handles > 0 || !n.forgotten || d.stat(n, &stat) != nil || n.linkCount(uint32(stat.Nlink)) > 0 {
			return
		}
		if n.content != nil {
			d.pages.free(n.content.dirty)
		}
		delete(d.dirty, n)
		delete(d.flushing, n)
		delete(d.inodes, n.number)
		d.trace(disktrace.Entry{Kind: disktrace.Drop}, n)
	}
	remove := syscall.Unlink
	if n.isDir() {
		remove = syscall.Rmdir
	}
	_ = remove(d.pinPath(n)) // reset removes what is left
	n.pinned, d.changing = false, true
}

// open adds a handle to a regular file.
func (d *Disk) open(n *inode) (err error) {
	if n.handles == 0 {
		const flags = syscall.O_CLOEXEC | syscall.O_NOFOLLOW
		n.fd, err = syscall.Open(d.path(n), flags|syscall.O_RDWR, 0)
		if errors.Is(err, syscall.EACCES) || errors.Is(err, syscall.EPERM) || errors.Is(err, syscall.ETXTBSY) {
			n.fd, err = syscall.Open(d.path(n), flags|syscall.O_RDONLY, 0)
		}
	}
	if err == nil {
		n.handles++
	}
	return err
}

// close removes a handle.
func (d *Disk) close(n *inode) {
	if n.handles--; n.handles == 0 {
		_ = syscall.Close(n.fd) // nothing is buffered
	}
}

// whileOpen runs a function that needs n.fd.
func (d *Disk) whileOpen(n *inode, do func() error) error {
	if err := d.open(n); err != nil {
		return err
	}
	defer d.close(n)
	return do()
}
