//go:build linux

package powerfs

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"coup/cluster"
	"coup/cluster/disk"
)

// undo applies a power loss to the backing directory. If chance is nil, everything that is not durable is lost.
func (d *Disk) undo(chance *rand.Rand) (lost cluster.LostData, err error) {
	describe := d.observeFiles()
	d.effects = 0
	records, committed := d.lostRecords(chance)
	lostKeys := keySet{}
	for _, r := range records {
		lostKeys.add(r)
	}
	firstLost := uint64(math.MaxUint64)
	if len(records) > 0 {
		firstLost = records[0].time
	}
	records = undoLastSizes(records)
	for _, n := range slices.SortedFunc(maps.Values(d.inodes), olderInode) {
		c := n.content
		if c == nil || len(c.dirty) == 0 && c.size == c.diskSize {
			continue
		}
		// New blocks and a new size need a journal record of their own, which would come after the file's last change.
		mayMap := !lostKeys[n]
		if !d.rules.POSIX {
			mayMap = firstLost > n.changed
		}
		if err := d.loseDirtyPages(n, chance, mayMap, &lost); err != nil {
			return lost, fmt.Errorf("undo unsynced writes to %s: %w", d.path(n), err)
		}
		if c.size > c.diskSize || mayMap && c.keptWrites && c.allocates() {
			committed = max(committed, n.changed)
		}
	}
	d.cutOnce = d.cutOnce || lost.Appended > 0
	for _, r := range d.journal {
		if r.inDevice && r.time > committed {
			records = append(records, r)
		}
	}
	slices.SortFunc(records, func(a, b *record) int { return cmp.Compare(b.time, a.time) })
	for _, r := range records {
		if r.inDevice {
			err = d.loseDirectWrite(r, chance, &lost)
		} else {
			err = r.undo(d, r, &lost)
		}
		if err != nil {
			return lost, fmt.Errorf("undo an unsynced change of %s: %w", d.path(r.inodes[0]), err)
		}
	}
	d.noteEffect(nil, int64(lost.Names), 0)
	disk.ListLostFiles(&lost, describe())
	return lost, nil
}

// undoLastSizes undoes the lost records of logSize that no other lost change of their file's blocks follows, and
// returns the remaining records. The appends that they cover are then simply cut off.
func undoLastSizes(lost []*record) (rest []*record) {
	mapped := map[*inode]bool{}
	for _, r := range slices.Backward(lost) {
		n := r.inodes[0]
		if r.sizeOnly && !mapped[n] {
			n.content.diskSize = r.sizeBefore
			continue
		}
		mapped[n] = mapped[n] || r.pages != nil
		rest = append(rest, r)
	}
	return rest
}

// observeFiles notes the names and sizes of the inodes that a power loss may change. Afterward, the function that it
// returns compares them.
func (d *Disk) observeFiles() func() []disk.FileChange {
	names, sizes := map[*inode][]string{}, map[*inode]int64{}
	for _, n := range d.inodes {
		if n.content != nil {
			names[n], sizes[n] = n.names(), n.content.size
		} else if n.records > 0 {
			var stat syscall.Stat_t
			if names[n] = n.names(); !n.isDir() && d.stat(n, &stat) == nil {
				sizes[n] = stat.Size
			}
		}
	}
	return func() (files []disk.FileChange) {
		for n, before := range names {
			f, after := disk.FileChange{SizeBefore: sizes[n], Size: sizes[n], Changed: n.changed}, n.names()
			if c := n.content; c != nil {
				f.Size, f.LostWrites, f.KeptWrites = c.size, c.lostWrites, c.keptWrites
				f.Zeroed = !c.lostOldData
			}
			if f.PathBefore, f.Path = firstMissing(before, after), firstMissing(after, before); f.PathBefore == f.Path {
				f.PathBefore = firstMissing(before, nil)
				f.Path = f.PathBefore
			}
			files = append(files, f)
		}
		return files
	}
}

// firstMissing returns the first of names that is not in others, or "".
func firstMissing(names, others []string) string {
	for _, name := range names {
		if !slices.Contains(others, name) {
			return name
		}
	}
	return ""
}

func olderInode(a, b *inode) int { return cmp.Compare(a.generation, b.generation) }

