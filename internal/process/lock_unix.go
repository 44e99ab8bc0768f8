//go:build unix

package process

import (
	"errors"
	"os"
	"syscall"
)

// Lock locks an open file until it is closed or the process exits. Other processes can still read the file.
func Lock(f *os.File) error { return syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) }

// Locked reports whether another process has locked the file.
func Locked(f *os.File) bool {
	return errors.Is(syscall.Flock(int(f.Fd()), syscall.LOCK_SH|syscall.LOCK_NB), syscall.EWOULDBLOCK)
}

// IsContended reports whether Lock failed because the file is locked already.
func IsContended(err error) bool { return errors.Is(err, syscall.EWOULDBLOCK) }
