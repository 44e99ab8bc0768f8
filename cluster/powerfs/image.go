//go:build linux

package powerfs

import (
	"errors"
	"hash/maphash"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"syscall"

	"coup/cluster/crashpoint"
	"coup/cluster/disktrace"
)

// Image implements disktrace.Replay. It copies the disk with its undo log, and applies the power loss to the copy.
func (r *Replay) Image(into disktrace.Image, position int64, crash disktrace.Crash) (image disktrace.Image, err error) {
	dir := into.Dir
	c, trash, loses := newCopier(), dir+".removed", crash.Mode != crashpoint.Process
	image = disktrace.Image{Dir: dir, Files: map[string]disktrace.File{}, Copies: c.copies}
	c.earlier, c.hash = into.Copies, r.hash
	defer func() {
		if err = errors.Join(err, os.RemoveAll(trash)); err != nil {
			_ = os.RemoveAll(dir)
		}
	}()
	if err = r.advance(position); err != nil {
		return image, err
	}
	if err = c.copyTree(dir, r.disk.backing); err == nil && loses {
		err = c.copyTree(trash, r.disk.trash)
	}
	if err == nil && loses {
		d := r.disk.clone(dir, trash)
		var chance *rand.Rand
		switch crash.Mode {
		case crashpoint.Names:
			d.commitPrefix(len(d.journal))
		case crashpoint.Torn:
			if chance = rand.New(rand.NewPCG(crash.Seed, 0)); r.inodes[crash.Syncing] != nil {
				d.torn = r.inodes[crash.Syncing].number
			}
		}
		image.Lost, err = d.undo(chance)
	}
	if err == nil {
		err = addFiles(image, ".", func(file string, copied uint64) (uint64, error) {
			if loses && r.isUnsynced(c.sources[copied]) {
				delete(c.copies, path.Clean(file)) // the clock may be too coarse to show the change
				return hashFile(file)
			}
			return r.hash(file, c.sources[copied])
		})
	}
	return image, err
}

// clone returns a disk with the same undo log, for copies of the backing directory and the trash. It can only be used
// to undo changes, and only while d stays as it is.
func (d *Disk) clone(backing, trash string) *Disk {
	c := &Disk{backing: backing, trash: trash, rules: d.rules, clock: d.clock, cutOnce: d.cutOnce, pages: d.pages,
		inodes: map[uint64]*inode{}, dirty: map[*inode]bool{}}
	c.pages.borrowed = true
	copies := map[*inode]*inode{nil: nil, directoryMoves: directoryMoves}
	var copyOf func(*inode) *inode
	copyOf = func(n *inode) *inode {
		if known, ok := copies[n]; ok {
			return known
		}
		twin := new(*n)
		copies[n], twin.links = twin, nil
		for _, link := range n.links {
			twin.links = append(twin.links, entry{copyOf(link.dir), link.name})
		}
		if n.content != nil {
			twin.content = new(*n.content)
			twin.content.dirty = maps.Clone(n.content.dirty)
		}
		return twin
	}
	copyAll := func(inodes []*inode) (twins []*inode) {
		for _, n := range inodes {
			twins = append(twins, copyOf(n))
		}
		return twins
	}
	for number, n := range d.inodes {
		c.inodes[number] = copyOf(n)
	}
	for _, r := range d.journal {
		twin := *r
		twin.keys, twin.inodes = copyAll(r.keys), copyAll(r.inodes)
		twin.from.dir, twin.to.dir = copyOf(r.from.dir), copyOf(r.to.dir)
		c.journal = append(c.journal, &twin)
	}
	return c
}

// A contentHash is the hash of a file's content after the change at a certain time.
type contentHash struct{ changed, hash uint64 }

// isUnsynced reports whether a power loss may change the inode with a number.
func (r *Replay) isUnsynced(number uint64) bool {
	n := r.disk.inodes[number]
	if n == nil || n.content == nil {
		return n != nil && n.records > 0
	}
	return n.records > 0 || len(n.content.dirty) > 0 || n.content.size != n.content.diskSize
}

// hash returns the hash of the inode with the number source, given its path or that of a copy.
func (r *Replay) hash(file string, source uint64) (uint64, error) {
	var changed uint64
	if n := r.disk.inodes[source]; n != nil && n.content != nil {
		changed = n.changed
	}
	if known, ok := r.hashes[source]; ok && known.changed == changed {
		return known.hash, nil
	}
	hash, err := hashFile(file)
	if err == nil {
		r.hashes[source] = contentHash{changed, hash}
	}
	return hash, err
}

// hashFile returns a hash of a file's data that does not tell holes from zeros.
func hashFile(file string) (sum uint64, err error) {
	err = eachDataRun(file, func(data []byte, offset int64) error {
		for i := 0; i < len(data); i += pageSize {
			page := maphash.Bytes(disktrace.Seed, data[i:min(i+pageSize, len(data))])
			sum += maphash.Comparable(disktrace.Seed, [...]uint64{page, uint64(offset) + uint64(i)})
		}
		return nil
	})
	return sum, err
}

// addFiles adds a file, or a directory with all that it contains, to image.Files.
func addFiles(image disktrace.Image, name string, hash func(file string, number uint64) (uint64, error)) error {
	file := image.Dir + "/" + name
	var stat syscall.Stat_t
	if err := syscall.Lstat(file, &stat); err != nil {
		return err
	}
	var f disktrace.File
	var text string
	err := eachXattr(file, func(name string, value []byte) error {
		f.Attributes += maphash.Comparable(disktrace.Seed, [...]string{name, string(value)})
		return nil
	})
	if err != nil {
		return err
	}
	switch stat.Mode & syscall.S_IFMT {
	case syscall.S_IFREG:
		f.Content, err = hash(file, stat.Ino)
	case syscall.S_IFLNK:
		text, err = os.Readlink(file)
	case syscall.S_IFDIR:
		var entries []os.DirEntry
		entries, err = os.ReadDir(file)
		stat.Size = 0
		for _, e := range entries {
			f.Content += maphash.String(disktrace.Seed, e.Name())
			err = errors.Join(err, addFiles(image, path.Join(name, e.Name()), hash))
		}
	}
	f.Attributes += maphash.String(disktrace.Seed, text) +
		maphash.Comparable(disktrace.Seed, [...]int64{int64(stat.Mode), int64(stat.Uid), int64(stat.Gid), stat.Size})
	image.Files[name] = f
	return err
}
