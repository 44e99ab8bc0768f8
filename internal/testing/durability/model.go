package durability

import (
	"io/fs"
	"path"
	"slices"
	"strings"
)

// Rules selects a set of durability rules.
type Rules int

const (
	// Ext4 is ext4 with its default mount options. Metadata changes go to one journal, and a prefix of it survives.
	Ext4 Rules = iota
	// POSIX is stricter. Changes are ordered only within one directory or one file, so syncing one makes nothing
	// durable in another.
	POSIX
	// XFS is XFS with its default mount options. It has one journal too, but an fsync of a directory commits less of it,
	// and a file's size follows its data.
	XFS
)

func (r Rules) String() string { return [...]string{"ext4", "posix", "xfs"}[r] }

// A Model follows a sequence of operations on an initially empty file system, and knows every state in which a power
// loss may leave that file system.
type Model struct {
	earlySizes bool // the journal can get a file's new size before the data is written

	rules   Rules
	clock   int // advances with each version and each record
	root    *inode
	handles [Handles]handle
	inodes  []*inode
	journal []*record
	moves   *inode // under POSIX, the key that orders moves of directories, which could otherwise form a loop
	flushed int    // the time of the last sync, which flushes the device's cache
}

type handle struct {
	file         *inode
	path         string // at the time of the open
	sync, direct bool
	errors       int // the file's failed fsyncs that happened before the open, or that this handle has reported
}

// An inode is a file or a directory.
type inode struct {
	entries map[string]*inode // nil for a file
	// images has the on-disk state after the inode's creation and after each record that changes it.
	images []*image

	versions []version // every content that the file has had in the page cache
	blocks   [maxPages]block
	dirty    [maxPages]bool
	failed   [maxPages]bool // marked clean by a failed fsync, and not written since
	errors   int            // the number of failed fsyncs
	direct   []directWrite
	// rewritten has, for each page, the index of the last image whose record carries the page's content.
	rewritten [maxPages]int
	punched   []int // the ends of punched holes, up to which ext4 extends the size on disk
	// doubtful has the pages that XFS writes for a record only if no earlier writeback has extended the file.
	doubtful  []doubt
	flushed   bool // a writeback may have begun since the last sync
	truncated bool // in a way that makes the next close start the writeback

	// The times of the last change that fsync must commit, of the last record that fdatasync must commit, and of the
	// last write that extended the file.
	changed, mapped, extended int
}

type version struct {
	time int
	data []byte
}

// A doubt says that a page may hold versions from before on, although its image promises the version carried.
type doubt struct{ page, carried, before int }

// A directWrite is an overwrite of a page with O_DIRECT. It is in the device's cache until the next flush.
type directWrite struct {
	page, version int
	since         int // inode.rewritten at the time; an earlier image does not get the write
}

// A block says how a page of a file is stored on disk.
type block int

const (
	hole      block = iota
	unwritten       // allocated by fallocate, and reads as zeros
	inFlight        // its first write may have begun, and it reads as zeros until the journal has the end of that
	written
)

// An image is the least that the disk holds of an inode if a certain record survives.
type image struct {
	record *record // nil for the first
	mode   fs.FileMode
	size   int
	// unsure applies while size is its upper end. If an append goes on into new blocks of the same large folio, ext4
	// does not journal the size up to the end of the old block.
	unsure sizeRange
	base   int            // index of the version that was current when the image was made
	oldest [maxPages]int  // for each page, the index of the oldest version that it may hold
	frees  [maxPages]bool // the record deallocates the page, so that later writes go to another block
}

type sizeRange struct{ from, to int }

// A record is an atomic change of metadata.
type record struct {
	time      int
	keys      []*inode // under POSIX, records are ordered only if they share a key
	names     []binding
	committed bool
}

// A binding sets a directory entry, or removes it if target is nil.
type binding struct {
	dir    *inode
	name   string
	target *inode
}

// newModel returns the model of an empty file system.
func newModel(rules Rules) *Model {
	m := &Model{rules: rules, moves: &inode{}, earlySizes: rules == Ext4}
	m.root = m.newInode(true)
	return m
}

func (m *Model) newInode(dir bool) *inode {
	n := &inode{images: []*image{{mode: FileMode}}, versions: []version{{}}}
	if dir {
		n.entries, n.images[0].mode = map[string]*inode{}, DirMode
	}
	m.inodes = append(m.inodes, n)
	return n
}

