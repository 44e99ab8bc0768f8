// Package faultfs is a file system for tests that loses unsynced data when its process is killed. Writes stay in
// process memory until fsync, so SIGKILL loses the same data as a power failure would. It wraps a base file system,
// which holds the durable data.
//
// Nothing is flushed in the background. Unsynced data survives closing a file, and is visible through all of its
// handles. Only file content is buffered: create, link, rename and remove take effect immediately, as if the directory
// were synced each time. Hard links are recognized only if they were made through this FS.
//
// An FS returned by NewBreakable also supports injecting disk faults while it is in use; see Faults.
package faultfs

import (
	"io"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// FS implements vfs.FS. It is safe for concurrent use.
type FS struct {
	base vfs.FS
	disk *Disk // nil if faults cannot be injected

	mu     sync.Mutex
	inodes map[string]*inode // by name; files that are open, have unsynced data, or have several names
}

var _ vfs.FS = (*FS)(nil)

// New wraps base. While the FS is in use, nothing else may write to the same files in base.
func New(base vfs.FS) *FS {
	return &FS{base: base, inodes: make(map[string]*inode)}
}

// NewBreakable is like New, but also returns a Disk for injecting faults. After a torn write, end is called with a
// description of it, and should terminate the process. If end returns, the write fails.
func NewBreakable(base vfs.FS, end func(torn string)) (*FS, *Disk) {
	f := New(base)
	f.disk = &Disk{end: end, changed: make(chan struct{})}
	return f, f.disk
}

// Create implements vfs.FS. The empty file is durable immediately.
func (f *FS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if _, err := f.disk.attempt(making, name, 0); err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	created, err := f.base.Create(name, category)
	if err != nil {
		return nil, err
	}
	if err := created.Close(); err != nil {
		return nil, err
	}
	f.unlink(name)
	return f.open(name, category, true)
}

// Open implements vfs.FS.
func (f *FS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	info, err := f.base.Stat(name)
	if err != nil {
		return nil, err
	}
	if info.IsDir() {
		return f.directory(name, func() (vfs.File, error) { return f.base.Open(name, opts...) })
	}
	return f.open(name, vfs.WriteCategoryUnspecified, false, opts...)
}

// OpenReadWrite implements vfs.FS.
func (f *FS) OpenReadWrite(name string, category vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.open(name, category, true, opts...)
}

// open returns a handle for the named file. The file must exist unless write is true.
func (f *FS) open(name string, category vfs.DiskWriteCategory, write bool, opts ...vfs.OpenOption) (vfs.File, error) {
	n, err := f.inode(name, category, write)
	if err != nil {
		return nil, err
	}
	n.handles++
	h := &file{fs: f, inode: n, name: name, writable: write}
	for _, opt := range opts {
		opt.Apply(h)
	}
	return h, nil
}

// inode returns the named file's inode, and starts tracking the file if necessary.
func (f *FS) inode(name string, category vfs.DiskWriteCategory, write bool) (*inode, error) {
	name = filepath.Clean(name)
	n := f.inodes[name]
	if n != nil && (n.writer != nil || !write) {
		return n, nil
	}
	var writer, reader vfs.File
	var err error
	if write {
		if writer, err = f.base.OpenReadWrite(name, category); err != nil {
			return nil, err
		}
	}
	if n != nil {
		n.mu.Lock()
		n.writer = writer
		n.mu.Unlock()
		return n, nil
	}
	if reader, err = f.base.Open(name); err == nil {
		n, err = newInode(reader, writer)
	}
	if err != nil {
		closeAll(reader, writer)
		return nil, err
	}
	f.inodes[name] = n
	return n, nil
}

// unlink removes a name from its inode.
func (f *FS) unlink(name string) {
	name = filepath.Clean(name)
	if n := f.inodes[name]; n != nil {
		delete(f.inodes, name)
		n.names--
		f.release(n)
	}
}

// release stops tracking a file that is not open, and is either deleted or has one name and no unsynced data.
func (f *FS) release(n *inode) {
	switch {
	case n.handles > 0, n.names > 1, n.names == 1 && !n.isClean():
		return
	}
	maps.DeleteFunc(f.inodes, func(_ string, other *inode) bool { return other == n })
	n.close()
}

// Link implements vfs.FS.
func (f *FS) Link(oldname, newname string) error {
	if _, err := f.disk.attempt(making, newname, 0); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.base.Link(oldname, newname); err != nil {
		return err
	}
	n, err := f.inode(oldname, vfs.WriteCategoryUnspecified, false)
	if err != nil {
		return err
	}
	n.names++
	f.inodes[filepath.Clean(newname)] = n
	return nil
}

// Rename implements vfs.FS. Unsynced data moves with the file.
func (f *FS) Rename(oldname, newname string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.rename(oldname, newname)
}

func (f *FS) rename(oldname, newname string) error {
	if err := f.base.Rename(oldname, newname); err != nil {
		return err
	}
	oldname, newname = filepath.Clean(oldname), filepath.Clean(newname)
	if oldname == newname {
		return nil
	}
	f.unlink(newname)
	for _, name := range f.under(oldname) {
		f.inodes[newname+strings.TrimPrefix(name, oldname)] = f.inodes[name]
		delete(f.inodes, name)
	}
	return nil
}

// under returns the tracked names that equal name or are below it.
func (f *FS) under(name string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(f.inodes)), func(other string) bool {
		return other != name && !strings.HasPrefix(other, name+string(filepath.Separator))
	})
}

