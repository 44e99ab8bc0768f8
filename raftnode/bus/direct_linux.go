package bus

import (
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"
)

// direct is a connection that reads and writes with raw system calls, bypassing Go's scheduler. These calls never
// block, so the scheduler is not needed. With regular system calls, each would wake the runtime's monitor thread, which
// hands work to another thread during any write longer than 20 µs. That matters for an idle node, which does little but
// answer heartbeats; docs/node/design.md gives the savings.
type direct struct {
	*net.TCPConn
	raw syscall.RawConn
}

// directly wraps c as a direct connection if it is a TCP connection.
func directly(c net.Conn) net.Conn {
	tcp, is := c.(*net.TCPConn)
	if !is {
		return c
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return c
	}
	return &direct{tcp, raw}
}

// transfer makes one SYS_READ or SYS_WRITE call. again is true if the call would block.
func transfer(call, fd uintptr, p []byte) (n int, errno syscall.Errno, again bool) {
	for {
		r, _, errno := syscall.RawSyscall(call, fd, uintptr(unsafe.Pointer(unsafe.SliceData(p))), uintptr(len(p)))
		switch errno {
		case 0:
			return int(r), 0, false
		case syscall.EINTR:
		case syscall.EAGAIN:
			return 0, 0, true
		default:
			return 0, errno, false
		}
	}
}

func (c *direct) Read(p []byte) (n int, err error) {
	if len(p) == 0 {
		return 0, nil
	}
	var errno syscall.Errno
	err = c.raw.Read(func(fd uintptr) bool {
		var again bool
		n, errno, again = transfer(syscall.SYS_READ, fd, p)
		return !again
	})
	switch {
	case err != nil:
		return 0, err
	case errno != 0:
		return 0, os.NewSyscallError("read", errno)
	case n == 0:
		return 0, io.EOF
	}
	return n, nil
}

func (c *direct) Write(p []byte) (written int, err error) {
	if len(p) == 0 {
		return 0, nil
	}
	var errno syscall.Errno
	err = c.raw.Write(func(fd uintptr) bool {
		for written < len(p) {
			n, e, again := transfer(syscall.SYS_WRITE, fd, p[written:])
			if again {
				return false
			}
			if errno = e; e != 0 {
				return true
			}
			written += n
		}
		return true
	})
	if err == nil && errno != 0 {
		err = os.NewSyscallError("write", errno)
	}
	return written, err
}