func (n *inode) isDir() bool   { return n != nil && n.entries != nil }
func (n *inode) isFile() bool  { return n != nil && n.entries == nil }
func (n *inode) data() []byte  { return n.versions[len(n.versions)-1].data }
func (n *inode) image() *image { return n.images[len(n.images)-1] }

// lookup returns the directory entry at a path. Its dir is nil if the parent directory does not exist.
func (m *Model) lookup(name string) binding {
	if name == "." {
		return binding{target: m.root}
	}
	dir := m.lookup(path.Dir(name)).target
	if !dir.isDir() {
		return binding{}
	}
	return binding{dir, path.Base(name), dir.entries[path.Base(name)]}
}

// ReturnsEIO reports whether an operation must fail with EIO if it comes next. A failed fsync is reported once to each
// handle that was open at the time.
func (m *Model) ReturnsEIO(op Op) bool {
	return op.Kind == FailedFsync || (op.Kind == Fsync || op.Kind == Fdatasync) && m.handles[op.Handle].hasError()
}

func (h handle) hasError() bool { return h.file != nil && h.errors != h.file.errors }

// Apply performs an operation. It returns false, and changes nothing, if the operation is invalid or outside the model.
func (m *Model) Apply(op Op) bool {
	switch op.Kind {
	case Open, OpenTrunc, OpenSync, OpenDirect:
		return m.open(op)
	case Restart:
		m.restart()
		return true
	case Close, Write, WriteInFsync, Truncate, Allocate, PunchHole, Fsync, Fdatasync, FailedFsync:
		return m.handles[op.Handle].file != nil && op.Offset+op.Length <= maxFileSize && m.applyToFile(op)
	case Syncfs:
		for _, n := range m.inodes {
			m.syncFile(n, false)
		}
		for _, r := range m.journal {
			r.committed = true
		}
		return true
	}
	return m.applyToPath(op)
}

func (m *Model) open(op Op) bool {
	at := m.lookup(op.Path)
	switch {
	case m.handles[op.Handle].file != nil || at.dir == nil || at.target.isDir():
		return false
	case op.Kind == OpenTrunc && at.target != nil && at.target.hasFailed():
		return false
	case at.target == nil:
		at.target = m.newInode(false)
		m.bind(nil, at)
		at.target.mapped = m.clock
	case op.Kind == OpenTrunc:
		m.truncate(at.target, 0)
	}
	m.handles[op.Handle] = handle{at.target, op.Path, op.Kind == OpenSync, op.Kind == OpenDirect, at.target.errors}
	return true
}

// restart closes all handles. Dirty pages belong to the file, not to the process, so they stay dirty. Except under
// POSIX the pages of a failed fsync become dirty again, which forgives more than Linux does: see power-loss.md.
func (m *Model) restart() {
	for i := range Handles {
		m.Apply(Op{Kind: Close, Handle: i})
	}
	for _, f := range m.inodes {
		for page, failed := range f.failed {
			if failed && m.rules != POSIX {
				f.dirty[page], f.failed[page] = true, false
			}
		}
	}
}

// hasFailed reports whether the file has pages of a failed fsync. The model does not change the blocks of such a file.
func (n *inode) hasFailed() bool { return n.failed != [maxPages]bool{} }

func (m *Model) applyToFile(op Op) bool {
	h := m.handles[op.Handle]
	f, from, to := h.file, int(op.Offset), int(op.Offset+op.Length)
	if f.hasFailed() && (op.Kind == Truncate || op.Kind == Allocate || op.Kind == PunchHole) {
		return false
	}
	switch op.Kind {
	case Close:
		if f.truncated {
			m.flushOnReplace(f)
			m.mayWriteBack(f)
		}
		f.truncated, m.handles[op.Handle] = false, handle{}
	case Write:
		// O_SYNC covers only the pages of the write itself, which the model does not distinguish from others.
		if from == to || h.sync && (f.dirty != [maxPages]bool{} || h.hasError()) ||
			h.direct && (from%pageSize != 0 || to%pageSize != 0) {
			return false
		}
		m.write(f, from, op.Data(), h.direct)
		if h.sync {
			m.syncFile(f, false)
		} else if h.direct && m.rules != POSIX {
			m.writeDirect(f, from/pageSize, to/pageSize)
		}
	case WriteInFsync:
		if from == to || h.sync || h.direct || h.hasError() {
			return false
		}
		m.syncFile(f, false)
		m.write(f, from, op.Data(), false)
	case FailedFsync:
		if f.dirty == [maxPages]bool{} {
			return false
		}
		for page, dirty := range f.dirty {
			f.failed[page], f.dirty[page] = f.failed[page] || dirty, false
		}
		f.errors++
		m.handles[op.Handle].errors = f.errors
	case Truncate:
		m.truncate(f, int(op.Length))
	case Allocate:
		if from == to {
			return false
		}
		m.allocate(f, from, to)
	case PunchHole:
		if from == to || to > len(f.data()) {
			return false
		}
		m.punchHole(f, from, to)
	case Fsync, Fdatasync:
		m.syncFile(f, op.Kind == Fdatasync)
		m.handles[op.Handle].errors = f.errors
	}
	return true
}

