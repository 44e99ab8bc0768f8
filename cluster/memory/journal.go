package memory

import (
	"maps"
	"math/rand/v2"
	"slices"

	"coup/cluster"
)

// An entry is a name in a directory.
type entry struct {
	dir  *inode
	name string
}

// A change is an update of metadata that is not durable yet. A power loss keeps all of it or none of it.
//
// Creating sets to, removing sets from, and renaming sets both. A truncation sets neither.
type change struct {
	inode    *inode
	from, to entry
	size     int64 // after a truncation
	// flush says that committing the change also writes the file's data. ext4 does that for a file that replaces
	// another one (the mount option auto_da_alloc).
	flush bool
}

func (c change) truncates() bool { return c.from.dir == nil && c.to.dir == nil && !c.flush }

func (c change) movesDirectory() bool { return c.inode.isDir() && c.from.dir != nil && c.to.dir != nil }

// record applies a change to the cached state and adds it to the journal. d.mu must be held.
func (d *Disk) record(c change) {
	if c.from.dir != nil {
		delete(c.from.dir.entries, c.from.name)
	}
	if c.to.dir != nil {
		c.to.dir.entries[c.to.name], c.inode.entry = c.inode, c.to
	}
	c.inode.pending++
	d.journal = append(d.journal, c)
}

// commit makes the changes durable for which selected, given the index in the journal, is true. d.mu must be held.
func (d *Disk) commit(selected func(index int) bool) {
	var rest []change
	var flushed []*inode
	for index, c := range d.journal {
		if !selected(index) {
			rest = append(rest, c)
			continue
		}
		c.inode.pending--
		if c.from.dir != nil {
			delete(c.from.dir.storedEntries, c.from.name)
		}
		if c.to.dir != nil {
			c.to.dir.storedEntries[c.to.name] = c.inode
		}
		if c.truncates() {
			c.inode.stored.truncate(min(c.size, c.inode.stored.size))
		}
		if c.flush {
			flushed = append(flushed, c.inode)
		}
	}
	d.journal = rest
	for _, i := range flushed {
		if !d.truncationPending(i) {
			i.writeBack()
		}
	}
}

func (d *Disk) commitAll() { d.commit(func(int) bool { return true }) }

func (d *Disk) truncationPending(i *inode) bool {
	return i.pending > 0 && slices.ContainsFunc(d.journal, func(c change) bool { return c.inode == i && c.truncates() })
}

// needsSync reports whether an fsync of i has anything to write. d.mu must be held.
func (d *Disk) needsSync(i *inode) bool {
	if i.isDir() {
		return len(d.journal) > 0
	}
	return i.pending > 0 || len(i.dirty) > 0 || i.stored.size != i.cached.size
}

// persist does the work of a successful fsync. d.mu must be held.
func (d *Disk) persist(i *inode) {
	switch {
	case !d.posix:
		d.commitAll()
	case i.isDir():
		required := d.requiredBy(i)
		d.commit(func(index int) bool { return required[index] })
	default:
		d.commit(func(index int) bool { return d.journal[index].inode == i && d.journal[index].truncates() })
	}
	i.writeBack()
}

// requiredBy marks the changes to the entries of a directory, and the earlier changes that they depend on.
func (d *Disk) requiredBy(dir *inode) []bool {
	required, touched, moved := make([]bool, len(d.journal)), map[entry]bool{}, false
	for index, c := range slices.Backward(d.journal) {
		// Directories move in order, because any other order could make a directory its own ancestor.
		if c.from.dir == dir || c.to.dir == dir || touched[c.from] || touched[c.to] || moved && c.movesDirectory() {
			required[index], moved = true, moved || c.movesDirectory()
			touched[c.from], touched[c.to] = c.from.dir != nil, c.to.dir != nil
		}
	}
	return required
}

// syncAll makes everything durable, except for pages whose fsync has failed.
func (d *Disk) syncAll() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.commitAll()
	d.root.walk(".", func(_ string, i *inode) { i.writeBack() })
}

// AfterPowerLoss returns the disk that a node would find after a power loss now, and a summary of what was lost. If
// random is nil, only durable data survives. Otherwise a random part of the unsynced data survives too. d itself is
// unchanged and keeps working.
func (d *Disk) AfterPowerLoss(random *rand.Rand) (left *Disk, lost cluster.LostData) {
	d.mu.Lock()
	defer d.mu.Unlock()
	left = d.clone()
	if random != nil {
		committed := len(left.journal)
		if random.IntN(3) > 0 {
			committed = random.IntN(committed + 1)
		}
		left.commit(func(index int) bool { return index < committed })
	}
	for _, c := range left.journal {
		if c.from.dir != nil || c.to.dir != nil {
			lost.Names++
		}
	}
	var restore func(i *inode, at entry) *inode
	restore = func(i *inode, at entry) *inode {
		if !i.isDir() {
			if left.truncationPending(i) { // later writes went to blocks that the file does not own after all
				i.survive(&i.stored, nil, &lost)
			} else {
				i.survive(&i.stored, random, &lost)
			}
			return &inode{entry: at, stored: i.stored, cached: i.stored.clone()}
		}
		dir := newDirectory()
		for _, name := range slices.Sorted(maps.Keys(i.storedEntries)) {
			dir.entries[name] = restore(i.storedEntries[name], entry{dir, name})
		}
		dir.entry, dir.storedEntries = at, maps.Clone(dir.entries)
		return dir
	}
	left.root = restore(left.root, entry{})
	left.journal = nil
	return left, lost
}

// clone copies the durable state and the journal. The copy shares cached content with d, and must not change it.
func (d *Disk) clone() *Disk {
	clones := map[*inode]*inode{nil: nil}
	var clone func(*inode) *inode
	clone = func(i *inode) *inode {
		if c, done := clones[i]; done {
			return c
		}
		c := &inode{cached: i.cached, stored: i.stored.clone(), dirty: maps.Clone(i.dirty), pending: i.pending}
		clones[i] = c
		if i.isDir() {
			c.entries, c.storedEntries = map[string]*inode{}, map[string]*inode{}
			for name, child := range i.storedEntries {
				c.storedEntries[name] = clone(child)
			}
		}
		return c
	}
	copied := &Disk{posix: d.posix, faults: d.faults, root: clone(d.root)}
	for _, c := range d.journal {
		c.inode, c.from.dir, c.to.dir = clone(c.inode), clone(c.from.dir), clone(c.to.dir)
		copied.journal = append(copied.journal, c)
	}
	return copied
}
