package memory

import (
	"maps"
	"slices"
)

// An entry is a name in a directory.
type entry struct {
	dir  *inode
	name string
}

// A change is an update of metadata that is not durable yet. A power loss keeps all of it or none of it.
//
// Creating sets to, removing sets from, and renaming sets both. A change that sets neither sets the size of a file, and
// may carry pages that the kernel writes before it commits the change.
type change struct {
	time     int // by the disk's clock
	inode    *inode
	from, to entry
	size     int64
	pages    map[int64]*page
	sizeOnly bool // the size is ahead of data that is still in the page cache
}

func (c change) resizes() bool { return c.from.dir == nil && c.to.dir == nil }

// keys returns what orders the change under the POSIX rules: two changes are ordered only if they share a key.
func (c change) keys() []*inode {
	switch {
	case c.resizes():
		return []*inode{c.inode}
	case c.from.dir == nil:
		return []*inode{c.to.dir}
	case c.to.dir == nil && c.inode.isDir():
		return []*inode{c.from.dir, c.inode}
	case c.to.dir == nil:
		return []*inode{c.from.dir}
	case c.inode.isDir() && c.from.dir != c.to.dir:
		// All moves of directories share the key nil, because another order could make one its own ancestor.
		return []*inode{c.from.dir, c.to.dir, nil}
	}
	return []*inode{c.from.dir, c.to.dir}
}

// A keySet collects the keys of changes.
type keySet map[*inode]bool

func (s keySet) shares(c change) bool {
	return slices.ContainsFunc(c.keys(), func(key *inode) bool { return s[key] })
}

func (s keySet) add(c change) {
	for _, key := range c.keys() {
		s[key] = true
	}
}

// An appended is the size of a file after a write that extended it.
type appended struct {
	time int // by the disk's clock
	size int64
}

// record applies a change of names to the cached state, and adds a change to the journal. In this file, the methods of
// Disk other than syncAll need d.mu to be held.
func (d *Disk) record(c change) {
	d.clock++
	c.time, c.inode.changed = d.clock, d.clock
	if c.from.dir != nil {
		delete(c.from.dir.entries, c.from.name)
	}
	if c.to.dir != nil {
		if replaced := c.to.dir.entries[c.to.name]; replaced != nil {
			replaced.changed = d.clock
		}
		c.to.dir.entries[c.to.name], c.inode.entry = c.inode, c.to
	}
	for _, dir := range []*inode{c.from.dir, c.to.dir} {
		if dir != nil && d.rules == xfs {
			dir.changed = d.clock
		}
	}
	if c.resizes() {
		c.inode.journaledSize, c.inode.appends = c.size, nil
		for _, s := range c.inode.syncs {
			s.resized = s.resized || !c.sizeOnly
		}
	}
	d.journal = append(d.journal, c)
}

// write changes the cached content of a file.
func (d *Disk) write(i *inode, b []byte, offset int64) {
	if len(b) == 0 {
		return
	}
	end := offset + int64(len(b))
	for n := offset / pageSize; n*pageSize < end; n++ {
		i.beforeWrite(n)
		i.dirty[n] = true
		delete(i.failed, n)
	}
	old := i.cached.size
	i.cached.writeAt(b, offset)
	if end > old {
		// ext4 delays a new size only along with the allocation of a block.
		if last := old / pageSize; d.rules == ext4 && offset/pageSize <= last && i.hasBlock(last) {
			d.record(change{inode: i, size: min(end, (last+1)*pageSize), sizeOnly: true})
		}
		if i.appendedFrom = min(i.appendedFrom, old); end > i.journaledSize {
			i.appends = append(i.appends, appended{d.clock, end})
		}
	}
	i.changed = d.clock
}

func (d *Disk) truncate(i *inode, size int64) {
	i.truncated = i.truncated || size == 0 || d.rules == xfs && size <= i.cached.size
	if i.cached.truncate(size); size <= i.appendedFrom {
		i.appendedFrom = noAppend
	}
	cutOff := func(n int64, _ bool) bool { return n*pageSize >= size }
	maps.DeleteFunc(i.dirty, cutOff)
	maps.DeleteFunc(i.failed, cutOff)
	maps.DeleteFunc(i.allocated, cutOff)
	c := change{inode: i, size: size}
	switch last := size / pageSize; {
	case d.rules == xfs && size > i.journaledSize: // XFS first writes the pages that the new size uncovers
		c.pages = i.takeDirty(i.journaledSize / pageSize)
		i.startWriteback()
	case size >= i.journaledSize || !i.allocated[last]:
	case d.rules == xfs: // it zeroes the rest of that block only in the page cache
		i.beforeWrite(last)
		i.dirty[last] = true
	default: // ext4 also writes the block
		c.pages = map[int64]*page{last: new(*i.cached.page(last))}
	}
	d.record(c)
}

// allocates reports whether writing the dirty pages of a file needs new blocks.
func (i *inode) allocates() bool {
	for n := range i.dirty {
		if !i.allocated[n] {
			return true
		}
	}
	return false
}

// commit makes the selected changes durable. selected is called for each of them in order.
func (d *Disk) commit(selected func(change) bool) {
	d.journal = slices.DeleteFunc(d.journal, func(c change) bool {
		if !selected(c) {
			return false
		}
		if c.from.dir != nil {
			delete(c.from.dir.storedEntries, c.from.name)
		}
		if c.to.dir != nil {
			c.to.dir.storedEntries[c.to.name] = c.inode
		}
		if !c.resizes() {
			return true
		}
		if c.sizeOnly {
			c.inode.stored.size = max(c.inode.stored.size, c.size)
		} else if d.rules == xfs {
			c.inode.stored.dropPages(c.size)
		} else {
			c.inode.stored.truncate(c.size)
		}
		for n, p := range c.pages {
			*c.inode.stored.page(n) = *p
		}
		return true
	})
}

func (d *Disk) commitAll() { d.commit(func(change) bool { return true }) }

// needsSync reports whether an fsync of i may have anything to write.
func (d *Disk) needsSync(i *inode) bool {
	return len(i.dirty) > 0 || i.stored.size != i.cached.size ||
		len(d.journal) > 0 && (i.isDir() || d.journal[0].time <= i.changed)
}

// commitFor commits the changes up to a time that an fsync of i makes durable.
func (d *Disk) commitFor(i *inode, until int) {
	if d.rules != posix {
		d.commit(func(c change) bool { return c.time <= until })
		return
	}
	keys, required := keySet{i: true}, map[int]bool{}
	for _, c := range slices.Backward(d.journal) {
		if c.time <= until && keys.shares(c) {
			required[c.time] = true
			keys.add(c)
		}
	}
	d.commit(func(c change) bool { return required[c.time] })
}

// writeBack makes the size and the dirty pages of a file durable. Its changes in the journal must be committed first.
func (i *inode) writeBack() {
	for n := range i.dirty {
		*i.stored.page(n), i.allocated[n] = *i.cached.page(n), true
	}
	clear(i.dirty)
	i.stored.size, i.journaledSize, i.appends = i.cached.size, i.cached.size, i.appends[:0]
	i.appendedFrom = noAppend
	for _, s := range i.syncs {
		s.overtaken = true
	}
}

// syncAll makes everything durable, except for pages whose fsync has failed.
func (d *Disk) syncAll() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.commitAll()
	d.root.walk(".", func(_ string, i *inode) { i.writeBack() })
}
