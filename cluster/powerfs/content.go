//go:build linux

package powerfs

import (
	"errors"
	"iter"
	"math"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"coup/cluster"
)

// content describes how a regular file differs from what the disk would hold if the whole journal were committed.
type content struct {
	size, diskSize int64
	dirty          pageMap
	dirtySince     time.Time
	unwritten      pageSet // allocated by fallocate and not written back since
	reserved       pageSet // allocated by fallocate, so that a write needs no free space
	ends           []int64 // of the latest writes that have extended the file since its last truncation
	// inherited means that the file is older than the mount, so its unwritten pages are not known.
	inherited bool

	// The times of the last record that fdatasync must commit, of the last write that extended the file, and of a
	// truncation that makes the next close start the writeback; 0 for none.
	mapped, extended, truncated uint64

	// Whether the power loss in progress has undone unsynced data, and whether it has kept some.
	lostWrites, keptWrites bool
	// lostOldData means that it has brought earlier content back, rather than zeros.
	lostOldData bool
}

// maxEnds bounds content.ends.
const maxEnds = 16

func newContent(size int64) *content {
	return &content{size: size, diskSize: size, dirty: pageMap{}, inherited: size > 0}
}

// change runs a function that changes the content of a file, which is open meanwhile.
func (d *Disk) change(n *inode, do func(*content) error) error {
	return d.whileOpen(n, func() error {
		if n.content == nil {
			var stat syscall.Stat_t
			if err := syscall.Fstat(n.fd, &stat); err != nil {
				return err
			}
			n.content = newContent(stat.Size)
			n.content.reserved = slices.Clone(d.reserved[n.number])
		}
		if !d.dirty[n] {
			d.dirty[n], n.content.dirtySince = true, time.Now()
		}
		n.changed = d.tick()
		return do(n.content)
	})
}

// emptyBlock returns the kind of block of a page that has no data on disk.
func (c *content) emptyBlock(page int64) block {
	if c.unwritten.has(page) {
		return unwritten
	}
	return hole
}

// dataRanges yields the ranges of pages between first and end that are not holes in a backing file. It finds all of
// them before it yields one. Preallocated pages count as data once they are cached, so a caller that reads each range
// would otherwise follow the kernel's readahead through all of the preallocated space.
func dataRanges(fd int, first, end int64) iter.Seq2[int64, int64] {
	var ranges [][2]int64
	for page := first; page < end; {
		from, err := unix.Seek(fd, page*pageSize, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) || err == nil && from/pageSize >= end {
			break
		}
		to := int64(0)
		if err == nil {
			to, err = unix.Seek(fd, from, unix.SEEK_HOLE)
		}
		if err != nil { // treating a hole as data only costs time
			ranges = append(ranges, [2]int64{page, end})
			break
		}
		page = min(pagesIn(to), end)
		ranges = append(ranges, [2]int64{from / pageSize, page})
	}
	return func(yield func(first, end int64) bool) {
		for _, r := range ranges {
			if !yield(r[0], r[1]) {
				return
			}
		}
	}
}

// isHole reports whether a page is a hole in a backing file.
func isHole(fd int, page int64) bool {
	from, err := unix.Seek(fd, page*pageSize, unix.SEEK_DATA)
	return errors.Is(err, unix.ENXIO) || err == nil && from/pageSize > page
}

// batchPages is the number of pages that savePages reads at once.
const batchPages = 256

var batches = sync.Pool{New: func() any { return new([batchPages * pageSize]byte) }}

// savePages adds the current content of the pages from first up to end to a map, unless it has them already.
func (d *Disk) savePages(n *inode, into pageMap, first, end int64) error {
	c := n.content
	batch := batches.Get().(*[batchPages * pageSize]byte)
	defer batches.Put(batch)
	has := func(page int64) bool { _, ok := into[page]; return ok }
	for page := first; page < end; {
		if has(page) {
			page++
			continue
		}
		if page*pageSize >= c.size {
			into[page] = savedPage{block: c.emptyBlock(page)}
			page++
			continue
		}
		count := int64(1)
		for page+count < end && count < batchPages && !has(page+count) {
			count++
		}
		if err := readPadded(n.fd, batch[:count*pageSize], page*pageSize); err != nil {
			return err
		}
		slots, err := d.pages.save(batch[:count*pageSize])
		if err != nil {
			return err
		}
		for _, slot := range slots {
			saved := savedPage{slot: slot, block: written}
			switch {
			case slot != 0:
			case c.unwritten.has(page) || isHole(n.fd, page):
				saved.block = c.emptyBlock(page)
			case c.inherited: // ext4 reports an unwritten page as data once it is cached
				saved.block = unwritten
			}
			into[page] = saved
			page++
		}
	}
	return nil
}

