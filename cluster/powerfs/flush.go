//go:build linux

package powerfs

import (
	"maps"
	"slices"
	"time"

	"coup/cluster/disktrace"
)

// ext4 and XFS start to write a file back when a program replaces its content without an fsync. No commit waits for
// those writes, and their blocks read as zeros until the journal has recorded that they have finished.

// startWriteback notes that the dirty pages have blocks, so that a later sync need not commit the whole journal.
func (c *content) startWriteback() {
	for page, saved := range c.dirty {
		if !saved.failed {
			saved.block = max(saved.block, inFlight)
			c.dirty[page] = saved
		}
	}
}

// mayWriteBack follows a call in which XFS writes some of a file's dirty pages.
func (d *Disk) mayWriteBack(n *inode) {
	if d.rules.XFS {
		n.content.startWriteback()
	}
}

// flushOnReplace is ext4's auto_da_alloc, for a file that replaces another or its own truncated content. It applies if
// the file has data without blocks. The journal gets the new size at once.
func (d *Disk) flushOnReplace(n *inode) {
	if d.rules.isExt4() && d.dirty[n] && n.content.leastBlock() == hole {
		d.startFlush(n)
		d.logSize(n, n.content.size)
	}
}

// flushOnClose handles the first close after a truncation.
func (d *Disk) flushOnClose(n *inode) {
	if d.rules.XFS && d.dirty[n] {
		d.startFlush(n)
	}
	d.flushOnReplace(n)
}

func (d *Disk) startFlush(n *inode) {
	n.content.startWriteback()
	d.flushing[n] = time.Now()
}

// finishFlushes ends the writes that have been in flight for long enough. The next commit makes them durable.
func (d *Disk) finishFlushes(now time.Time) {
	if len(d.flushing) == 0 || d.rules.Flush == 0 || d.isOff() {
		return
	}
	for _, n := range slices.SortedFunc(maps.Keys(d.flushing), olderInode) {
		begun, records := d.flushing[n], len(d.journal)
		if now.Sub(begun) < d.rules.Flush {
			continue
		}
		d.writeBack(n)
		d.trace(disktrace.Entry{Kind: disktrace.WriteBack}, n)
		if len(d.journal) > records { // a periodic commit seldom comes between the start and the end
			d.journal[records].created = begun
		}
	}
}