// lostRecords chooses the changes of metadata that do not survive. Under the ext4 rules, committed is the time of the
// last one that does, or 0.
func (d *Disk) lostRecords(chance *rand.Rand) (lost []*record, committed uint64) {
	journal := slices.DeleteFunc(slices.Clone(d.journal), func(r *record) bool { return r.inDevice })
	switch {
	case chance == nil || len(journal) == 0:
		return journal, 0
	case !slices.ContainsFunc(journal, func(r *record) bool { return !r.sizeOnly || r.inodes[0].number != d.torn }):
		return keepPrefix(journal, len(journal)) // or the torn fsync would lose its append as a plain kill does
	case chance.IntN(2) == 0 || d.torn != 0 && chance.IntN(2) == 0: // a torn fsync has most often committed the journal
		kept := len(journal)
		for d.torn == 0 && d.mustCut() && kept > 0 && journal[kept-1].sizeOnly {
			kept--
		}
		return keepPrefix(journal, kept)
	case !d.rules.POSIX:
		return keepPrefix(journal, chance.IntN(len(journal)))
	}
	keys := keySet{}
	for _, r := range journal {
		if keys.overlaps(r) || chance.IntN(3) == 0 {
			keys.add(r)
			lost = append(lost, r)
		}
	}
	return lost, 0
}

// keepPrefix returns the results of lostRecords if the oldest records survive.
func keepPrefix(journal []*record, kept int) (lost []*record, committed uint64) {
	if kept > 0 {
		committed = journal[kept-1].time
	}
	return journal[kept:], committed
}

// mustCut reports whether no unsynced append may survive whole; see Rules.CutAppends.
func (d *Disk) mustCut() bool { return d.rules.CutAppends && !d.cutOnce }

// loseDirectWrite undoes a part of an overwrite that is in the device's cache. The flush of any fsync can tear it.
func (d *Disk) loseDirectWrite(r *record, chance *rand.Rand, lost *cluster.LostData) error {
	n, bySector := r.inodes[0], chance != nil && d.torn != 0 && chance.IntN(4) == 0
	return d.restore(n, n.content.size, r.pages, lost, func(_ int64, saved savedPage) sectorMask {
		switch {
		case chance == nil:
			return 0
		case bySector && d.mayTear(saved):
			return sectorMask(chance.Uint32())
		}
		return wholePage * sectorMask(chance.IntN(2))
	})
}

// A sectorMask has one bit for each sector of a page.
type sectorMask uint8

const wholePage sectorMask = 0xff

// mayTear reports whether a power loss in an fsync may keep only some sectors of a page. Under the rules of a real file
// system, that takes an overwrite: an append gets no zeros in the middle of a page.
func (d *Disk) mayTear(saved savedPage) bool {
	return saved.block == written && (d.rules.POSIX || !saved.appended)
}

// loseDirtyPages chooses the size of a file and the dirty pages that reach the disk, and undoes the others. An append
// normally survives as a prefix, unless the journal has committed its size. Otherwise only a torn fsync lets the size
// get ahead of the data, or tears a page.
func (d *Disk) loseDirtyPages(n *inode, chance *rand.Rand, mayMap bool, lost *cluster.LostData) error {
	c, size, torn := n.content, n.content.diskSize, n.number == d.torn
	sizeFirst, bySector := false, false
	if chance != nil {
		sizeFirst, bySector = torn && chance.IntN(4) > 0, torn && chance.IntN(4) == 0
		sizeFirst = sizeFirst && (!d.rules.XFS || len(c.dirty) > 1 || c.size == c.diskSize)
		switch {
		case !mayMap || c.size == c.diskSize:
		case sizeFirst || chance.IntN(4) == 0:
			if sizeFirst || !d.mustCut() {
				size = c.size
			}
		case chance.IntN(4) > 0:
			size = d.cutAppend(c, chance)
		}
	}
	// A torn fsync that loses nothing would test no more than a plain kill, so one page is certain to be lost.
	dropped, last := int64(-1), (size-1)/pageSize
	needsLast := d.rules.XFS && size > c.diskSize // XFS extends a file when the write of its last page has finished
	if sizeFirst && !bySector {
		pages := slices.DeleteFunc(slices.Sorted(maps.Keys(c.dirty)), func(page int64) bool {
			return needsLast && page == last
		})
		if len(pages) > 0 {
			dropped = pages[chance.IntN(len(pages))]
		}
	}
	mustCut := d.mustCut() && size == c.size
	return d.restore(n, size, c.dirty, lost, func(page int64, saved savedPage) sectorMask {
		switch {
		case chance == nil || page == dropped || saved.failed || saved.block != written && !mayMap:
			return 0
		case !sizeFirst && size > c.diskSize && page >= c.diskSize/pageSize, needsLast && page == last:
			return wholePage
		case !sizeFirst && d.rules.isExt4() && saved.appended && mustCut && page == last:
			return 0
		case !sizeFirst && d.rules.isExt4() && saved.appended && saved.block == written && !saved.exposed:
			return wholePage
		case bySector && d.mayTear(saved):
			return sectorMask(chance.Uint32())
		}
		return wholePage * sectorMask(chance.IntN(2))
	})
}

