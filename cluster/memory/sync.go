package memory

import (
	"maps"
	"slices"
)

// A pendingSync is an fsync that is waiting for the device. It covers only what was written before it began. In this
// file, all functions need the disk's mutex to be held.
type pendingSync struct {
	until int   // the disk's clock at the last change that it commits
	size  int64 // of the file when it began
	// before has an entry for each page that has been written since: its content until then if it was dirty, or nil.
	before map[int64]*page
	// resized means that the size has been journaled since. The fsync then covers everything, as a real one may.
	resized bool
	// overtaken means that newer content has been stored since.
	overtaken bool
}

// beginSync notes what an fsync that begins now must make durable.
func (d *Disk) beginSync(i *inode) *pendingSync {
	s := &pendingSync{until: d.syncUntil(i), size: i.cached.size, before: map[int64]*page{}}
	i.syncs = append(i.syncs, s)
	return s
}

// syncUntil returns the time up to which an fsync of i commits the journal.
func (d *Disk) syncUntil(i *inode) int {
	if d.rules == posix || i.isDir() && d.rules == ext4 || i.allocates() {
		return d.clock
	}
	return i.changed
}

// beforeWrite saves page n for the pending fsyncs.
func (i *inode) beforeWrite(n int64) {
	for _, s := range i.syncs {
		if _, saved := s.before[n]; !saved && i.dirty[n] {
			s.before[n] = new(*i.cached.page(n))
		} else if !saved {
			s.before[n] = nil
		}
	}
}

// hasBlock reports whether page n, which has just been written, has a block or gets one from a pending fsync.
func (i *inode) hasBlock(n int64) bool {
	return i.allocated[n] || slices.ContainsFunc(i.syncs, func(s *pendingSync) bool { return s.before[n] != nil })
}

// finishSync does the work of a successful fsync.
func (d *Disk) finishSync(i *inode, s *pendingSync) {
	for _, earlier := range i.syncs[:slices.Index(i.syncs, s)] {
		earlier.overtaken = true
	}
	i.dropSync(s)
	if s.resized {
		s.until = max(s.until, d.syncUntil(i))
	}
	d.commitFor(i, s.until)
	switch {
	case s.resized || len(s.before) == 0:
		i.writeBack()
		d.cancelFlush(i)
	case s.overtaken:
	default:
		for n := range i.dirty {
			if old, written := s.before[n]; !written {
				*i.stored.page(n), i.allocated[n] = *i.cached.page(n), true
				delete(i.dirty, n)
			} else if old != nil {
				*i.stored.page(n), i.allocated[n] = *old, true
			}
		}
		i.stored.size, i.journaledSize = max(i.stored.size, s.size), max(i.journaledSize, s.size)
		if i.appendedFrom = s.size; i.cached.size == s.size {
			i.appendedFrom = noAppend
		}
		i.appends = slices.DeleteFunc(i.appends, func(a appended) bool { return a.size <= s.size })
	}
}

// failSync marks the pages of a failed fsync clean, as Linux does, so that no later fsync writes them.
func (i *inode) failSync(s *pendingSync) {
	i.dropSync(s)
	dirty := len(i.dirty)
	maps.DeleteFunc(i.dirty, func(n int64, _ bool) bool {
		_, written := s.before[n]
		if !written {
			i.failed[n] = true
		}
		return !written
	})
	if len(i.dirty) < dirty {
		i.failedSyncs++
	}
}

func (i *inode) dropSync(s *pendingSync) {
	i.syncs = slices.DeleteFunc(i.syncs, func(other *pendingSync) bool { return other == s })
}
