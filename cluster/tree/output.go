//go:build linux

package tree

import (
	"os"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"

	"coup/cluster/nodelog"
)

// pipeBytes is how much a node can log without waiting for coup.
const pipeBytes = 256 << 10

// An output copies what a node prints to its log. The node gets a pipe and not the file, because a script that
// redirects to /dev/stderr would truncate the file, and erase the crashes in it.
type output struct {
	log     *nodelog.Writer
	streams []stream
	// stdout and stderr are the files for the node. The copying ends when all their holders have closed them.
	stdout, stderr *os.File

	mu     sync.Mutex // keeps the bytes in order
	buffer [32 << 10]byte
}

// A stream is the end of a pipe or a terminal from which coup reads.
type stream struct {
	syscall.RawConn
	terminal bool
}

// openOutput begins to copy. If lineBuffered is set, stdout is a terminal where the machine has one, because most
// runtimes hold back what they print to anything else.
func openOutput(dir string, start int, lineBuffered bool) (*output, error) {
	log, err := nodelog.Open(dir, LogFile, start)
	if err != nil {
		return nil, err
	}
	pipe, writer, err := os.Pipe()
	if err != nil {
		_ = log.Close()
		return nil, err
	}
	_, _ = unix.FcntlInt(writer.Fd(), unix.F_SETPIPE_SZ, pipeBytes) // the default size works too
	o, readers := &output{log: log, stdout: writer, stderr: writer}, []*os.File{pipe}
	if lineBuffered {
		if terminal, stdout, err := openTerminal(); err == nil {
			o.stdout, readers = stdout, []*os.File{terminal, pipe}
		}
	}
	for _, reader := range readers {
		raw, _ := reader.SyscallConn() // it fails only for nil
		o.streams = append(o.streams, stream{raw, reader != pipe})
	}
	var copying sync.WaitGroup
	for i, s := range o.streams {
		copying.Go(func() {
			defer readers[i].Close()
			_ = s.Read(func(fd uintptr) bool {
				for {
					o.drain(o.streams[:i]) // a crash report must follow what was printed before it
					if n, err := o.move(fd, s.terminal); n <= 0 {
						return err != unix.EAGAIN
					}
				}
			})
		})
	}
	go func() {
		copying.Wait()
		_ = log.Close()
	}()
	return o, nil
}

// release closes this process's copies of the node's files.
func (o *output) release() { _, _ = o.stdout.Close(), o.stderr.Close() }

// flush copies everything that the node has written so far.
func (o *output) flush() { o.drain(o.streams) }

func (o *output) drain(streams []stream) {
	for _, s := range streams {
		_ = s.Control(func(fd uintptr) { // a closed stream has been copied
			for moved, n := 0, 1; moved < pipeBytes && n > 0; moved += n {
				n, _ = o.move(fd, s.terminal)
			}
		})
	}
}

// move copies one buffer without blocking.
func (o *output) move(fd uintptr, terminal bool) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	n, err := unix.Read(int(fd), o.buffer[:])
	if n > 0 {
		text := o.buffer[:n]
		if terminal {
			text = colors.ReplaceAll(text, nil)
		}
		_, _ = o.log.Write(text) // it records a failure
	}
	return n, err
}
