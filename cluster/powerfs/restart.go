//go:build linux

package powerfs

import (
	"context"
	"syscall"
	"time"

	"coup/cluster/disktrace"
)

// Restart waits until the mount is gone, and prepares for the next Serve when only the program has exited. Dirty data
// belongs to the file and not to the process, so a later power loss can still discard it.
//
// If something else has changed the backing directory since, as a fault that damages files does, the undo log no longer
// fits it, and everything becomes durable.
func (d *Disk) Restart(ctx context.Context) error {
	if err := d.gone(ctx); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.unlock()
	if err := d.afterExit(); err != nil {
		return err
	}
	d.redirtyAll()
	d.trace(disktrace.Entry{Kind: disktrace.Restart}, nil)
	for _, n := range d.inodes {
		n.forgotten = true
		d.unpin(n)
	}
	return nil
}

func (d *Disk) redirtyAll() {
	for _, n := range d.inodes {
		if n.content != nil && !d.rules.POSIX && n.content.redirty() && !d.dirty[n] {
			d.dirty[n], n.content.dirtySince = true, time.Now()
		}
	}
}

// afterExit brings the undo log up to date once the mount is gone.
func (d *Disk) afterExit() error {
	d.closeAll()
	if d.changedFromOutside() {
		clear(d.reserved)
		d.needsBase = true
		return d.reset()
	}
	d.writeBackOld(time.Now())
	return nil
}

// changedFromOutside reports whether an inode that the undo log may refer to has been changed, replaced or removed
// since the disk's own last change.
func (d *Disk) changedFromOutside() bool {
	for _, n := range d.inodes {
		var stat syscall.Stat_t
		if d.stat(n, &stat) != nil || stat.Ino != n.number || time.Unix(stat.Ctim.Unix()).After(d.lastChange) ||
			n.content != nil && n.content.size != stat.Size {
			return true
		}
	}
	return false
}

// redirty makes the pages of failed fsyncs dirty again, and reports whether there were any.
//
// Linux does not do that at a restart. But nearly every program exits when an fsync fails, and afterward trusts what it
// reads, so only the strict rules hold it to the real behavior.
func (c *content) redirty() (found bool) {
	for page, saved := range c.dirty {
		found = found || saved.failed
		saved.failed = false
		c.dirty[page] = saved
	}
	return found
}
