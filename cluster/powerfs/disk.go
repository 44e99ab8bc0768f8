//go:build linux

// Package powerfs is a file system below a node's data that loses, when the node loses power, what a real disk would:
// all that no fsync covered. The program needs no change, and sees no difference.
//
// Each write goes to a folder at once. Beside that a Disk remembers how to take back what is not durable: the old
// content of pages, and changes of names. So there is no second copy of the data, and no cache to get wrong. An fsync
// ends here, unless Rules.Through asks for more: it need not reach the disk of a machine that keeps its power.
//
// What counts as durable follows ext4, as it is mounted by default. An fsync of any file makes all earlier changes of
// names and sizes durable, since they share a journal; a file that replaces another is written along with its name; and
// the kernel writes by itself what is old.
package powerfs

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"coup/cluster"
	"coup/cluster/disk"
)

// Rules say what becomes durable without an fsync of its own.
type Rules struct {
	// Folders: a name is durable only after an fsync of its folder, as POSIX promises no more. Otherwise any fsync does.
	Folders bool
	// How old names and data get until the kernel writes them by itself; 0: it never does.
	Names, Data time.Duration
	// Through: an fsync also reaches the disk of this machine, as it must where that can lose power, too.
	Through bool
}

// Ext4 is how Linux mounts it by default.
var Ext4 = Rules{Names: 5 * time.Second, Data: 30 * time.Second}

// Disk is a node's disk through all lives of the node. Safe for concurrent use.
type Disk struct {
	*disk.Faults
	folder  string // holds the data
	removed string // a folder in the same file system, for files that may get their names back
	rules   Rules
	tear    func(seed uint64)
	hook    atomic.Pointer[Hook]

	mu      sync.Mutex
	files   map[uint64]*content // by inode; those of which something is not durable, and what may be written again soon
	names   []change            // oldest first
	graves  int                 // files that were ever put into removed
	emptied map[uint64]bool     // files that were cut to nothing and not closed since
	torn    uint64              // the file in whose fsync the power goes; 0 for none
	serving *serving            // nil before the first life
}

// change is one of names, or of what the journal has beside them, that is not durable.
type change struct {
	inode   uint64 // of the file that it is about; 0 if that is gone
	folders []string
	at      time.Time
	undo    func() error // nil if there are no names to change back
	settled func()       // is called once it is durable; nil for nothing
}

// New returns the disk whose data is in a folder, which nobody else may change while a node runs. removed is a folder
// beside it. tear has the node lose power in the middle of an fsync, with what that seed lets survive. It must return
// at once.
func New(folder, removed string, rules Rules, tear func(seed uint64)) (*Disk, error) {
	d := &Disk{
		Faults: disk.NewFaults(), folder: folder, removed: removed, rules: rules, tear: tear,
		files: map[uint64]*content{}, emptied: map[uint64]bool{},
	}
	return d, errors.Join(os.RemoveAll(removed), os.MkdirAll(removed, 0o700)) // one may be left of an earlier run
}

// touch returns what is known of a file that is about to change. d.mu must be held.
func (d *Disk) touch(inode uint64, path string) (*content, error) {
	if c := d.files[inode]; c != nil {
		if c.durable() {
			c.since = time.Now()
		}
		return c, nil
	}
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	info, err := file.Stat()
	if err != nil {
		_ = file.Close()
		return nil, err
	}
	c := &content{file: file, size: info.Size(), saved: map[int64]saved{}, since: time.Now()}
	d.files[inode] = c
	return c, nil
}

// settle makes the data of a file durable, and reports whether its size was not, or where its blocks are. d.mu must be
// held.
func (d *Disk) settle(inode uint64) (resized bool) {
	c := d.written(inode)
	if c == nil {
		return false
	}
	size := c.size
	if c.settle() != nil {
		d.close(inode)
	}
	resized = c.size != size || c.placed
	c.placed = false
	return resized
}

// written returns a file of which something is not durable; nil if all is. d.mu must be held.
func (d *Disk) written(inode uint64) *content {
	if c := d.files[inode]; c != nil && !c.durable() {
		return c
	}
	return nil
}

// close forgets a file. d.mu must be held.
func (d *Disk) close(inode uint64) {
	if c := d.files[inode]; c != nil {
		delete(d.files, inode)
		_ = c.file.Close()
	}
}

// let closes a file that is durable, since nobody writes to it soon. d.mu must be held.
func (d *Disk) let(inode uint64) {
	if d.written(inode) == nil {
		d.close(inode)
	}
}

// note adds a change of names. d.mu must be held.
func (d *Disk) note(inode uint64, undo func() error, settled func(), paths ...string) {
	c := change{inode: inode, at: time.Now(), undo: undo, settled: settled}
	for _, p := range paths {
		c.folders = append(c.folders, filepath.Dir(p))
	}
	d.names = append(d.names, c)
}

