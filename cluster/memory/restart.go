package memory

import (
	"maps"
	"slices"
)

// afterExit returns the disk that a node's next process finds if only the process has exited. Dirty data belongs to the
// file and not to the process, so a later power loss can still discard it. The result is a copy, because the goroutines
// of the old process may go on using d.
func (d *Disk) afterExit() *Disk {
	d.mu.Lock()
	defer d.mu.Unlock()
	next, inodes := d.clone()
	next.outage = atAnyTime
	for _, i := range inodes {
		i.cached, i.appends, i.syncs = i.cached.clone(), slices.Clone(i.appends), nil
		i.dirty, i.allocated, i.failed = maps.Clone(i.dirty), maps.Clone(i.allocated), maps.Clone(i.failed)
	}
	for _, i := range inodes {
		next.flushOnClose(i) // the exit closes the file
		// Linux does not make these pages dirty again. But nearly every program exits when an fsync fails, and
		// afterward trusts what it reads, so only the strict rules hold it to the real behavior.
		if d.rules != posix {
			maps.Copy(i.dirty, i.failed)
			clear(i.failed)
		}
	}
	return next
}
