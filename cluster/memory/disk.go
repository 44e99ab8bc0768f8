package memory

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	disks "coup/cluster/disk"
	"coup/host"
)

const (
	maxNameLength = 255
	// supportedFlags are the flags of OpenFile that the disk implements. On Linux, O_SYNC includes O_DSYNC.
	supportedFlags = os.O_RDONLY | os.O_WRONLY | os.O_RDWR | os.O_APPEND | os.O_CREATE | os.O_EXCL | os.O_SYNC |
		os.O_TRUNC | syscall.O_CLOEXEC
)

// rules are those of package durability.
type rules int

const (
	ext4  rules = iota // an fsync commits all earlier changes of metadata
	xfs                // like ext4, but a directory commits less, and a file's size follows its data
	posix              // only an fsync of a directory makes its entries durable
)

// A Disk is a [host.Disk] in memory that knows which of its data is durable. Its calls return the same results and
// errors as package os does on Linux, except that permissions are ignored.
type Disk struct {
	rules rules

	mu      sync.Mutex
	root    *inode
	journal []change // oldest first
	flushes []flush  // oldest first
	clock   int      // the number of changes so far
	faults  *disks.Faults
	hook    func(DiskCall) error

	maxSyncTime time.Duration     // 0: an fsync takes no time
	flushTime   time.Duration     // how long a flush takes; 0: it never ends
	random      *rand.Rand        // chooses the time of each fsync
	tear        func(seed uint64) // cuts the power in the middle of an fsync
	beforeSync  func()            // see atNextSync
	outage      outage            // how the power failed
}

// An outage is the moment at which a disk loses power. It determines how unsynced writes can be torn.
type outage int

const (
	duringSync outage = iota // in the middle of an fsync: every outcome that the durability model allows
	atAnyTime                // an ordinary kill: no partly overwritten page, and zeros only up to a committed size
	beforeSync               // a kill that waited for an fsync: like atAnyTime, and short appends seldom tear
)

// An inode is a file or a directory. Each has a cached state, which programs see, and a stored state, which is durable.
type inode struct {
	entry   entry // where it is, or was before it was removed; zero for the root
	changed int   // the disk's clock at its last change

	entries, storedEntries map[string]*inode // nil for a file

	cached, stored content
	dirty          map[int64]bool // pages that the next fsync writes
	allocated      map[int64]bool // pages that have a block once the journal is committed
	journaledSize  int64          // the stored size once the journal is committed
	appends        []appended     // since the size was last stored or journaled
	appendedFrom   int64          // the offset of the first appended byte that has not been written, or noAppend
	truncated      bool           // in a way that makes the next close start the writeback

	syncs       []*pendingSync // oldest first
	failed      map[int64]bool // pages that a failed fsync has marked clean, and that have not been written since
	failedSyncs int            // fsyncs that have done that
}

const noAppend = math.MaxInt64

func newFile() *inode {
	return &inode{dirty: map[int64]bool{}, allocated: map[int64]bool{}, failed: map[int64]bool{}, appendedFrom: noAppend}
}

func newDirectory() *inode {
	return &inode{entries: map[string]*inode{}, storedEntries: map[string]*inode{}}
}

func (i *inode) isDir() bool { return i.entries != nil }

func (i *inode) path() string {
	if i.entry.dir == nil {
		return "."
	}
	return i.entry.path()
}

func (e entry) path() string {
	if e.dir.entry.dir == nil {
		return e.name
	}
	return e.dir.path() + "/" + e.name
}

// walk visits i and everything below it, each directory before its entries.
func (i *inode) walk(name string, visit func(name string, i *inode)) {
	visit(name, i)
	for _, child := range slices.Sorted(maps.Keys(i.entries)) {
		i.entries[child].walk(path.Join(name, child), visit)
	}
}

// NewDisk returns an empty disk that follows the durability rules of ext4.
func NewDisk() *Disk { return newDisk(ext4, disks.NewFaults()) }

