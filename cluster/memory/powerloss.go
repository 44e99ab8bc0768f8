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
	d.finishFlushes()
	left, inodes := d.clone()
	files, committed := map[*inode]*disks.FileChange{}, map[*inode]int64{}
	for _, i := range inodes {
		committed[i] = i.stored.size
		files[i] = &disks.FileChange{SizeBefore: i.cached.size, Changed: uint64(i.changed)}
	}
	left.root.walk(".", func(name string, i *inode) { files[i].PathBefore = name })
	if random != nil {
		left.commitSome(random)
	}
	resized, firstLost := map[*inode]bool{}, math.MaxInt
	for _, c := range left.journal {
		if c.resizes() {
			resized[c.inode] = resized[c.inode] || !c.sizeOnly
			c.inode.redirty(c.pages)
		} else {
			lost.Names++
		}
		if d.rules != posix {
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
			files[i].KeptWrites = d.writeSome(i, random, firstLost, committed[i], &lost)
		}
		i.stored.truncate(i.stored.size) // clears the rest of the last page
		files[i].Size = i.stored.size
		files[i].LostWrites, files[i].Zeroed = i.countLoss(&lost)
		file := newFile()
		file.entry, file.stored, file.cached, file.journaledSize = at, i.stored, i.stored.clone(), i.stored.size
		for n := range i.stored.pages {
			file.allocated[n] = true
		}
		return file
	}
	left.root, left.journal, left.flushes = restore(left.root, entry{}, "."), nil, nil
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

// commitSome commits a random part of the journal: a prefix, or under the POSIX rules a prefix for each key.
func (d *Disk) commitSome(random *rand.Rand) {
	switch {
	case d.rules == posix: // these rules exist to expose a missing sync, so they favor losing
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

// chooseSize chooses the size of a file after a power loss. The file grows to the end of a write, or to a boundary of
// the unit in which the rules cut appends. It does not grow by writes after the time firstLost, because a new size is a
// change in the journal too.
//
// A kill that waits for an fsync always finds unsynced data, which a real kill seldom does. Its chance of cutting an
// append short is therefore in proportion to the append's length, up to one sector.
func (d *Disk) chooseSize(i *inode, random *rand.Rand, firstLost int, committed int64) int64 {
	old, unit := i.stored.size, int64(pageSize)
	if d.rules == posix {
		unit = sectorSize
	}
	appends := slices.DeleteFunc(slices.Clone(i.appends), func(a appended) bool { return a.time >= firstLost })
	if len(appends) == 0 {
		return old
	}
	most, outcome := appends[len(appends)-1].size, random.IntN(6)
	mayCut := func(from int64) bool { return d.outage != beforeSync || random.Int64N(sectorSize) < most-from }
	if d.rules == ext4 && old > committed && old%pageSize == 0 && !mayCut(committed) {
		return most // the journal has the first part of an append
	}
	switch {
	case outcome == 0:
		return most
	case outcome < 3 && mayCut(old):
		return max(old, (old+random.Int64N(most-old+1))/unit*unit)
	case outcome <= 3:
		return appends[random.IntN(len(appends))].size
	}
	return old
}

// writeSome stores a random part of the unsynced writes of a file, and reports whether it stored anything new.
// committed is the size that was durable before the power loss.
func (d *Disk) writeSome(i *inode, random *rand.Rand, firstLost int, committed int64, lost *cluster.LostData) (
	changed bool,
) {
	old, size, inSync := i.stored.size, d.chooseSize(i, random, firstLost, committed), d.outage == duringSync
	// The disk has written all overwritten sectors, a random half of them, or none. Appended data is missing only if the
	// fsync is torn, or if the journal has committed its size before.
	overwritten, holes := random.IntN(3), random.IntN(8) == 0 && inSync
	for _, n := range slices.Sorted(maps.Keys(i.dirty)) {
		start, chosen := n*pageSize, false
		appendedTo := d.rules != posix && start < size && start+pageSize > i.appendedFrom // it is never torn
		switch {
		case !appendedTo:
		case d.rules == xfs && size > old && start+pageSize >= size: // it extends a file after writing the last page
			chosen = true
		case inSync || max(start, i.appendedFrom) < committed:
			chosen = random.IntN(2) == 0
		default:
			chosen = true
		}
		kept, dropped := false, false
		for offset := int64(0); offset < pageSize && start+offset < size; offset += sectorSize {
			if !appendedTo && (inSync || offset == 0) {
				chosen = random.IntN(2) < overwritten
			}
			written := chosen
			if !appendedTo && size > old && start+offset+sectorSize > old {
				written = !holes || d.rules == xfs || random.IntN(2) == 0
			}
			stored, cached := i.stored.page(n)[offset:][:sectorSize], i.cached.page(n)[offset:][:sectorSize]
			if length := min(sectorSize, size-start-offset); !bytes.Equal(stored[:length], cached[:length]) {
				kept, dropped = kept || written, dropped || !written
			}
			if written {
				copy(stored, cached)
			}
		}
		if changed = changed || kept; kept && dropped && d.rules != posix {
			lost.TornPages++
		}
	}
	i.stored.size = size + pageSize
	i.stored.truncate(size)
	return changed
}

// redirty makes the pages of a lost change count as unsynced data of a clone.
func (i *inode) redirty(pages map[int64]*page) {
	if len(pages) > 0 {
		i.dirty = maps.Clone(i.dirty)
	}
	for n := range pages {
		i.dirty[n], i.appendedFrom = true, min(i.appendedFrom, n*pageSize)
	}
}

// countLoss adds the difference between the cached and the stored content of a file. It reports whether they differ
// within the stored size, and whether that is only by zeros in place of appended data.
func (i *inode) countLoss(lost *cluster.LostData) (differs, zeroed bool) {
	lost.Appended += max(0, i.cached.size-i.stored.size)
	var cached, stored page
	zeroed = true
	for _, pages := range []map[int64]bool{i.dirty, i.failed} {
		for n := range pages {
			length := i.stored.readAt(stored[:], n*pageSize)
			if length = i.cached.readAt(cached[:length], n*pageSize); !bytes.Equal(cached[:length], stored[:length]) {
				lost.Pages++
				differs, zeroed = true, zeroed && (n+1)*pageSize > i.appendedFrom &&
					bytes.HasPrefix(cached[:length], bytes.TrimRight(stored[:length], "\x00"))
			}
		}
	}
	return differs, zeroed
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
	copied = &Disk{rules: d.rules, faults: d.faults, flushTime: d.flushTime, clock: d.clock, root: clone(d.root)}
	for _, c := range d.journal {
		c.inode, c.from.dir, c.to.dir = clone(c.inode), clone(c.from.dir), clone(c.to.dir)
		copied.journal = append(copied.journal, c)
	}
	for _, f := range d.flushes {
		copied.flushes = append(copied.flushes, flush{clone(f.inode), f.begun})
	}
	return copied, inodes
}