// write writes to a file, and returns the number of bytes written. direct means that it bypasses the page cache.
func (d *Disk) write(n *inode, data []byte, offset int64, direct bool) (count int, err error) {
	err = d.change(n, func(c *content) error {
		grows := int64(0)
		if d.Faults.Bounded() {
			grows = c.spaceFor(n.fd, offset, offset+int64(len(data)))
		}
		fits, errno := d.Faults.Write(int64(len(data)), grows)
		if errno != 0 {
			return errno
		}
		first, last := offset/pageSize, pagesIn(offset+fits)
		if err := d.savePages(n, c.dirty, first, last); err != nil {
			return err
		}
		for page := first; page < last; page++ {
			saved := c.dirty[page]
			saved.failed, saved.appended = false, saved.appended || min(offset+fits, (page+1)*pageSize) > c.size
			c.dirty[page] = saved
		}
		if count, err = syscall.Pwrite(n.fd, data[:fits], offset); err != nil || count == 0 {
			return err
		}
		end := offset + int64(count)
		extends, lastPage := end > c.size, c.size/pageSize
		if extends {
			c.size, c.extended = end, d.clock
			c.ends = append(c.ends[max(0, len(c.ends)+1-maxEnds):], end)
		}
		if direct {
			d.writeDirect(n, offset, end)
		} else if extends && d.rules.isExt4() && first <= lastPage && c.dirty[lastPage].block >= inFlight {
			d.logSize(n, min(end, (lastPage+1)*pageSize)) // ext4 delays a size only for a new block
		}
		return nil
	})
	return max(count, 0), err
}

// logMapping records a change of a file's size or blocks on disk. replaced is the disk content that it destroys.
func (d *Disk) logMapping(n *inode, diskSize int64, replaced pageMap) *record {
	c := n.content
	r := &record{keys: []*inode{n}, inodes: []*inode{n}, pages: replaced, sizeBefore: c.diskSize, size: diskSize,
		undo: undoMapping}
	n.content.forgetEarlierEnds()
	d.log(r)
	c.diskSize, c.mapped = diskSize, d.clock
	return r
}

func undoMapping(d *Disk, r *record, lost *cluster.LostData) error {
	n := r.inodes[0]
	return d.undoContent(n, func() error {
		err := d.restore(n, r.sizeBefore, r.pages, lost, func(int64, savedPage) sectorMask { return 0 })
		// Blank pages read as zeros anyway, and their space matters only on a full disk.
		n.content.reserved = slices.Clone(n.content.reserved) // a clone of the disk shares it
		for _, blank := range r.blank {
			n.content.reserved.add(blank.first, blank.end)
			_ = unix.Fallocate(n.fd, unix.FALLOC_FL_KEEP_SIZE, blank.first*pageSize, (blank.end-blank.first)*pageSize)
		}
		return err
	})
}

// forgetEarlierEnds notes that a record carries the file's inode. A new size can survive only in a later record, so it
// cannot be one that the file had before.
func (c *content) forgetEarlierEnds() { c.ends = c.ends[max(0, len(c.ends)-1):] }

// logSize records a file's size ahead of its data. If only the record survives, the file ends in zeros.
func (d *Disk) logSize(n *inode, size int64) { d.logMapping(n, size, nil).sizeOnly = true }

// expose notes that a record of logSize has been committed.
func (c *content) expose(size int64) {
	if saved, ok := c.dirty[(size-1)/pageSize]; ok {
		saved.exposed = true
		c.dirty[(size-1)/pageSize] = saved
	}
}

// takeDirty removes the dirty pages from first up to end, and returns them.
func (c *content) takeDirty(first, end int64) pageMap {
	taken := pageMap{}
	collect := func(page int64) {
		if saved, ok := c.dirty[page]; ok && first <= page && page < end {
			taken[page] = saved
			delete(c.dirty, page)
		}
	}
	if end-first < int64(len(c.dirty)) {
		for page := first; page < end; page++ {
			collect(page)
		}
		return taken
	}
	for page := range c.dirty {
		collect(page)
	}
	return taken
}

