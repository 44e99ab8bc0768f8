package memory

import (
	"slices"
	"time"
)

// ext4 and XFS start to write a file back when a program replaces its content without an fsync. No commit waits for
// those writes. In this file, all functions need the disk's mutex to be held.

// A flush is a writeback that is in flight.
type flush struct {
	inode *inode
	begun time.Time
}

// startWriteback gives the dirty pages their blocks, which read as zeros until the data is written.
func (i *inode) startWriteback() {
	for n := range i.dirty {
		i.allocated[n] = true
	}
}

// flushOnReplace imitates ext4's auto_da_alloc, for a file that replaces another file or its own old content. The
// journal gets the new size at once.
func (d *Disk) flushOnReplace(i *inode) {
	if d.rules == ext4 && i.allocates() {
		d.startFlush(i)
		d.record(change{inode: i, size: i.cached.size, sizeOnly: true})
	}
}

// flushOnClose starts the writeback if a file has been truncated since it was last closed.
func (d *Disk) flushOnClose(i *inode) {
	if !i.truncated {
		return
	}
	if i.truncated = false; d.rules == xfs {
		d.startFlush(i)
	}
	d.flushOnReplace(i)
}

func (d *Disk) startFlush(i *inode) {
	if i.startWriteback(); d.flushTime > 0 {
		d.cancelFlush(i)
		d.flushes = append(d.flushes, flush{i, time.Now()})
	}
}

func (d *Disk) cancelFlush(i *inode) {
	d.flushes = slices.DeleteFunc(d.flushes, func(f flush) bool { return f.inode == i })
}

// finishFlushes ends the writes that have been in flight for long enough. The next commit makes them durable.
func (d *Disk) finishFlushes() {
	for ; len(d.flushes) > 0 && time.Since(d.flushes[0].begun) >= d.flushTime; d.flushes = d.flushes[1:] {
		if i := d.flushes[0].inode; len(i.dirty) > 0 {
			d.record(change{inode: i, size: i.cached.size, pages: i.takeDirty(0)})
		}
	}
}

// takeDirty marks the pages from first on as written, and returns the content of those that were dirty.
func (i *inode) takeDirty(first int64) map[int64]*page {
	pages := map[int64]*page{}
	for n := range i.dirty {
		if n >= first {
			pages[n], i.allocated[n] = new(*i.cached.page(n)), true
			delete(i.dirty, n)
		}
	}
	i.appendedFrom = noAppend
	return pages
}