func newDisk(rules rules, faults *disks.Faults) *Disk {
	return &Disk{rules: rules, faults: faults, root: newDirectory()}
}

// unsupported returns the error for something that a real host can do and a simulated one cannot.
func unsupported(format string, args ...any) error {
	return fmt.Errorf("a simulated host cannot %s: %w", fmt.Sprintf(format, args...), errors.ErrUnsupported)
}

func pathError(op, name string, err error) error {
	if err == nil {
		return nil
	}
	return &fs.PathError{Op: op, Path: name, Err: err}
}

// split returns the elements of a path, and none for the root.
func split(name string) ([]string, error) {
	clean := path.Clean("./" + name)
	if clean == "." {
		return nil, nil
	}
	elements := strings.Split(clean, "/")
	if elements[0] == ".." {
		return nil, unsupported("reach files outside its disk")
	}
	if strings.ContainsRune(clean, 0) {
		return nil, syscall.EINVAL
	}
	return elements, nil
}

// lookup resolves a path. The inode is nil if only the last element is missing. d.mu must be held.
func (d *Disk) lookup(name string) (at entry, i *inode, err error) {
	elements, err := split(name)
	if err != nil {
		return at, nil, err
	}
	i = d.root
	for _, element := range elements {
		switch {
		case i == nil:
			return at, nil, syscall.ENOENT
		case !i.isDir():
			return at, nil, syscall.ENOTDIR
		case len(element) > maxNameLength:
			return at, nil, syscall.ENAMETOOLONG
		}
		at, i = entry{i, element}, i.entries[element]
	}
	return at, i, nil
}

// OpenFile implements [host.Disk].
func (d *Disk) OpenFile(name string, flag int, _ fs.FileMode) (host.File, error) {
	if other := flag &^ supportedFlags; other != 0 {
		return nil, pathError("open", name, unsupported("open a file with flag %#x", other))
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	f := &file{disk: d, name: name, flag: flag}
	var at entry
	err := d.prepare(func() (call DiskCall, err error) {
		switch at, f.inode, err = d.lookup(name); {
		case err != nil:
		case f.inode == nil && flag&os.O_CREATE == 0:
			err = syscall.ENOENT
		case f.inode == nil:
			call = DiskCall{Op: OpCreate, Path: at.path()}
		case flag&(os.O_CREATE|os.O_EXCL) == os.O_CREATE|os.O_EXCL:
			err = syscall.EEXIST
		case f.inode.isDir() && (f.writable() || flag&(os.O_CREATE|os.O_TRUNC) != 0):
			err = syscall.EISDIR
		case flag&os.O_TRUNC != 0:
			call = DiskCall{Op: OpTruncate, Path: at.path()}
		}
		return call, err
	})
	switch {
	case err != nil:
		return nil, pathError("open", name, err)
	case f.inode == nil:
		if _, errno := d.faults.Write(0, 1); errno != 0 {
			return nil, pathError("open", name, errno)
		}
		f.inode = newFile()
		d.record(change{inode: f.inode, to: at})
	case flag&os.O_TRUNC != 0:
		d.truncate(f.inode, 0)
	}
	f.failedSyncs = f.inode.failedSyncs
	return f, nil
}

// Rename implements [host.Disk].
func (d *Disk) Rename(from, to string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	var c change
	var replaces bool
	err := d.prepare(func() (call DiskCall, err error) {
		source, i, sourceErr := d.lookup(from)
		target, replaced, targetErr := d.lookup(to)
		switch err = cmp.Or(sourceErr, targetErr); {
		case err != nil:
			return call, err
		case i == nil:
			return call, syscall.ENOENT
		case replaced != nil && replaced.isDir(): // os.Rename replaces no directory, not even an empty one
			return call, syscall.EEXIST
		}
		for above := target.dir; above != nil; above = above.entry.dir {
			if above == i {
				return call, syscall.EINVAL
			}
		}
		if replaced != nil && i.isDir() {
			return call, syscall.ENOTDIR
		}
		c, replaces = change{inode: i, from: source, to: target}, replaced != nil
		return DiskCall{Op: OpRename, Path: source.path(), To: target.path(), Dir: i.isDir()}, nil
	})
	if err != nil {
		return &os.LinkError{Op: "rename", Old: from, New: to, Err: err}
	}
	if c.from == c.to {
		return nil
	}
	if replaces {
		d.flushOnReplace(c.inode)
	}
	d.record(c)
	return nil
}

// Remove implements [host.Disk].
func (d *Disk) Remove(name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	var c change
	err := d.prepare(func() (call DiskCall, err error) {
		switch c.from, c.inode, err = d.lookup(name); {
		case err != nil:
		case c.inode == nil:
			err = syscall.ENOENT
		case len(c.inode.entries) > 0:
			err = syscall.ENOTEMPTY
		case c.inode == d.root:
			err = unsupported("remove the root of its disk")
		default:
			call = DiskCall{Op: OpRemove, Path: c.from.path(), Dir: c.inode.isDir()}
		}
		return call, err
	})
	if err == nil {
		d.record(c)
	}
	return pathError("remove", name, err)
}

// MkdirAll implements [host.Disk].
func (d *Disk) MkdirAll(name string, _ fs.FileMode) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	elements, err := split(name)
	for n := 1; err == nil && n <= len(elements); n++ {
		var at entry
		var i *inode
		err = d.prepare(func() (call DiskCall, err error) {
			switch at, i, err = d.lookup(path.Join(elements[:n]...)); {
			case err != nil:
			case i == nil:
				call = DiskCall{Op: OpMkdir, Path: at.path(), Dir: true}
			case !i.isDir():
				err = syscall.ENOTDIR
			}
			return call, err
		})
		if err == nil && i == nil {
			d.record(change{inode: newDirectory(), to: at})
		}
	}
	return pathError("mkdir", name, err)
}

