//go:build linux

package powerfs

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"

	"coup/cluster"
)

// undo applies a power loss to the backing directory. If chance is nil, everything that is not durable is lost.
func (d *Disk) undo(chance *rand.Rand) (lost cluster.LostData, err error) {
	records := d.lostRecords(chance)
	lostKeys := keySet{}
	for _, r := range records {
		lostKeys.add(r)
	}
	for _, n := range slices.SortedFunc(maps.Values(d.inodes), olderInode) {
		if c := n.content; c == nil || len(c.dirty) == 0 && c.size == c.diskSize {
			continue
		}
		// New blocks and a new size need a journal record of their own, which would come after the file's last change.
		mayMap := !lostKeys[n]
		if !d.rules.Folders {
			mayMap = len(records) == 0 || records[0].time > n.changed
		}
		if err := d.loseDirtyPages(n, chance, mayMap, &lost); err != nil {
			return lost, fmt.Errorf("undo unsynced writes to %s: %w", d.path(n), err)
		}
	}
	d.cutOnce = d.cutOnce || lost.Appended > 0
	for _, r := range slices.Backward(records) {
		if err := r.undo(&lost); err != nil {
			return lost, fmt.Errorf("undo an unsynced change of %s: %w", d.path(r.inodes[0]), err)
		}
	}
	return lost, nil
}

func olderInode(a, b *inode) int { return cmp.Compare(a.generation, b.generation) }

// lostRecords chooses the journal records that do not survive.
func (d *Disk) lostRecords(chance *rand.Rand) (lost []*record) {
	switch {
	case chance == nil || len(d.journal) == 0:
		return d.journal
	case chance.IntN(2) == 0 || d.torn != 0 && chance.IntN(2) == 0: // a torn fsync has most often committed the journal
		return nil
	case !d.rules.Folders:
		return d.journal[chance.IntN(len(d.journal)):]
	}
	keys := keySet{}
	for _, r := range d.journal {
		if keys.overlaps(r) || chance.IntN(3) == 0 {
			keys.add(r)
			lost = append(lost, r)
		}
	}
	return lost
}

// A sectorMask has one bit for each sector of a page.
type sectorMask uint8

const wholePage sectorMask = 0xff

// loseDirtyPages chooses the size of a file and the dirty pages that reach the disk, and undoes the others. An append
// normally survives as a prefix. Only in a torn fsync can the size get ahead of the data, or a page be torn.
func (d *Disk) loseDirtyPages(n *inode, chance *rand.Rand, mayMap bool, lost *cluster.LostData) error {
	c, size, torn := n.content, n.content.diskSize, n.number == d.torn
	sizeFirst, bySector := false, false
	if chance != nil {
		sizeFirst, bySector = torn && chance.IntN(4) > 0, torn && chance.IntN(4) == 0
		switch {
		case !mayMap || c.size == c.diskSize:
		case sizeFirst || chance.IntN(4) == 0:
			if sizeFirst || d.cutOnce || !d.rules.CutAppends {
				size = c.size
			}
		case chance.IntN(4) > 0: // the old size, or any sector boundary inside the appended range
			first, last := c.diskSize/sectorSize, (c.size-1)/sectorSize
			size = max(size, (first+chance.Int64N(last-first+1))*sectorSize)
		}
	}
	// A torn fsync that loses nothing would test no more than a plain kill, so one page is certain to be lost.
	dropped := int64(-1)
	if sizeFirst && !bySector && len(c.dirty) > 0 {
		dropped = slices.Sorted(maps.Keys(c.dirty))[chance.IntN(len(c.dirty))]
	}
	return d.restore(n, size, c.dirty, lost, func(page int64, saved savedPage) sectorMask {
		switch {
		case chance == nil || page == dropped || saved.failed || saved.block != written && !mayMap:
			return 0
		case !sizeFirst && size > c.diskSize && page >= c.diskSize/pageSize:
			return wholePage
		case bySector && saved.block == written:
			return sectorMask(chance.Uint32())
		}
		return wholePage * sectorMask(chance.IntN(2))
	})
}

// restore sets the size of a backing file and writes saved pages back to it, except for the sectors that keep returns.
func (d *Disk) restore(
	n *inode, size int64, pages pageMap, lost *cluster.LostData, keep func(page int64, saved savedPage) sectorMask,
) error {
	return d.whileOpen(n, func() error {
		if err := syscall.Ftruncate(n.fd, size); err != nil {
			return err
		}
		lost.Appended += max(0, n.content.size-size)
		if size > n.content.size {
			lost.Attributes++
		}
		n.content.size = size
		old := make([]byte, pageSize)
		for _, page := range slices.Sorted(maps.Keys(pages)) {
			saved, offset := pages[page], page*pageSize
			if offset >= size {
				break
			}
			kept := keep(page, saved)
			if kept == wholePage {
				continue
			}
			lost.Pages++
			const punch = unix.FALLOC_FL_PUNCH_HOLE | unix.FALLOC_FL_KEEP_SIZE
			if saved.block == hole && unix.Fallocate(n.fd, punch, offset, pageSize) == nil {
				continue
			}
			if err := d.pages.load(saved.slot, old); err != nil {
				return err
			}
			if err := writeSectors(n.fd, old[:min(pageSize, size-offset)], offset, ^kept); err != nil {
				return err
			}
		}
		return nil
	})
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
