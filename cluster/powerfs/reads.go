//go:build linux

package powerfs

import (
	"maps"
	"path"

	"coup/cluster/disktrace"
)

// reads tracks what a program has seen of the files that the disk had before its first mount.
type reads struct {
	paths   disktrace.Reads
	files   []string // the paths of the regular files that were read, and of those that were missing
	removed map[string]bool
}

// TrackReads enables Reads. It must precede Serve.
func (d *Disk) TrackReads() {
	d.reads = &reads{paths: disktrace.Reads{".": false}, removed: map[string]bool{}}
}

// Reads returns the paths that the program has looked up or read. It omits those inside a directory that the program
// has removed without reading any file in it, or looking for one in vain.
func (d *Disk) Reads() disktrace.Reads {
	d.mu.Lock()
	defer d.mu.Unlock()
	paths, discarded := maps.Clone(d.reads.paths), maps.Clone(d.reads.removed)
	for _, file := range d.reads.files {
		for dir := path.Dir(file); dir != "."; dir = path.Dir(dir) {
			delete(discarded, dir)
		}
	}
	for name := range paths {
		if discarded[name] {
			paths[name] = false
		}
		for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
			if discarded[dir] {
				delete(paths, name)
			}
		}
	}
	return paths
}

// noteLookup notes the lookup of an entry, and returns the origin of an inode that it finds for the first time.
func (d *Disk) noteLookup(e entry) (origin string) {
	if d.reads == nil || e.dir.origin == "" {
		return ""
	}
	origin = path.Join(e.dir.origin, e.name)
	if _, known := d.reads.paths[origin]; !known {
		d.reads.paths[origin] = false
	}
	return origin
}

// noteRead notes that a file is read or a directory is listed.
func (d *Disk) noteRead(n *inode) {
	if d.reads == nil || n.origin == "" || d.reads.paths[n.origin] {
		return
	}
	if d.reads.paths[n.origin] = true; !n.isDir() {
		d.reads.files = append(d.reads.files, n.origin)
	}
}

// noteMissing notes that the program has looked for an entry that does not exist.
func (d *Disk) noteMissing(e entry) {
	if d.reads != nil && e.dir.origin != "" {
		d.reads.files = append(d.reads.files, path.Join(e.dir.origin, e.name))
	}
}

func (d *Disk) noteRemoval(dir *inode) {
	if d.reads != nil && dir.origin != "" {
		d.reads.removed[dir.origin] = true
	}
}
