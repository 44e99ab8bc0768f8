//go:build linux

package tree

import (
	"os"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// pipeBytes is how much a node can log without waiting for coup.
const pipeBytes = 256 << 10

// An output copies what a node prints to its log. The node gets a pipe and not the file, because a script that
// redirects to /dev/stderr would truncate the file, and erase the crashes in it.
type output struct {
	pipe syscall.RawConn
	log  *os.File

	mu     sync.Mutex // keeps the bytes in order
	buffer [32 << 10]byte
}

// openOutput returns the file for a node to write to. The copying ends when all its holders have closed it.
func openOutput(path string) (*output, *os.File, error) {
	log, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, nil, err
	}
	reader, writer, err := os.Pipe()
	if err != nil {
		_ = log.Close()
		return nil, nil, err
	}
	_, _ = unix.FcntlInt(writer.Fd(), unix.F_SETPIPE_SZ, pipeBytes) // the default size works too
	o := &output{log: log}
	o.pipe, _ = reader.SyscallConn() // it fails only for nil
	go func() {
		defer log.Close()
		defer reader.Close()
		_ = o.pipe.Read(func(pipe uintptr) bool {
			for {
				if n, err := o.move(pipe); n <= 0 {
					return err != unix.EAGAIN
				}
			}
		})
	}()
	return o, writer, nil
}

// flush copies everything that the node has written so far.
func (o *output) flush() {
	_ = o.pipe.Control(func(pipe uintptr) { // a closed pipe has been copied
		for moved, n := 0, 1; moved < pipeBytes && n > 0; moved += n {
			n, _ = o.move(pipe)
		}
	})
}

// move copies one buffer without blocking.
func (o *output) move(pipe uintptr) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	n, err := unix.Read(int(pipe), o.buffer[:])
	if n > 0 {
		_, _ = o.log.Write(o.buffer[:n]) // on a full disk, the run's own records fail too
	}
	return n, err
}