func (m *Model) applyToPath(op Op) bool {
	at := m.lookup(op.Path)
	n, unbind := at.target, binding{at.dir, at.name, nil}
	var to binding
	if op.To != "" {
		to = m.lookup(op.To)
	}
	bind := binding{to.dir, to.name, n}
	switch {
	case (op.Kind == FsyncDir || op.Kind == FdatasyncDir) && n.isDir():
		m.syncDir(n)
	case op.Kind == Chmod && n != nil && n != m.root:
		m.newImage(n).mode = op.Mode
	case op.Kind == Mkdir && at.dir != nil && n == nil:
		m.bind(nil, binding{at.dir, at.name, m.newInode(true)})
	case op.Kind == Remove && n.isFile():
		m.bind(nil, unbind)
	case op.Kind == Remove && n.isDir() && n != m.root && len(n.entries) == 0:
		m.bind(n, unbind)
	case op.Kind == Link && n.isFile() && to.dir != nil && to.target == nil:
		m.bind(nil, bind)
	case op.Kind == Rename && n.isFile() && to.dir != nil && !to.target.isDir() && to.target != n:
		if to.target != nil {
			m.flushOnReplace(n)
		}
		m.bind(nil, unbind, bind)
	case op.Kind == RenameDir && n.isDir() && n != m.root && to.dir != nil && to.target == nil &&
		!strings.HasPrefix(op.To, op.Path+"/"):
		if at.dir == to.dir {
			m.bind(nil, unbind, bind)
		} else {
			m.bind(m.moves, unbind, bind)
		}
	default:
		return false
	}
	return true
}

func (m *Model) newRecord() *record {
	m.clock++
	r := &record{time: m.clock}
	m.journal = append(m.journal, r)
	return r
}

// bind changes directory entries atomically. key, unless nil, is another key for the record.
func (m *Model) bind(key *inode, names ...binding) {
	r := m.newRecord()
	r.names = names
	if key != nil {
		r.keys = append(r.keys, key)
	}
	for _, b := range names {
		r.keys = append(r.keys, b.dir)
		for _, n := range []*inode{b.dir, b.dir.entries[b.name], b.target} {
			if n != nil {
				m.touch(n)
			}
		}
		if b.dir.entries[b.name] = b.target; b.target == nil {
			delete(b.dir.entries, b.name)
		}
	}
}

// touch notes that the latest record changes an inode. XFS lets fdatasync skip only changes of times.
func (m *Model) touch(n *inode) {
	if n.changed = m.clock; m.rules == XFS {
		n.mapped = m.clock
	}
}

// newImage adds a record that changes an inode, and returns the inode's new image for the caller to fill in.
func (m *Model) newImage(n *inode) *image {
	next := *n.image()
	next.record, next.base, next.frees = m.newRecord(), len(n.versions)-1, [maxPages]bool{}
	next.record.keys = []*inode{n}
	n.images = append(n.images, &next)
	m.touch(n)
	return &next
}

// newMapping is newImage for a change of the size or the blocks of a file, which fdatasync must commit too. data is the
// file's content after the change.
func (m *Model) newMapping(f *inode, data []byte) *image {
	next := m.newImage(f)
	f.versions, f.mapped = append(f.versions, version{m.clock, data}), m.clock
	next.base++
	return next
}

// newVersion changes the content of a file in the page cache only.
func (m *Model) newVersion(f *inode, data []byte) {
	m.clock++
	f.versions, f.changed = append(f.versions, version{m.clock, data}), m.clock
}

// resized returns a copy of data that is cut or padded with zeros to a size.
func resized(data []byte, size int) []byte {
	result := make([]byte, size)
	copy(result, data)
	return result
}