// discard prepares for deallocating a range of bytes. It returns what the disk holds there, and the allocated pages
// that hold only zeros. Holes and preallocated space cost nothing.
func (d *Disk) discard(n *inode, from, to int64) (replaced pageMap, blank pageSet, err error) {
	c := n.content
	first, end := pagesIn(from), to/pageSize
	replaced = c.takeDirty(first, end)
	for first, end := range c.reserved.within(first, end) {
		blank.add(first, end)
	}
	for first, end := range c.unwritten.gaps(first, min(end, pagesIn(c.size))) {
		for first, end := range dataRanges(n.fd, first, end) {
			blank.add(first, end)
			if err := d.saveData(n, replaced, first, end); err != nil {
				return replaced, nil, err
			}
		}
	}
	c.unwritten.remove(first, end)
	c.reserved.remove(first, end)
	for _, offset := range []int64{from, to} {
		page := offset / pageSize
		if _, done := replaced[page]; !done && offset%pageSize != 0 && page*pageSize < c.size && err == nil {
			err = d.zeroPartOf(n, page, replaced, to == endOfFile)
		}
	}
	return replaced, blank, err
}

// saveData is like savePages, but omits pages of zeros.
func (d *Disk) saveData(n *inode, into pageMap, first, end int64) error {
	return eachRunIn(n.fd, first, end, func(data []byte, offset int64) error {
		return d.savePages(n, into, offset/pageSize, pagesIn(offset+int64(len(data))))
	})
}

// zeroPartOf prepares for zeroing a part of a page. If the page has a block, ext4 writes the whole page before it
// commits a truncation, so the old content goes into replaced. Otherwise only the page cache changes.
func (d *Disk) zeroPartOf(n *inode, page int64, replaced pageMap, truncates bool) error {
	c := n.content
	_, wasDirty := c.dirty[page]
	if err := d.savePages(n, c.dirty, page, page+1); err != nil {
		return err
	}
	switch saved := c.dirty[page]; {
	case d.rules.XFS && saved.block == written && truncates: // undoing the truncation needs the old content too
		old := make([]byte, pageSize)
		if err := d.pages.load(saved.slot, old); err != nil {
			return err
		}
		slots, err := d.pages.save(old)
		if err != nil {
			return err
		}
		replaced[page] = savedPage{slot: slots[0], block: written}
	case (d.rules.XFS || !truncates) && (saved.block == written || wasDirty):
	case saved.block >= inFlight || !wasDirty:
		replaced[page] = saved
		delete(c.dirty, page)
		if saved.block == inFlight {
			c.unwritten.remove(page, page+1)
		}
	}
	return nil
}

// uncover prepares for a record that increases the size on disk. XFS first writes the pages that the new size uncovers,
// so their old content goes into replaced.
func (d *Disk) uncover(n *inode, size int64, replaced pageMap) error {
	c := n.content
	if !d.rules.XFS {
		return nil
	}
	first := c.diskSize / pageSize
	if c.diskSize%pageSize != 0 && !c.unwritten.has(first) && !isHole(n.fd, first) {
		if err := d.savePages(n, c.dirty, first, first+1); err != nil {
			return err
		}
	}
	for page, saved := range c.takeDirty(first, pagesIn(size)) {
		if _, done := replaced[page]; done || saved.failed {
			c.dirty[page] = saved
		} else {
			replaced[page] = saved
			c.unwritten.remove(page, page+1)
		}
	}
	c.startWriteback()
	return nil
}

// endOfFile is a page boundary beyond the end of every file.
const endOfFile = math.MaxInt64 / 2 &^ (pageSize - 1)

func (d *Disk) truncate(n *inode, size int64) error {
	return d.change(n, func(c *content) (err error) {
		var blank pageSet
		replaced := pageMap{}
		if size < c.diskSize {
			replaced, blank, err = d.discard(n, size, endOfFile)
		} else if page := size / pageSize; size < c.size && size%pageSize != 0 && !isHole(n.fd, page) &&
			!c.unwritten.has(page) {
			err = d.savePages(n, c.dirty, page, page+1)
		}
		if err == nil {
			err = syscall.Ftruncate(n.fd, size)
		}
		if err != nil {
			d.logMapping(n, c.diskSize, replaced)
			return err
		}
		d.pages.free(c.takeDirty(pagesIn(size), endOfFile))
		if size <= c.size {
			c.unwritten.remove(pagesIn(size), endOfFile)
			c.reserved.remove(pagesIn(size), endOfFile)
		}
		if size > c.diskSize {
			err = d.uncover(n, size, replaced)
		}
		if size != c.diskSize {
			d.logMapping(n, size, replaced).blank = blank
		}
		if size == 0 || d.rules.XFS && size <= c.size {
			c.truncated = d.clock
		}
		c.size, c.ends = size, nil
		return err
	})
}

