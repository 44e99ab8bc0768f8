//go:build linux

// Package powerfs is a FUSE file system for a node's data directory. When the node loses power, it loses what a real
// disk may lose. The program needs no changes.
//
// Every call takes effect at once in a backing directory, and the Disk keeps an undo log of the changes that are not
// durable yet. The log has two layers, as the kernel does: the old content of dirty pages (content.go), and the
// uncommitted records of the metadata journal (journal.go). Making something durable only discards undo information, so
// it cannot overwrite newer data. A power loss applies the undo log (loss.go).
//
// A Disk can record its changes (trace.go). A Replay performs them again on a second Disk, and applies a power loss to
// a copy of that (image.go).
//
// The rules are those of package durability, against which this package is tested.
package powerfs

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"coup/cluster"
	"coup/cluster/disk"
	"coup/cluster/disktrace"
)

// Rules specify which changes become durable without being synced themselves.
type Rules struct {
	// POSIX selects the strict rules in place of ext4's: a name is durable only after an fsync of its directory.
	POSIX bool
	// XFS selects the rules of XFS in place of ext4's. POSIX must then be false.
	XFS bool
	// Names and Data are the ages at which the kernel commits metadata and writes back data by itself; 0 means never.
	Names, Data time.Duration
	// Flush is how long the writeback takes that the kernel starts when a file is replaced; 0 means that it never ends.
	Flush time.Duration
	// Through passes each sync on to the backing file system, for a machine that may itself lose power.
	Through bool
	// CutAppends keeps an unsynced append from surviving whole, until a power loss has discarded appended data. A run may
	// have time for only one kill, and a store that never syncs its log must not pass it by luck.
	CutAppends bool
}

// Ext4 has Linux's default intervals.
var Ext4 = Rules{Names: 5 * time.Second, Data: 30 * time.Second, Flush: disk.FlushTime, CutAppends: true}

// RulesOf returns the rules of a file system that cluster.Options names, or the POSIX rules if posix is set.
func RulesOf(fileSystem string, posix bool) Rules {
	rules := Ext4
	if rules.POSIX = posix; fileSystem == cluster.XFS && !posix {
		rules.XFS, rules.Names = true, 30*time.Second
	}
	return rules
}

func (r Rules) isExt4() bool { return !r.POSIX && !r.XFS }

// A Disk is a node's disk across all restarts of the node. It is safe for concurrent use.
type Disk struct {
	*disk.Faults
	backing string // holds the data
	trash   string // a directory in the same file system, for deleted files that are open or may come back
	rules   Rules
	tear    func(seed uint64)
	hook    atomic.Pointer[Hook]
	// Unless they are nil, opened is called when a file is opened for reading, and missed when one is not found.
	opened, missed func(path string)
	reads          *reads // nil unless they are tracked
	// unmounted is closed when the latest mount is gone; nil before the first.
	unmounted      chan struct{}
	directRequests sync.Map // the write requests in progress that have O_DIRECT, by their Done channel
	// calledSyncfs and blockedWrite record that the program has met a limit of this file system.
	calledSyncfs, blockedWrite atomic.Bool

	// mu guards the following fields, all inodes, and the names in the backing directory. The unexported methods of
	// Disk expect it to be held unless they say otherwise.
	mu     sync.Mutex
	clock  uint64 // orders changes
	inodes map[uint64]*inode
	dirty  map[*inode]bool // files with unsynced content
	// flushing has the dirty files whose writeback is in flight, with the time at which it began.
	flushing map[*inode]time.Time
	journal  []*record // uncommitted, oldest first
	pages    pageStore
	listings map[*listing]bool // open directories
	torn     uint64            // number of the inode during whose fsync the power fails; 0 for none
	cutOnce  bool              // a power loss has discarded appended data
	// reserved has the pages that fallocate had reserved before the last power loss, by inode number.
	reserved map[uint64]pageSet
	// lastChange is no earlier than the Disk's last change of the backing directory. changing means that unlock must
	// update it.
	lastChange time.Time
	changing   bool
	recorder
}

// New returns a disk that keeps its data in the directory backing, which nothing else may change while it is mounted.
// trash is a scratch directory in the same file system. tear must start a power loss with the given seed and return at
// once; it is called in the middle of an fsync that the disk's faults select.
func New(backing, trash string, rules Rules, tear func(seed uint64)) (*Disk, error) {
	d := &Disk{
		Faults: disk.NewFaults(), backing: backing, trash: trash, rules: rules, tear: tear,
		inodes: map[uint64]*inode{}, dirty: map[*inode]bool{}, listings: map[*listing]bool{},
		pages: pageStore{dir: trash}, reserved: map[uint64]pageSet{}, flushing: map[*inode]time.Time{},
	}
	return d, errors.Join(os.RemoveAll(trash), os.MkdirAll(trash, 0o700)) // an earlier run may have left one
}

func (d *Disk) tick() uint64 {
	d.clock++
	d.changing = true
	return d.clock
}

// unlock releases d.mu.
func (d *Disk) unlock() {
	if d.changing {
		d.lastChange, d.changing = time.Now(), false
	}
	d.mu.Unlock()
}

// Limits returns the limits of this file system that the program has met, as cluster.DiskLimiter does.
func (d *Disk) Limits() (limits []string) {
	if d.calledSyncfs.Load() {
		limits = append(limits, cluster.InterruptedSyncLimit)
	}
	if d.blockedWrite.Load() {
		limits = append(limits, cluster.BlockedWriteLimit)
	}
	return limits
}

