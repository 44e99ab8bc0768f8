package memory

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"syscall"
	"time"

	disks "coup/cluster/disk"
)

// maxFileSize bounds the memory that a copy of a sparse file takes.
const maxFileSize = 4 << 30

var (
	errNegativeOffset = errors.New("negative offset")
	errWriteAtAppend  = errors.New("os: invalid use of WriteAt on file opened with O_APPEND")
)

// A file is an open file or directory. The mutex of its disk guards it.
type file struct {
	disk     *Disk
	inode    *inode
	name     string
	flag     int
	position int64
	closed   bool
	// failedSyncs is the value of inode.failedSyncs at the open, or at the last fsync of this file.
	failedSyncs int
}

func (f *file) readable() bool { return f.flag&os.O_WRONLY == 0 }
func (f *file) writable() bool { return f.flag&(os.O_WRONLY|os.O_RDWR) != 0 }

func (f *file) call(op DiskOp) DiskCall {
	return DiskCall{Op: op, Path: f.inode.path(), Dir: f.inode.isDir()}
}

// Read implements [io.Reader].
func (f *file) Read(b []byte) (int, error) {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	n, err := f.read(b, f.position)
	f.position += int64(n)
	return n, err
}

// ReadAt implements [io.ReaderAt].
func (f *file) ReadAt(b []byte, offset int64) (int, error) {
	if offset < 0 {
		return 0, pathError("readat", f.name, errNegativeOffset)
	}
	if len(b) == 0 {
		return 0, nil
	}
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	n, err := f.read(b, offset)
	if err == nil && n < len(b) {
		err = io.EOF
	}
	return n, err
}

func (f *file) read(b []byte, offset int64) (int, error) {
	switch {
	case f.closed:
		return 0, pathError("read", f.name, fs.ErrClosed)
	case len(b) == 0:
		return 0, nil
	case !f.readable():
		return 0, pathError("read", f.name, syscall.EBADF)
	case f.inode.isDir():
		return 0, pathError("read", f.name, syscall.EISDIR)
	}
	if errno := f.disk.faults.Read(); errno != 0 {
		return 0, pathError("read", f.name, errno)
	}
	if offset >= f.inode.cached.size {
		return 0, io.EOF
	}
	return f.inode.cached.readAt(b, offset), nil
}

// Write implements [io.Writer].
func (f *file) Write(b []byte) (int, error) { return f.write(b, -1) }

// WriteAt implements [io.WriterAt].
func (f *file) WriteAt(b []byte, offset int64) (int, error) {
	switch {
	case f.flag&os.O_APPEND != 0:
		return 0, errWriteAtAppend
	case offset < 0:
		return 0, pathError("writeat", f.name, errNegativeOffset)
	case len(b) == 0:
		return 0, nil
	}
	return f.write(b, offset)
}

// write writes at an offset, or at the file's position if the offset is negative.
func (f *file) write(b []byte, offset int64) (int, error) {
	n, err := f.writeToCache(b, offset)
	if n > 0 && f.flag&os.O_SYNC != 0 {
		if err := f.sync(); err != nil {
			return 0, pathError("write", f.name, err)
		}
	}
	return n, pathError("write", f.name, err)
}

func (f *file) writeToCache(b []byte, offset int64) (int, error) {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	err := f.disk.prepare(func() (call DiskCall, err error) {
		switch {
		case f.closed:
			err = fs.ErrClosed
		case !f.writable():
			err = syscall.EBADF
		case len(b) > 0:
			call = f.call(OpWrite)
		}
		return call, err
	})
	if err != nil || len(b) == 0 {
		return 0, err
	}
	sequential, length := offset < 0, int64(len(b))
	if sequential {
		if offset = f.position; f.flag&os.O_APPEND != 0 {
			offset = f.inode.cached.size
		}
	}
	if offset > maxFileSize-length {
		return 0, syscall.EFBIG
	}
	fits, errno := f.disk.faults.Write(length, offset+length-f.inode.cached.size)
	if fits < length {
		err = cmp.Or(errno, syscall.ENOSPC)
	}
	f.disk.write(f.inode, b[:fits], offset)
	if sequential && fits > 0 {
		f.position = offset + fits
	}
	return int(fits), err
}

// Seek implements [io.Seeker].
func (f *file) Seek(offset int64, whence int) (int64, error) {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	if f.closed {
		return 0, pathError("seek", f.name, fs.ErrClosed)
	}
	switch whence {
	case io.SeekStart:
	case io.SeekCurrent:
		offset += f.position
	case io.SeekEnd:
		offset += f.inode.cached.size
	default:
		offset = -1
	}
	if offset < 0 {
		return 0, pathError("seek", f.name, syscall.EINVAL)
	}
	f.position = offset
	return offset, nil
}

// Truncate implements [host.File].
func (f *file) Truncate(size int64) error {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	err := f.disk.prepare(func() (call DiskCall, err error) {
		switch {
		case f.closed:
			err = fs.ErrClosed
		case size < 0 || !f.writable():
			err = syscall.EINVAL
		case size > maxFileSize:
			err = syscall.EFBIG
		}
		return f.call(OpTruncate), err
	})
	if err == nil {
		f.disk.truncate(f.inode, size)
	}
	return pathError("truncate", f.name, err)
}

// Sync implements [host.File].
func (f *file) Sync() error { return pathError("sync", f.name, f.sync()) }

func (f *file) sync() error {
	d := f.disk
	d.mu.Lock()
	defer d.mu.Unlock()
	if f.closed {
		return fs.ErrClosed
	}
	call := f.call(OpSync)
	err := d.callHook(call)
	d.finishFlushes()
	needed, pending := d.needsSync(f.inode), d.beginSync(f.inode)
	if err == nil {
		err = d.waitForDevice(call.Path, needed)
	}
	if err != nil {
		f.inode.failSync(pending)
	} else {
		d.finishSync(f.inode, pending)
	}
	// Linux reports a failed writeback once to each descriptor that was open, because all of them have lost writes.
	if err == nil && f.failedSyncs != f.inode.failedSyncs {
		err = syscall.EIO
	}
	f.failedSyncs = f.inode.failedSyncs
	return err
}

// waitForDevice takes the time of an fsync and applies the disk's faults to it. d.mu must be held, and is released
// meanwhile.
func (d *Disk) waitForDevice(name string, writes bool) error {
	faults, takes := d.faults, time.Duration(0)
	if writes && d.maxSyncTime > 0 {
		takes = time.Duration(d.random.Int64N(int64(d.maxSyncTime)))
	}
	d.mu.Unlock()
	defer d.mu.Lock()
	if takes > 0 {
		time.Sleep(takes)
		d.mu.Lock()
		faults = d.faults // the node may have died meanwhile
		d.mu.Unlock()
	}
	if errno := faults.Sync(name, writes, d.tear); errno == disks.PowerGoes {
		return syscall.EIO
	} else if errno != 0 {
		return errno
	}
	if writes {
		d.mu.Lock()
		before := d.beforeSync
		d.beforeSync = nil
		d.mu.Unlock()
		if before != nil {
			before()
		}
	}
	return nil
}

// Close implements [io.Closer].
func (f *file) Close() error {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	if f.closed {
		return pathError("close", f.name, fs.ErrClosed)
	}
	f.closed = true
	f.disk.flushOnClose(f.inode)
	return nil
}
