package memory

import (
	"bytes"
	"maps"
	"math"
	"math/rand/v2"
	"path"
	"slices"

	"coup/cluster"
	disks "coup/cluster/disk"
)

// AfterPowerLoss returns the disk that a node would find after a power loss now, and a summary of what was lost. If
// random is nil, only durable data survives. Otherwise a random part of the unsynced data survives too. d itself is
// unchanged and keeps working.
func (d *Disk) AfterPowerLoss(random *rand.Rand) (left *Disk, lost cluster.LostData) {
	d.mu.Lock()
	defer d.mu.Unlock()
	left, inodes := d.clone()
	files := map[*inode]*disks.FileChange{}
	for _, i := range inodes {
		files[i] = &disks.FileChange{SizeBefore: i.cached.size, Changed: uint64(i.changed)}
	}
	left.root.walk(".", func(name string, i *inode) { files[i].PathBefore = name })
	if random != nil {
		left.commitSome(random)
	}
	resized, firstLost := map[*inode]bool{}, math.MaxInt
	for _, c := range left.journal {
		if c.resizes() {
			resized[c.inode] = true
		} else {
			lost.Names++
		}
		if !d.posix {
			firstLost = min(firstLost, c.time)
		}
	}
	var restore func(i *inode, at entry, name string) *inode
	restore = func(i *inode, at entry, name string) *inode {
		files[i].Path = name
		if i.isDir() {
			dir := newDirectory()
			for _, child := range slices.Sorted(maps.Keys(i.storedEntries)) {
				dir.entries[child] = restore(i.storedEntries[child], entry{dir, child}, path.Join(name, child))
			}
			dir.entry, dir.storedEntries = at, maps.Clone(dir.entries)
			return dir
		}
		// Writes that follow a lost change of the size went to blocks that the file does not own after all.
		if random != nil && !resized[i] {
			files[i].KeptWrites = i.writeSome(random, firstLost, d.posix, d.outage)
		}
		files[i].Size, files[i].LostWrites = i.stored.size, i.countLoss(&lost) > 0
		file := newFile()
		file.entry, file.stored, file.cached, file.journaledSize = at, i.stored, i.stored.clone(), i.stored.size
		for n := range i.stored.pages {
			file.allocated[n] = true
		}
		return file
	}
	left.root, left.journal = restore(left.root, entry{}, "."), nil
	var changes []disks.FileChange
	for _, f := range files {
		changes = append(changes, *f)
	}
	disks.ListLostFiles(&lost, changes)
	return left, lost
}

func (d *Disk) setOutage(when outage) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.outage = when
}

// commitSome commits a random part of the journal: a prefix for ext4, and a prefix for each key under the POSIX rules.
func (d *Disk) commitSome(random *rand.Rand) {
	switch {
	case d.posix: // these rules exist to expose a missing sync, so they favor losing
		lost := keySet{}
		d.commit(func(c change) bool {
			if lost.shares(c) || random.IntN(2) == 0 {
				lost.add(c)
				return false
			}
			return true
		})
	case random.IntN(3) == 0:
		d.commitAll()
	default:
		prefix := random.IntN(len(d.journal) + 1)
		d.commit(func(change) bool { prefix--; return prefix >= 0 })
	}
}

// writeSome stores a random part of the unsynced writes of a file. The file grows to the end of a write or to a sector
// boundary, but not by writes after the time firstLost, because a new size is a change in the journal too.
//
// A kill that waits for an fsync always finds unsynced data, which a real kill seldom does. Its chance of cutting an
// append short is therefore in proportion to the append's length, up to one sector. writeSome reports whether it
// stored anything new.
func (i *inode) writeSome(random *rand.Rand, firstLost int, posix bool, when outage) (changed bool) {
	old, size := i.stored.size, i.stored.size
	appends := slices.DeleteFunc(slices.Clone(i.appends), func(a appended) bool { return a.time >= firstLost })
	if len(appends) > 0 {
		switch most, outcome := appends[len(appends)-1].size, random.IntN(6); {
		case outcome == 0:
			size = most
		case outcome < 3 && (when != beforeSync || random.Int64N(sectorSize) < most-old):
			size = max(old, (old+random.Int64N(most-old+1))/sectorSize*sectorSize)
		case outcome <= 3:
			size = appends[random.IntN(len(appends))].size
		}
	}
	// The disk has written all overwritten sectors, a random half of them, or none. Appended sectors are rarely missing,
	// and on ext4 only within a block that the file had already, because it writes new blocks before the size.
	overwritten, holes := random.IntN(3), random.IntN(8) == 0 && when == duringSync
	for _, n := range slices.Sorted(maps.Keys(i.dirty)) {
		chosen := false
		for offset := int64(0); offset < pageSize && n*pageSize+offset < size; offset += sectorSize {
			if when == duringSync || offset == 0 {
				chosen = random.IntN(2) < overwritten
			}
			written := chosen
			if size > old && n*pageSize+offset+sectorSize > old {
				written = !holes || !posix && !i.allocated[n] || random.IntN(2) == 0
			}
			if written {
				stored, cached := i.stored.page(n)[offset:][:sectorSize], i.cached.page(n)[offset:][:sectorSize]
				changed = changed || !bytes.Equal(stored, cached)
				copy(stored, cached)
			}
		}
	}
	i.stored.size = size + pageSize
	i.stored.truncate(size) // clears the rest of the last sector
	return changed
}

// countLoss adds the difference between the cached and the stored content of a file, and returns the number of pages
// that differ within the stored size.
func (i *inode) countLoss(lost *cluster.LostData) (differing int) {
	lost.Appended += max(0, i.cached.size-i.stored.size)
	var cached, stored page
	for _, pages := range []map[int64]bool{i.dirty, i.failed} {
		for n := range pages {
			length := i.stored.readAt(stored[:], n*pageSize)
			if length = i.cached.readAt(cached[:length], n*pageSize); !bytes.Equal(cached[:length], stored[:length]) {
				differing++
			}
		}
	}
	lost.Pages += differing
	return differing
}

// clone copies the names, the durable state and the journal, and also returns the new inodes in a reproducible order.
// They share the cached state of files with d, and must not change it.
func (d *Disk) clone() (copied *Disk, inodes []*inode) {
	clones := map[*inode]*inode{nil: nil}
	var clone func(*inode) *inode
	cloneEntries := func(entries map[string]*inode) map[string]*inode {
		entries = maps.Clone(entries)
		for _, name := range slices.Sorted(maps.Keys(entries)) {
			entries[name] = clone(entries[name])
		}
		return entries
	}
	clone = func(i *inode) *inode {
		if c, done := clones[i]; done {
			return c
		}
		c := new(*i)
		clones[i], inodes = c, append(inodes, c)
		c.stored, c.entry.dir = i.stored.clone(), clone(i.entry.dir)
		c.entries, c.storedEntries = cloneEntries(i.entries), cloneEntries(i.storedEntries)
		return c
	}
	copied = &Disk{posix: d.posix, faults: d.faults, clock: d.clock, root: clone(d.root)}
	for _, c := range d.journal {
		c.inode, c.from.dir, c.to.dir = clone(c.inode), clone(c.from.dir), clone(c.to.dir)
		copied.journal = append(copied.journal, c)
	}
	return copied, inodes
}
