// Package pebblefs stores a Pebble database on the disk of a [host.Host], so that a simulated power loss discards
// whatever the database has not synced.
package pebblefs

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"coup/host"
)

// New returns a file system on disk, for use as pebble.Options.FS.
func New(disk host.Disk) vfs.FS { return files{disk} }

type files struct{ disk host.Disk }

// Methods that a host.Disk cannot support return vfs.ErrUnsupported. Pebble then does without them, or copies a file
// instead of linking it.

func (f files) open(name string, flag int) (vfs.File, error) {
	opened, err := f.disk.OpenFile(name, flag, 0o644)
	if err != nil {
		return nil, err
	}
	return &file{File: opened, name: name}, nil
}

// Create implements vfs.FS.
func (f files) Create(name string, _ vfs.DiskWriteCategory) (vfs.File, error) {
	return f.open(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC)
}

// Open implements vfs.FS.
func (f files) Open(name string, _ ...vfs.OpenOption) (vfs.File, error) {
	return f.open(name, os.O_RDONLY)
}

// OpenReadWrite implements vfs.FS.
func (f files) OpenReadWrite(name string, _ vfs.DiskWriteCategory, _ ...vfs.OpenOption) (vfs.File, error) {
	return f.open(name, os.O_RDWR|os.O_CREATE)
}

// OpenDir implements vfs.FS.
func (f files) OpenDir(name string) (vfs.File, error) { return f.open(name, os.O_RDONLY) }

// ReuseForWrite implements vfs.FS.
func (f files) ReuseForWrite(from, to string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if err := f.disk.Rename(from, to); err != nil {
		return nil, err
	}
	return f.OpenReadWrite(to, category)
}

// Link implements vfs.FS.
func (files) Link(string, string) error { return vfs.ErrUnsupported }

// Remove implements vfs.FS.
func (f files) Remove(name string) error { return f.disk.Remove(name) }

// RemoveAll implements vfs.FS.
func (f files) RemoveAll(name string) error {
	within, err := f.disk.ReadDir(name)
	if err == nil {
		for _, each := range within {
			if err := f.RemoveAll(path.Join(name, each)); err != nil {
				return err
			}
		}
	}
	if err = f.disk.Remove(name); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// Rename implements vfs.FS.
func (f files) Rename(from, to string) error { return f.disk.Rename(from, to) }

// MkdirAll implements vfs.FS.
func (f files) MkdirAll(name string, perm os.FileMode) error { return f.disk.MkdirAll(name, perm) }

// Lock implements vfs.FS. It does nothing, because a node's disk is not shared.
func (files) Lock(string) (io.Closer, error) { return io.NopCloser(nil), nil }

// List implements vfs.FS.
func (f files) List(name string) ([]string, error) { return f.disk.ReadDir(name) }

// Stat implements vfs.FS.
func (f files) Stat(name string) (vfs.FileInfo, error) {
	if _, err := f.disk.ReadDir(name); err == nil {
		return info{name: name, directory: true}, nil
	}
	opened, err := f.Open(name)
	if err != nil {
		return nil, err
	}
	defer opened.Close()
	return opened.Stat()
}

// PathBase implements vfs.FS.
func (files) PathBase(name string) string { return path.Base(name) }

// PathJoin implements vfs.FS.
func (files) PathJoin(parts ...string) string { return path.Join(parts...) }

// PathDir implements vfs.FS.
func (files) PathDir(name string) string { return path.Dir(name) }

// GetDiskUsage implements vfs.FS.
func (files) GetDiskUsage(string) (vfs.DiskUsage, error) { return vfs.DiskUsage{}, vfs.ErrUnsupported }

// Unwrap implements vfs.FS.
func (files) Unwrap() vfs.FS { return nil }

type file struct {
	host.File
	name string
}

// Stat implements vfs.File.
func (f *file) Stat() (vfs.FileInfo, error) {
	at, err := f.Seek(0, io.SeekCurrent)
	if err != nil {
		return nil, err
	}
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return nil, err
	}
	_, err = f.Seek(at, io.SeekStart)
	return info{name: f.name, size: size}, err
}

// SyncData implements vfs.File.
func (f *file) SyncData() error { return f.Sync() }

// SyncTo implements vfs.File.
func (f *file) SyncTo(int64) (fullSync bool, err error) { return true, f.Sync() }

// Preallocate implements vfs.File.
func (*file) Preallocate(int64, int64) error { return nil }

// Prefetch implements vfs.File.
func (*file) Prefetch(int64, int64) error { return nil }

// Fd implements vfs.File.
func (*file) Fd() uintptr { return vfs.InvalidFd }

type info struct {
	name      string
	size      int64
	directory bool
}

func (i info) Name() string { return path.Base(i.name) }
func (i info) Size() int64  { return i.size }
func (i info) IsDir() bool  { return i.directory }
func (info) ModTime() time.Time {
	return time.Time{}
}
func (info) Sys() any               { return nil }
func (info) DeviceID() vfs.DeviceID { return vfs.DeviceID{} }
func (i info) Mode() fs.FileMode {
	if i.directory {
		return fs.ModeDir | 0o755
	}
	return 0o644
}
