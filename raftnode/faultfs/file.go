package faultfs

import (
	"errors"
	"io/fs"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A file is a handle to an inode. Only ReadAt is safe for concurrent use.
type file struct {
	fs       *FS
	inode    *inode
	name     string // the name that it was opened with
	position int64
	writable bool
	closed   bool
}

var _ vfs.File = (*file)(nil)

var errReadOnly = errors.New("faultfs: the file is open for reading only")

func (h *file) Read(p []byte) (int, error) {
	n, err := h.ReadAt(p, h.position)
	h.position += int64(n)
	if n > 0 {
		err = nil
	}
	return n, err
}

func (h *file) ReadAt(p []byte, offset int64) (int, error) {
	if _, err := h.fs.disk.attempt(reading, h.name, len(p)); err != nil {
		return 0, err
	}
	return h.inode.readAt(p, offset)
}

func (h *file) Write(p []byte) (int, error) {
	n, err := h.WriteAt(p, h.position)
	h.position += int64(n)
	return n, err
}

func (h *file) WriteAt(p []byte, offset int64) (int, error) {
	if !h.writable {
		return 0, errReadOnly
	}
	taken, failure := h.fs.disk.attempt(writing, h.name, len(p))
	n, err := h.inode.writeAt(p[:taken], offset)
	if err == nil {
		err = failure
	}
	return n, err
}

func (h *file) Sync() error { return h.fs.disk.sync(h.name, h.inode, h.inode.sync) }

func (h *file) SyncData() error { return h.Sync() }

// SyncTo does nothing. That is allowed, because it guarantees nothing unless it reports a full sync.
func (h *file) SyncTo(int64) (fullSync bool, err error) { return false, nil }

// Close closes the handle, and keeps any unsynced data.
func (h *file) Close() error {
	h.fs.mu.Lock()
	defer h.fs.mu.Unlock()
	if h.closed {
		return fs.ErrClosed
	}
	h.closed = true
	h.inode.handles--
	h.fs.release(h.inode)
	return nil
}

func (h *file) Stat() (vfs.FileInfo, error) {
	info, err := h.inode.reader.Stat()
	if err != nil {
		return nil, err
	}
	return fileInfo{info, h.inode.length()}, nil
}

func (h *file) Preallocate(int64, int64) error { return nil }

func (h *file) Prefetch(int64, int64) error { return nil }

// Fd hides the base's file descriptor, which would bypass the buffer.
func (h *file) Fd() uintptr { return vfs.InvalidFd }

// fileInfo reports a size that includes unsynced data.
type fileInfo struct {
	vfs.FileInfo
	size int64
}

func (i fileInfo) Size() int64 { return i.size }

// directory is a directory handle whose syncs are subject to disk faults.
type directory struct {
	vfs.File
	name string
	disk *Disk
}

func (d *directory) Sync() error { return d.disk.sync(d.name, nil, d.File.Sync) }

func (d *directory) SyncData() error { return d.disk.sync(d.name, nil, d.File.SyncData) }