// ReadDir implements [host.Disk].
func (d *Disk) ReadDir(name string) ([]string, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, i, err := d.lookup(name)
	switch {
	case err != nil:
	case i == nil:
		err = syscall.ENOENT
	case !i.isDir():
		err = syscall.ENOTDIR
	default:
		return slices.Sorted(maps.Keys(i.entries)), nil
	}
	return nil, pathError("open", name, err)
}

// atNextSync registers a function to call once, just before the next fsync that has something to write. nil
// cancels it.
func (d *Disk) atNextSync(do func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.beforeSync = do
}

// detach disconnects the disk of a dead node from its machine. The node's goroutines may use it until they exit, but
// they trigger no hook and no fault.
func (d *Disk) detach() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.faults, d.hook, d.beforeSync, d.maxSyncTime = disks.NewFaults(), nil, nil, 0
}

// copyTo writes all files into a real directory.
func (d *Disk) copyTo(dir string) (err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.root.walk(".", func(name string, i *inode) {
		if to := filepath.Join(dir, filepath.FromSlash(name)); i.isDir() {
			err = errors.Join(err, os.MkdirAll(to, 0o755))
		} else {
			err = errors.Join(err, os.WriteFile(to, i.cached.bytes(), 0o644))
		}
	})
	return err
}

// files returns the content of all files by path.
func (d *Disk) files() map[string][]byte {
	d.mu.Lock()
	defer d.mu.Unlock()
	all := map[string][]byte{}
	d.root.walk(".", func(name string, i *inode) {
		if !i.isDir() {
			all[name] = i.cached.bytes()
		}
	})
	return all
}

// put durably replaces the content of files, and creates those that are missing.
func (d *Disk) put(files map[string][]byte) error {
	defer d.syncAll()
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if err := d.MkdirAll(path.Dir(name), 0o755); err != nil {
			return err
		}
		f, err := d.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o644)
		if err != nil {
			return err
		}
		if _, err := f.Write(files[name]); err != nil {
			return err
		}
	}
	return nil
}
