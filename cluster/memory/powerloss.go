package memory

import (
	"bytes"
	"maps"
	"math"
	"math/rand/v2"
	"slices"

	"coup/cluster"
)

// AfterPowerLoss returns the disk that a node would find after a power loss now, and a summary of what was lost. If
// random is nil, only durable data survives. Otherwise a random part of the unsynced data survives too. d itself is
// unchanged and keeps working.
func (d *Disk) AfterPowerLoss(random *rand.Rand) (left *Disk, lost cluster.LostData) {
	d.mu.Lock()
	defer d.mu.Unlock()
	left = d.clone()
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
	var restore func(i *inode, at entry) *inode
	restore = func(i *inode, at entry) *inode {
		if i.isDir() {
			dir := newDirectory()
			for _, name := range slices.Sorted(maps.Keys(i.storedEntries)) {
				dir.entries[name] = restore(i.storedEntries[name], entry{dir, name})
			}
			dir.entry, dir.storedEntries = at, maps.Clone(dir.entries)
			return dir
		}
		// Writes that follow a lost change of the size went to blocks that the file does not own after all.
		if random != nil && !resized[i] {
			i.writeSome(random, firstLost, d.posix, d.outage)
		}
		i.countLoss(&lost)
		file := newFile()
		file.entry, file.stored, file.cached, file.journaledSize = at, i.stored, i.stored.clone(), i.stored.size
		for n := range i.stored.pages {
			file.allocated[n] = true
		}
		return file
	}
	left.root, left.journal = restore(left.root, entry{}), nil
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
// append short is therefore in proportion to the append's length, up to one sector.
func (i *inode) writeSome(random *rand.Rand, firstLost int, posix bool, when outage) {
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
				copy(i.stored.page(n)[offset:offset+sectorSize], i.cached.page(n)[offset:])
			}
		}
	}
	i.stored.size = size + pageSize
	i.stored.truncate(size) // clears the rest of the last sector
}

// countLoss adds the difference between the cached and the stored content of a file.
func (i *inode) countLoss(lost *cluster.LostData) {
	lost.Appended += max(0, i.cached.size-i.stored.size)
	var cached, stored page
	for n := range i.dirty {
		length := i.stored.readAt(stored[:], n*pageSize)
		if length = i.cached.readAt(cached[:length], n*pageSize); !bytes.Equal(cached[:length], stored[:length]) {
			lost.Pages++
		}
	}
}

// clone copies the durable state and the journal. The copy shares the cached state with d, and must not change it.
func (d *Disk) clone() *Disk {
	clones := map[*inode]*inode{nil: nil}
	var clone func(*inode) *inode
	clone = func(i *inode) *inode {
		if c, done := clones[i]; done {
			return c
		}
		c := new(*i)
		clones[i], c.stored, c.storedEntries = c, i.stored.clone(), maps.Clone(i.storedEntries)
		for name, child := range i.storedEntries {
			c.storedEntries[name] = clone(child)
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
