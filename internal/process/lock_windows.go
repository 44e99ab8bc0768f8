package process

import (
	"errors"
	"os"

	"golang.org/x/sys/windows"
)

// Lock locks an open file until it is closed or the process exits. Other processes can still read the file.
func Lock(f *os.File) error {
	return lock(f, windows.LOCKFILE_EXCLUSIVE_LOCK)
}

// Locked reports whether another process has locked the file.
func Locked(f *os.File) bool {
	return errors.Is(lock(f, 0), windows.ERROR_LOCK_VIOLATION)
}

// lock locks one byte far beyond the end of the file, because Windows does not let other processes read a locked range.
func lock(f *os.File, how uint32) error {
	return windows.LockFileEx(windows.Handle(f.Fd()), how|windows.LOCKFILE_FAIL_IMMEDIATELY, 0, 1, 0,
		&windows.Overlapped{OffsetHigh: 1 << 30})
}

// IsContended reports whether Lock failed because the file is locked already.
func IsContended(err error) bool { return errors.Is(err, windows.ERROR_LOCK_VIOLATION) }