// fallocate supports preallocation, FALLOC_FL_PUNCH_HOLE and FALLOC_FL_ZERO_RANGE, which is all that FUSE passes on.
func (d *Disk) fallocate(n *inode, mode uint32, from, to int64) error {
	const zeroes = unix.FALLOC_FL_PUNCH_HOLE | unix.FALLOC_FL_ZERO_RANGE
	if mode&^(zeroes|unix.FALLOC_FL_KEEP_SIZE) != 0 {
		return syscall.EOPNOTSUPP
	}
	return d.change(n, func(c *content) (err error) {
		allocates := mode&unix.FALLOC_FL_PUNCH_HOLE == 0
		grows := int64(0)
		if allocates {
			grows = c.unreserved(c.size, to)
		}
		if fits, errno := d.Faults.Write(grows, grows); errno != 0 {
			return errno
		} else if fits < grows {
			return syscall.ENOSPC
		}
		var blank pageSet
		replaced, diskSize := pageMap{}, c.diskSize
		if mode&zeroes != 0 {
			if replaced, blank, err = d.discard(n, from, to); err == nil {
				err = unix.Fallocate(n.fd, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, from, to-from)
			}
			d.mayWriteBack(n)
		}
		if err == nil && allocates {
			err = c.allocate(n.fd, mode&^zeroes, from, to)
		}
		if err == nil && mode&unix.FALLOC_FL_KEEP_SIZE == 0 && to > diskSize && (to > c.size || !d.rules.XFS) {
			err = d.uncover(n, to, replaced)
			c.size, diskSize = max(c.size, to), to
		}
		d.logMapping(n, diskSize, replaced).blank = blank
		return err
	})
}

// allocate allocates a range in the backing file, and turns its holes into unwritten blocks.
func (c *content) allocate(fd int, mode uint32, from, to int64) error {
	first, end := from/pageSize, pagesIn(to)
	var data pageSet
	for first, end := range dataRanges(fd, first, end) {
		data.add(first, end)
	}
	if err := unix.Fallocate(fd, mode, from, to-from); err != nil {
		return err
	}
	c.reserved.add(first, end)
	for first, end := range data.gaps(first, end) {
		c.unwritten.add(first, end)
	}
	for page, saved := range c.dirty {
		if first <= page && page < end && saved.block == hole {
			saved.block = unwritten
			c.dirty[page] = saved
			c.unwritten.add(page, page+1)
		}
	}
	return nil
}

// leastBlock returns the least allocated kind of block among the pages that the next writeback will write.
func (c *content) leastBlock() block {
	least := written
	for _, saved := range c.dirty {
		if !saved.failed {
			least = min(least, saved.block)
		}
	}
	return least
}

// allocates reports whether the next writeback changes the file's block map. A sync then commits the whole journal.
func (c *content) allocates() bool { return c.leastBlock() < inFlight }

// clean marks a file's pages as written, except for those whose fsync failed, and returns their old content.
func (d *Disk) clean(n *inode) pageMap {
	c := n.content
	old := c.dirty
	c.dirty = pageMap{}
	for page, saved := range old {
		if saved.failed {
			c.dirty[page] = saved
			delete(old, page)
		} else if saved.block != written {
			c.unwritten.remove(page, page+1)
		}
	}
	delete(d.dirty, n)
	delete(d.flushing, n)
	return old
}

// writeBack writes a file's dirty pages without committing the journal.
func (d *Disk) writeBack(n *inode) {
	if c := n.content; c.leastBlock() == written && c.size == c.diskSize {
		d.pages.free(d.clean(n))
	} else {
		d.logMapping(n, c.size, d.clean(n))
	}
}

// syncFile is fsync, or fdatasync if dataOnly is set.
func (d *Disk) syncFile(n *inode, dataOnly bool) {
	until := n.changed
	if c := n.content; c != nil {
		switch {
		case c.allocates():
			until = d.clock
		case dataOnly && c.size != c.diskSize:
			until = max(c.mapped, c.extended)
		case dataOnly:
			until = c.mapped
		}
		d.pages.free(d.clean(n))
		c.diskSize = c.size
	} else if dataOnly && !d.rules.XFS {
		return
	}
	d.commit(n, until)
}

// fail notes a failed fsync. A power loss undoes the pages that it should have written, unless they are written again.
func (c *content) fail() {
	for page, saved := range c.dirty {
		saved.failed = true
		c.dirty[page] = saved
	}
}