// commit makes all changes durable up to the last that is wanted, for a journal is written in order. d.mu must be held.
func (d *Disk) commit(wanted func(change) bool) {
	n := len(d.names)
	for n > 0 && !wanted(d.names[n-1]) {
		n--
	}
	d.commitFirst(n)
}

func (d *Disk) commitFirst(n int) {
	done := d.names[:n]
	d.names = slices.Clone(d.names[n:])
	for _, c := range done {
		if c.settled != nil {
			c.settled()
		}
	}
}

func everything(change) bool { return true }

// sync makes a file durable, or the names in a folder. The journal is written only if it has something of that file or
// folder, and for fdatasync, which wants onlyData, only if the size has changed. d.mu must be held.
func (d *Disk) sync(inode uint64, folder string, onlyData bool) {
	written := d.written(inode) != nil
	resized := d.settle(inode)
	inFolder := func(c change) bool { return slices.Contains(c.folders, folder) }
	switch {
	case d.rules.Folders:
		d.commit(inFolder)
	case resized, !onlyData && (written || slices.ContainsFunc(d.names, func(c change) bool {
		return c.inode == inode || inFolder(c)
	})):
		d.commit(everything)
	}
}

// replaces notes that a file's new content takes the place of another's, because it was cut to nothing or renamed. ext4
// writes it before the change of names, though nobody asked for it. d.mu must be held.
func (d *Disk) replaces(inode uint64) {
	if !d.rules.Folders {
		d.note(inode, nil, func() { d.settle(inode); d.let(inode) })
	}
}

// grave is a place for a file that loses its name. d.mu must be held.
func (d *Disk) grave() string {
	d.graves++
	return filepath.Join(d.removed, fmt.Sprint(d.graves))
}

// age makes durable what the kernel would have written by now.
func (d *Disk) age(now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for inode, c := range d.files {
		if d.rules.Data > 0 && now.Sub(c.since) > d.rules.Data {
			d.settle(inode)
			d.let(inode)
		}
	}
	d.commit(func(c change) bool { return d.rules.Names > 0 && now.Sub(c.at) > d.rules.Names })
}

// cut takes the power away. With chance some of what was not durable survives: any page that was overwritten, a part
// of what was appended, and all names; by Rules.Folders only the older ones. Without it nothing does. In the middle of
// an fsync the journal may have the new size before the pages arrive: those that do not are zeros. No process may have
// a file open.
func (d *Disk) cut(chance *rand.Rand) (all cluster.LostData, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	survives, appended := func(int64) bool { return false }, func(int64) int64 { return 0 }
	sized := uint64(0) // the file whose new size is durable
	if chance != nil {
		switch {
		case d.rules.Folders:
			d.commitFirst(chance.IntN(len(d.names) + 1))
		case chance.IntN(2) == 0: // a journal writes all since the last time, or nothing
			d.commit(everything)
			sized = d.torn
		}
		survives = func(int64) bool { return chance.IntN(2) == 0 }
		appended = func(grown int64) int64 { return chance.Int64N(grown+1) &^ 511 }
	}
	for _, inode := range slices.Sorted(maps.Keys(d.files)) {
		c := d.files[inode]
		if size, err := c.length(); err == nil && inode == sized && size > c.size {
			c.resize(size)
		}
		l, err := c.restore(survives, appended)
		if err != nil {
			return all, fmt.Errorf("take back what was written to %s: %w", c.file.Name(), err)
		}
		all.Add(l)
	}
	for _, c := range slices.Backward(d.names) {
		if c.undo == nil {
			continue
		}
		if err := c.undo(); err != nil {
			return all, fmt.Errorf("take back a change of names: %w", err)
		}
		all.Names++
	}
	d.names = nil
	d.keep()
	return all, nil
}

// keep makes all durable. d.mu must be held.
func (d *Disk) keep() {
	d.commit(everything)
	for inode := range d.files {
		d.close(inode)
	}
	clear(d.emptied)
	d.torn = 0
}

// fsync is sync as a program asks for it.
func (d *Disk) fsync(request context.Context, call Call, folder string) syscall.Errno {
	d.mu.Lock()
	call.Dirty = d.written(call.Inode) != nil
	d.mu.Unlock()
	errno := d.before(request, func() Call { return call })
	if errno == 0 {
		errno = d.Faults.Sync(call.Path, call.Dirty, func(seed uint64) {
			d.TearSync(call)
			d.tear(seed)
		})
	}
	if errno != 0 && d.Faults.Power().Err() != nil {
		awaitKill(request)
		return syscall.EIO
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if errno == 0 {
		d.sync(call.Inode, folder, call.Op == OpFdatasync)
	} else if c := d.written(call.Inode); c != nil {
		c.fail()
	}
	return errno
}
