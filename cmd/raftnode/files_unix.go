//go:build unix

package main

import "syscall"

// mostFiles returns the process's limit on open files, or 0 if it is unknown.
func mostFiles() uint64 {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return 0
	}
	return uint64(files.Cur)
}
