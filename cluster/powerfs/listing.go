//go:build linux

package powerfs

import (
	"context"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
)

// A listing is an open directory. It hides the Fsyncdir method of go-fuse's stream, so that syncs reach node.Fsync.
type listing struct {
	directoryReader
	stream fs.DirStream
	disk   *Disk
}

type directoryReader interface {
	fs.FileReaddirenter
	fs.FileSeekdirer
}

func (n *node) OpendirHandle(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	n.disk.mu.Lock()
	defer n.disk.mu.Unlock()
	n.disk.noteRead(n.inode)
	stream, errno := fs.NewLoopbackDirStream(n.disk.path(n.inode))
	if errno != 0 {
		return nil, 0, errno
	}
	l := &listing{stream.(directoryReader), stream, n.disk}
	n.disk.listings[l] = true
	return l, 0, 0
}

// Releasedir implements fs.FileReleasedirer.
func (l *listing) Releasedir(context.Context, uint32) {
	l.disk.mu.Lock()
	defer l.disk.mu.Unlock()
	delete(l.disk.listings, l)
	l.stream.Close()
}
