//go:build linux

package powerfs

import (
	"slices"
	"time"

	"coup/cluster"
)

// A record is an uncommitted change of metadata.
type record struct {
	time    uint64
	created time.Time
	// keys order records under the POSIX rules, where a record depends only on earlier ones that share a key: the
	// directories of a change of names, or the inode of any other change.
	keys   []*inode
	inodes []*inode // those that the change affects
	pages  pageMap  // disk content that the change replaced
	// from and to are the directory entries that a change of names has removed and added.
	from, to entry
	// undo must take the disk and the inodes from its arguments, because it is also applied to copies of them.
	undo func(d *Disk, r *record, lost *cluster.LostData) error
	// inDevice marks a direct overwrite, which has no undo function. It is not metadata, but is kept in the journal
	// because committing a later record makes it durable. So does every sync.
	inDevice bool
	// blank has the pages that the change has deallocated, and that held only zeros. They are not in pages.
	blank pageSet
	// sizeOnly marks a change of a file's size from sizeBefore to size, for data that is still in the page cache.
	sizeOnly         bool
	sizeBefore, size int64
}

// directoryMoves is a key for all moves of a directory to another parent. Losing only some of them could leave a loop.
var directoryMoves = &inode{}

// log adds a record to the journal.
func (d *Disk) log(r *record) {
	r.time, r.created = d.tick(), time.Now()
	for _, n := range r.inodes {
		n.changed = r.time
		n.records++
		if d.rules.XFS && n.content != nil && !r.inDevice { // its fdatasync skips only changes of times
			n.content.mapped = r.time
		}
	}
	for _, dir := range []*inode{r.from.dir, r.to.dir} {
		if dir != nil && d.rules.XFS {
			dir.changed = r.time
		}
	}
	d.journal = append(d.journal, r)
}

// logNames records a change of directory entries.
func (d *Disk) logNames(keys, inodes []*inode, from, to entry, undo func(d *Disk, r *record) error) {
	d.log(&record{keys: keys, inodes: inodes, from: from, to: to,
		undo: func(d *Disk, r *record, lost *cluster.LostData) error {
			lost.Names++
			return undo(d, r)
		}})
}

// logAttributes records a change of the mode, the owner, the times or the extended attributes of an inode.
func (d *Disk) logAttributes(n *inode, undo func(path string) error) {
	if n.content != nil {
		n.content.forgetEarlierEnds()
	}
	d.log(&record{keys: []*inode{n}, inodes: []*inode{n}, undo: func(d *Disk, r *record, lost *cluster.LostData) error {
		lost.Attributes++
		return undo(d.path(r.inodes[0]))
	}})
}

// commit makes the records of an inode durable up to a time, along with all records that they depend on.
func (d *Disk) commit(n *inode, until uint64) {
	count := 0
	for count < len(d.journal) && d.journal[count].time <= until {
		count++
	}
	if !d.rules.POSIX {
		d.commitPrefix(count)
		return
	}
	keys := keySet{n: true}
	for i, r := range slices.Backward(d.journal[:count]) {
		if keys.overlaps(r) {
			keys.add(r)
			d.retire(r)
			d.journal[i] = nil
		}
	}
	d.journal = slices.DeleteFunc(d.journal, func(r *record) bool { return r == nil })
}

// commitPrefix makes the oldest records durable.
func (d *Disk) commitPrefix(count int) {
	for _, r := range d.journal[:count] {
		d.retire(r)
	}
	clear(d.journal[:count])
	d.journal = d.journal[count:]
}

// retire discards the undo information of a record.
func (d *Disk) retire(r *record) {
	d.pages.free(r.pages)
	if r.sizeOnly {
		r.inodes[0].content.expose(r.size)
	}
	for _, n := range r.inodes {
		n.records--
		d.unpin(n)
	}
}

type keySet map[*inode]bool

func (s keySet) overlaps(r *record) bool {
	return slices.ContainsFunc(r.keys, func(key *inode) bool { return s[key] })
}

func (s keySet) add(r *record) {
	for _, key := range r.keys {
		s[key] = true
	}
}