// sync runs a sync call through the hook and the disk's faults, and then makes it take effect. n is nil for syncfs,
// and h is nil except for a regular file. d.mu must not be held.
func (d *Disk) sync(request context.Context, call Call, n *inode, h *handle) syscall.Errno {
	d.mu.Lock()
	call.Dirty = d.dirty[n]
	call.Commits = call.Dirty && !d.rules.POSIX && n.content.allocates()
	d.mu.Unlock()
	errno := d.before(request, func() Call { return call })
	begun := time.Now()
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
	defer d.unlock()
	forced := h != nil && h.forcedBy != 0 && h.forcedBy == callingThread(request)
	if forced {
		h.forcedBy = 0
	}
	switch {
	case errno == 0 && forced && call.Op == OpFdatasync && d.needsNoCommit(n):
		d.finishForcedWrite(n)
	case errno == 0:
		d.finishSync(n, call.Op == OpFdatasync)
	case d.dirty[n]:
		n.content.fail()
		n.failedSyncs++
		d.trace(disktrace.Entry{Kind: disktrace.FailedSync}, n)
	}
	if h == nil {
		return errno
	}
	n.noteSync(request, begun)
	// Linux reports a failed writeback once to each descriptor that was open, because all of them have lost writes.
	if errno == 0 && h.failedSyncs != n.failedSyncs {
		errno = syscall.EIO
	}
	h.failedSyncs = n.failedSyncs
	return errno
}

// SyncAll makes everything durable, for a syncfs that has already returned. No fault or crash point applies to it.
func (d *Disk) SyncAll() {
	d.mu.Lock()
	defer d.unlock()
	d.finishSync(nil, false)
}

// finishSync makes a sync take effect. n is nil for syncfs.
func (d *Disk) finishSync(n *inode, dataOnly bool) {
	d.traceSync(n, bit(dataOnly))
	if d.rules.XFS && n != nil && n.isDir() {
		d.syncXFSDirectory(n)
		return
	}
	d.flushDevice()
	switch {
	case n == nil:
		for file := range d.dirty {
			d.syncFile(file, false)
		}
		d.commitPrefix(len(d.journal))
	case n.isDir():
		d.commit(n, d.clock)
	default:
		d.syncFile(n, dataOnly)
	}
}

// syncXFSDirectory commits the journal up to the last change of a directory. If that is durable already, it does not
// even flush the device.
func (d *Disk) syncXFSDirectory(dir *inode) {
	if slices.ContainsFunc(d.journal, func(r *record) bool { return !r.inDevice && r.time <= dir.changed }) {
		d.flushDevice()
		d.commit(dir, dir.changed)
	}
}

// age calls writeBackOld. d.mu must not be held.
func (d *Disk) age(now time.Time) {
	d.mu.Lock()
	defer d.unlock()
	d.writeBackOld(now)
}

// writeBackOld performs the background writeback that the kernel would have done by now.
func (d *Disk) writeBackOld(now time.Time) {
	// A process that is being killed may close a file before Release is called. No other call follows that close.
	d.finishFlushes(now.Add(-killGrace))
	for n := range d.dirty {
		if d.rules.Data > 0 && now.Sub(n.content.dirtySince) > d.rules.Data {
			d.writeBack(n)
			d.trace(disktrace.Entry{Kind: disktrace.WriteBack}, n)
		}
	}
	old := 0
	for i, r := range d.journal {
		if d.rules.Names > 0 && now.Sub(r.created) > d.rules.Names {
			old = i + 1
		}
	}
	d.commitOldest(old)
}

// commitOldest is commitPrefix for a commit that no call has requested.
func (d *Disk) commitOldest(count int) {
	if count > 0 {
		d.trace(disktrace.Entry{Kind: disktrace.Commit, Length: int64(count)}, nil)
		d.commitPrefix(count)
	}
}

// closeAll releases the handles of the last mount. The kernel drops the requests that close files if the mount goes
// away first.
func (d *Disk) closeAll() {
	for _, n := range d.inodes {
		if n.handles > 0 {
			_ = syscall.Close(n.fd)
		}
		if n.handles = 0; n.content != nil {
			n.content.truncated = 0
		}
	}
	for l := range d.listings {
		l.stream.Close()
	}
	clear(d.listings)
}

// reset makes the backing directory durable as it is.
func (d *Disk) reset() error {
	d.closeAll()
	d.inodes, d.dirty = map[uint64]*inode{}, map[*inode]bool{}
	d.journal, d.torn = nil, 0
	clear(d.flushing)
	d.pages.close()
	defer d.traceReset()
	left, err := os.ReadDir(d.trash)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	for _, entry := range left {
		err = errors.Join(err, os.RemoveAll(filepath.Join(d.trash, entry.Name())))
	}
	return err
}

// toErrno returns the errno in err, or EIO if it has none.
func toErrno(err error) syscall.Errno {
	var errno syscall.Errno
	if err == nil || errors.As(err, &errno) {
		return errno
	}
	return syscall.EIO
}

// writeAll is pwrite without short writes.
func writeAll(fd int, p []byte, offset int64) error {
	for len(p) > 0 {
		n, err := syscall.Pwrite(fd, p, offset)
		if err != nil {
			return err
		}
		if n == 0 {
			return io.ErrShortWrite
		}
		p, offset = p[n:], offset+int64(n)
	}
	return nil
}

// readPadded fills p from a file, with zeros beyond its end.
func readPadded(fd int, p []byte, offset int64) error {
	n, err := syscall.Pread(fd, p, offset) // short only at the end of a regular file
	if err == nil {
		clear(p[n:])
	}
	return err
}