// pagesIn returns the number of pages that a size occupies.
func pagesIn(size int) int { return (size + pageSize - 1) / pageSize }

// write changes the page cache. For the part of an append that goes into a block that the file already has, ext4
// journals the new size at once, and a commit does not wait for the data.
func (m *Model) write(f *inode, offset int, p []byte, direct bool) {
	extends, last := offset+len(p) > len(f.data()), len(f.data())/pageSize
	data := resized(f.data(), max(len(f.data()), offset+len(p)))
	copy(data[offset:], p)
	if extends && m.earlySizes && !direct && offset/pageSize <= last && f.blocks[last] >= inFlight {
		next := m.newMapping(f, data)
		before := next.size
		if next.size = min(len(data), (last+1)*pageSize); next.size < len(data) {
			next.unsure = sizeRange{before, next.size}
		}
	} else {
		m.newVersion(f, data)
	}
	if extends {
		f.extended = m.clock
	}
	for page := offset / pageSize; page < pagesIn(offset+len(p)); page++ {
		f.dirty[page], f.failed[page] = true, false
	}
}

// writeDirect sends the pages from first up to end, which have just been written, to the device. Overwritten blocks are
// durable after the device's next flush. New blocks and a new size also need a record.
func (m *Model) writeDirect(f *inode, first, end int) {
	var allocated []int
	for page := first; page < end; page++ {
		switch f.blocks[page] {
		case inFlight: // no flush of the device makes such a block readable
			continue
		case written:
			f.direct = append(f.direct, directWrite{page, len(f.versions) - 1, f.rewritten[page]})
		default:
			allocated = append(allocated, page)
		}
		f.blocks[page], f.dirty[page] = written, false
	}
	if allocated != nil || end*pageSize > f.image().size {
		next := m.newMapping(f, f.data())
		next.size = max(next.size, end*pageSize)
		for _, page := range allocated {
			f.carry(page)
		}
	}
	m.mayWriteBack(f)
}

// oldest returns the index of the oldest version that a page may hold, given the index of the image that survives and
// the time of the device's last flush.
func (n *inode) oldest(image, page, flushed int) int {
	oldest := n.images[image].oldest[page]
	for _, w := range n.direct {
		if w.page == page && w.since <= image && n.versions[w.version].time <= flushed {
			oldest = max(oldest, w.version)
		}
	}
	return oldest
}

func (m *Model) truncate(f *inode, size int) {
	f.truncated = f.truncated || size == 0 || m.rules == XFS && size <= len(f.data())
	for page := pagesIn(size); page < maxPages; page++ {
		f.blocks[page], f.dirty[page] = hole, false
	}
	data, onDisk := resized(f.data(), size), f.image().size
	if size == onDisk {
		m.newVersion(f, data)
		return
	}
	next := m.newMapping(f, data)
	for page := pagesIn(size); page < maxPages; page++ {
		next.oldest[page], next.frees[page] = next.base, true
	}
	if size > onDisk {
		m.extend(f, size)
		return
	}
	if next.size = size; size%pageSize != 0 {
		m.zeroPartOf(f, size/pageSize, true)
		if f.blocks[size/pageSize] == written {
			f.rewritten[size/pageSize] = len(f.images) - 1
		}
	}
}

// extend makes the latest record increase the size on disk. XFS first writes the pages that the new size uncovers.
func (m *Model) extend(f *inode, size int) {
	if m.rules == XFS {
		for page := f.image().size / pageSize; page < pagesIn(size); page++ {
			if f.dirty[page] || f.blocks[page] == written {
				if f.flushed {
					f.doubtful = append(f.doubtful, doubt{page, f.image().base, f.image().oldest[page]})
				}
				f.carry(page)
				f.blocks[page], f.dirty[page] = written, false
			}
		}
	}
	f.image().size = size
	m.mayWriteBack(f)
}

// carry notes that a page is written before the latest record is committed.
func (n *inode) carry(page int) {
	n.image().oldest[page], n.rewritten[page] = n.image().base, len(n.images)-1
}

// zeroPartOf notes that the latest record zeroes a part of a page. If the page has a block, ext4 writes the whole page
// before it commits a truncation. Recent kernels do not do so for a punched hole, and XFS never does.
func (m *Model) zeroPartOf(f *inode, page int, truncates bool) {
	switch {
	case m.rules == XFS || !truncates:
		f.dirty[page] = f.dirty[page] || f.blocks[page] == written
	case f.blocks[page] >= inFlight:
		f.carry(page)
		f.blocks[page] = written
	}
}