// ReuseForWrite implements vfs.FS.
func (f *FS) ReuseForWrite(oldname, newname string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.rename(oldname, newname); err != nil {
		return nil, err
	}
	return f.open(newname, category, true)
}

// Remove implements vfs.FS.
func (f *FS) Remove(name string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.base.Remove(name); err != nil {
		return err
	}
	f.unlink(name)
	return nil
}

// RemoveAll implements vfs.FS.
func (f *FS) RemoveAll(name string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	err := f.base.RemoveAll(name)
	for _, below := range f.under(filepath.Clean(name)) {
		if _, gone := f.base.Stat(below); gone != nil {
			f.unlink(below)
		}
	}
	return err
}

// Stat implements vfs.FS.
func (f *FS) Stat(name string) (vfs.FileInfo, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	info, err := f.base.Stat(name)
	if n := f.inodes[filepath.Clean(name)]; n != nil && err == nil {
		return fileInfo{info, n.length()}, nil
	}
	return info, err
}

// OpenDir implements vfs.FS.
func (f *FS) OpenDir(name string) (vfs.File, error) {
	return f.directory(name, func() (vfs.File, error) { return f.base.OpenDir(name) })
}

func (f *FS) directory(name string, open func() (vfs.File, error)) (vfs.File, error) {
	d, err := open()
	if err != nil || f.disk == nil {
		return d, err
	}
	return &directory{d, name, f.disk}, nil
}

// MkdirAll implements vfs.FS.
func (f *FS) MkdirAll(dir string, perm fs.FileMode) error {
	if _, err := f.disk.attempt(making, dir, 0); err != nil {
		return err
	}
	return f.base.MkdirAll(dir, perm)
}

// Lock implements vfs.FS.
func (f *FS) Lock(name string) (io.Closer, error) { return f.base.Lock(name) }

// List implements vfs.FS.
func (f *FS) List(dir string) ([]string, error) { return f.base.List(dir) }

// PathBase implements vfs.FS.
func (f *FS) PathBase(path string) string { return f.base.PathBase(path) }

// PathJoin implements vfs.FS.
func (f *FS) PathJoin(elem ...string) string { return f.base.PathJoin(elem...) }

// PathDir implements vfs.FS.
func (f *FS) PathDir(path string) string { return f.base.PathDir(path) }

// GetDiskUsage implements vfs.FS. It reports the base's usage, so unsynced data takes no space.
func (f *FS) GetDiskUsage(path string) (vfs.DiskUsage, error) { return f.base.GetDiskUsage(path) }

// Unwrap implements vfs.FS.
func (f *FS) Unwrap() vfs.FS { return f.base }
