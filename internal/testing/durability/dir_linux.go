package durability

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"unsafe"
)

// A Dir applies operations to a directory of a mounted file system.
type Dir struct {
	Path  string
	Files [Handles]*os.File
}

// Apply performs an operation with system calls. It needs a umask of at most 022, and does not support Syncfs,
// WriteInFsync and FailedFsync.
func (d *Dir) Apply(op Op) (err error) {
	const keepSize, punchHole = 1, 2 // flags of fallocate
	path, to, file := filepath.Join(d.Path, op.Path), filepath.Join(d.Path, op.To), d.Files[op.Handle]
	switch op.Kind {
	case Open, OpenTrunc, OpenSync, OpenDirect:
		flags := os.O_RDWR | os.O_CREATE |
			map[Kind]int{OpenTrunc: os.O_TRUNC, OpenSync: os.O_SYNC, OpenDirect: syscall.O_DIRECT}[op.Kind]
		// os.OpenFile would add the file to the runtime's poller, which can deadlock if this process also serves the
		// file system.
		fd, err := syscall.Open(path, flags|syscall.O_CLOEXEC, uint32(FileMode))
		d.Files[op.Handle] = os.NewFile(uintptr(fd), path)
		return err
	case Close:
		d.Files[op.Handle] = nil
		return file.Close()
	case Restart:
		return d.Close()
	case Write:
		_, err = file.WriteAt(pageAligned(op.Data()), op.Offset)
		return err
	case Truncate:
		return file.Truncate(op.Length)
	case Allocate:
		return syscall.Fallocate(int(file.Fd()), 0, op.Offset, op.Length)
	case PunchHole:
		return syscall.Fallocate(int(file.Fd()), keepSize|punchHole, op.Offset, op.Length)
	case Fsync:
		return file.Sync()
	case Fdatasync:
		return syscall.Fdatasync(int(file.Fd()))
	case FsyncDir:
		return syncDir(path, syscall.Fsync)
	case FdatasyncDir:
		return syncDir(path, syscall.Fdatasync)
	case Mkdir:
		return os.Mkdir(path, DirMode)
	case Remove:
		return os.Remove(path)
	case Rename, RenameDir:
		return os.Rename(path, to)
	case Link:
		return os.Link(path, to)
	case Chmod:
		return os.Chmod(path, op.Mode)
	}
	return errors.ErrUnsupported
}

// pageAligned returns a copy of data that starts at a page boundary, as O_DIRECT requires.
func pageAligned(data []byte) []byte {
	buffer := make([]byte, len(data)+pageSize)
	start := -uintptr(unsafe.Pointer(&buffer[0])) % pageSize
	return append(buffer[start:start], data...)
}

func syncDir(path string, sync func(fd int) error) error {
	fd, err := syscall.Open(path, syscall.O_DIRECTORY|syscall.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	return errors.Join(sync(fd), syscall.Close(fd))
}

// Close closes the files that are still open.
func (d *Dir) Close() (err error) {
	for i, file := range d.Files {
		if file != nil {
			err, d.Files[i] = errors.Join(err, file.Close()), nil
		}
	}
	return err
}