func (m *Model) allocate(f *inode, from, to int) {
	grows := to > len(f.data())
	next := m.newMapping(f, resized(f.data(), max(len(f.data()), to)))
	for page := from / pageSize; page < pagesIn(to); page++ {
		f.blocks[page] = max(f.blocks[page], unwritten)
	}
	if to > next.size && (grows || m.rules != XFS) {
		m.extend(f, to)
	}
}

func (m *Model) punchHole(f *inode, from, to int) {
	data := slices.Clone(f.data())
	clear(data[from:to])
	f.punched, f.flushed = append(f.punched, to), true
	next := m.newMapping(f, data)
	for page := from / pageSize; page < pagesIn(to); page++ {
		if page*pageSize < from || (page+1)*pageSize > to {
			m.zeroPartOf(f, page, false)
			continue
		}
		next.oldest[page], next.frees[page] = next.base, true
		f.blocks[page], f.dirty[page] = hole, false
	}
	m.mayWriteBack(f)
}

// hasDirty reports whether a dirty page of the file has such a block.
func (n *inode) hasDirty(b block) bool {
	for page, dirty := range n.dirty {
		if dirty && n.blocks[page] == b {
			return true
		}
	}
	return false
}

// writeBack makes images hold the file's current content.
func (n *inode) writeBack(images ...*image) {
	n.doubtful, n.flushed = nil, false
	for _, i := range images {
		i.size, i.base, i.unsure = len(n.data()), len(n.versions)-1, sizeRange{}
		for page := range i.oldest {
			if !n.failed[page] {
				i.oldest[page] = i.base
			}
		}
	}
	for page, dirty := range n.dirty {
		if dirty {
			n.blocks[page], n.dirty[page] = written, false
		}
	}
}

// startWriteback notes that the dirty pages have blocks, so that a later sync need not commit the whole journal.
func (n *inode) startWriteback() {
	for page, dirty := range n.dirty {
		if dirty {
			n.blocks[page], n.flushed = max(n.blocks[page], inFlight), true
		}
	}
}

// mayWriteBack follows a call in which XFS writes some dirty pages. Which ones depends on the size of the folios.
func (m *Model) mayWriteBack(f *inode) {
	if m.rules == XFS {
		f.startWriteback()
	}
}

// flushOnReplace is ext4's auto_da_alloc, for a file that replaces another or its own truncated content. If it has data
// without blocks, ext4 starts the writeback and journals the size. No commit waits for the data (dioread_nolock).
func (m *Model) flushOnReplace(f *inode) {
	if m.earlySizes && f.hasDirty(hole) {
		f.startWriteback()
		m.newMapping(f, f.data()).size = len(f.data())
	}
}

func (m *Model) syncFile(f *inode, dataOnly bool) {
	if f.hasDirty(hole) || f.hasDirty(unwritten) {
		m.newMapping(f, f.data())
	}
	switch {
	case !dataOnly:
		m.commit(f, f.changed)
	case len(f.data()) != f.image().size:
		m.commit(f, max(f.mapped, f.extended))
	default:
		m.commit(f, f.mapped)
	}
	f.writeBack(f.images[f.lastCommitted():]...)
}

// syncDir is an fsync of a directory. XFS commits only up to the last change of the directory, and does not flush the
// device if that is durable already.
func (m *Model) syncDir(dir *inode) {
	if m.rules != XFS {
		m.commit(dir, m.clock)
	} else if slices.ContainsFunc(m.journal, func(r *record) bool { return !r.committed && r.time <= dir.changed }) {
		m.commit(dir, dir.changed)
	}
}

// commit makes the records of an inode durable up to a time, and all records that are ordered before them.
func (m *Model) commit(n *inode, until int) {
	m.flushed = m.clock
	keys := []*inode{n}
	for _, r := range slices.Backward(m.journal) {
		if r.time <= until && (m.rules != POSIX || r.shares(keys)) {
			r.committed, keys = true, append(keys, r.keys...)
		}
	}
}

func (r *record) shares(keys []*inode) bool {
	return slices.ContainsFunc(r.keys, func(key *inode) bool { return slices.Contains(keys, key) })
}

// lastCommitted returns the index of the last image that is guaranteed to survive.
func (n *inode) lastCommitted() int {
	i := len(n.images) - 1
	for i > 0 && !n.images[i].record.committed {
		i--
	}
	return i
}