// cutAppend chooses where a power loss cuts a file's unsynced appends short. ext4 writes whole pages back, so it leaves
// no size within a page that the file has never had.
func (d *Disk) cutAppend(c *content, chance *rand.Rand) int64 {
	unit := int64(pageSize)
	if d.rules.POSIX {
		unit = sectorSize
	}
	ends := slices.DeleteFunc(slices.Clone(c.ends), func(end int64) bool { return end <= c.diskSize || end >= c.size })
	first, last := c.diskSize/unit+1, (c.size-1)/unit
	switch {
	case first <= last && (len(ends) == 0 || chance.IntN(2) == 0):
		return (first + chance.Int64N(last-first+1)) * unit
	case len(ends) > 0:
		return ends[chance.IntN(len(ends))]
	}
	return c.diskSize
}

// undoContent is like whileOpen, but keeps the file's modification time. A power loss makes no file newer, and some
// stores order their files by that time.
func (d *Disk) undoContent(n *inode, undo func() error) error {
	return d.whileOpen(n, func() error {
		var before syscall.Stat_t
		if err := errors.Join(syscall.Fstat(n.fd, &before), undo()); err != nil {
			return err
		}
		_ = setModified(d.path(n), time.Unix(before.Mtim.Unix())) // an open file may have no name
		return nil
	})
}

// restore sets the size of a backing file and writes saved pages back to it, except for the sectors that keep returns.
func (d *Disk) restore(
	n *inode, size int64, pages pageMap, lost *cluster.LostData, keep func(page int64, saved savedPage) sectorMask,
) error {
	return d.undoContent(n, func() error {
		if err := syscall.Ftruncate(n.fd, size); err != nil {
			return err
		}
		d.noteEffect(nil, size, n.content.size)
		lost.Appended += max(0, n.content.size-size)
		if size > n.content.size {
			lost.Attributes++
		}
		n.content.size = size
		old, current := make([]byte, pageSize), make([]byte, pageSize)
		for _, page := range slices.Sorted(maps.Keys(pages)) {
			saved, offset := pages[page], page*pageSize
			if offset >= size {
				break
			}
			kept, length := keep(page, saved), min(pageSize, size-offset)
			if err := errors.Join(d.pages.load(saved.slot, old), readPadded(n.fd, current, offset)); err != nil {
				return err
			}
			if c := n.content; !bytes.Equal(old[:length], current[:length]) {
				c.lostWrites, c.keptWrites = c.lostWrites || kept != wholePage, c.keptWrites || kept != 0
				c.lostOldData = c.lostOldData || kept != wholePage &&
					!((saved.appended || saved.block == inFlight) && isPadded(old, current))
				d.cutOnce = d.cutOnce || kept == 0 && saved.appended
				if !d.rules.POSIX && tears(old[:length], current[:length], kept) {
					lost.TornPages++
				}
				d.noteEffect(old[:length], page, int64(kept))
			}
			if kept == wholePage {
				continue
			}
			lost.Pages++
			const punch = unix.FALLOC_FL_PUNCH_HOLE | unix.FALLOC_FL_KEEP_SIZE
			if saved.block == hole && unix.Fallocate(n.fd, punch, offset, pageSize) == nil {
				continue
			}
			if err := writeSectors(n.fd, old[:length], offset, ^kept); err != nil {
				return err
			}
		}
		return nil
	})
}

// isPadded reports whether old is a prefix of current, followed by zeros.
func isPadded(old, current []byte) bool {
	return bytes.HasPrefix(current, bytes.TrimRight(old, "\x00"))
}

// tears reports whether keeping some sectors of a page leaves neither its old nor its current content.
func tears(old, current []byte, kept sectorMask) bool {
	var changed sectorMask
	for offset := 0; offset < len(old); offset += sectorSize {
		if end := min(offset+sectorSize, len(old)); !bytes.Equal(old[offset:end], current[offset:end]) {
			changed |= 1 << (offset / sectorSize)
		}
	}
	return changed&kept != 0 && changed&^kept != 0
}

// writeSectors writes the selected sectors of a page.
func writeSectors(fd int, page []byte, offset int64, sectors sectorMask) error {
	if sectors == wholePage {
		return writeAll(fd, page, offset)
	}
	for sector := range slices.Chunk(page, sectorSize) {
		if sectors&1 != 0 {
			if err := writeAll(fd, sector, offset); err != nil {
				return err
			}
		}
		sectors, offset = sectors>>1, offset+sectorSize
	}
	return nil
}
