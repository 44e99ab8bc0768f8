package procwatch

import (
	"encoding/binary"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"sync"

	"golang.org/x/sys/unix"
)

// variable holds the file descriptor of an inherited subscription.
const variable = "COUP_PROCESS_EVENTS"

const (
	connectorProc = 1 // CN_IDX_PROC and CN_VAL_PROC
	listen        = 1 // PROC_CN_MCAST_LISTEN
	// headerBytes is the size of struct nlmsghdr and struct cn_msg, which precede each payload.
	headerBytes = unix.NLMSG_HDRLEN + 20
	queueBytes  = 8 << 20
)

// subscribe returns a socket that receives the events. The kernel may ignore the request without an error.
func subscribe() (*os.File, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_CONNECTOR)
	if err != nil {
		return nil, err
	}
	if unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, queueBytes) != nil {
		_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, queueBytes) // an overflow is reported
	}
	request, _ := binary.Append(nil, binary.NativeEndian, struct { // its size is fixed
		unix.NlMsghdr
		Index, Value, _, _ uint32
		Length, _          uint16
		Operation          uint32
	}{Len: headerBytes + 4, Type: unix.NLMSG_DONE, Index: connectorProc, Value: connectorProc,
		Length: 4, Operation: listen})
	if err = unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: connectorProc}); err == nil {
		err = unix.Sendto(fd, request, 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK})
	}
	if err != nil {
		_ = unix.Close(fd)
		return nil, err
	}
	return os.NewFile(uintptr(fd), "process events"), nil
}

// Pass gives a command a subscription, if one is possible. The command must call [Inherit]. Call release once it has
// started.
func Pass(c *exec.Cmd) (release func()) {
	socket, err := subscribe()
	if err != nil {
		return func() {}
	}
	c.Env = append(c.Environ(), fmt.Sprintf("%s=%d", variable, 3+len(c.ExtraFiles)))
	c.ExtraFiles = append(c.ExtraFiles, socket)
	return func() { _ = socket.Close() }
}

var inherited *os.File

// Inherit takes the subscription of [Pass], if there is one. Call it before this process starts any other, or
// mounts /proc.
func Inherit() {
	if fd, err := strconv.Atoi(os.Getenv(variable)); err == nil && unix.SetNonblock(fd, true) == nil {
		unix.CloseOnExec(fd)
		_, _ = machineProc() // without it, processes have no names
		inherited = os.NewFile(uintptr(fd), "process events")
	}
	os.Unsetenv(variable)
}

// shared returns the feed of this process, or nil if the kernel sends it no events.
var shared = sync.OnceValue(func() *feed {
	socket := inherited
	if socket == nil {
		if socket, _ = subscribe(); socket == nil {
			return nil
		}
	}
	f := newFeed()
	f.socket, _ = socket.SyscallConn() // it fails only for nil
	probe := &Tree{feed: f}
	if probe.adopt(func() {}); !probe.identified {
		_ = socket.Close()
		return nil
	}
	go func() { _ = f.socket.Read(func(fd uintptr) bool { f.drain(fd); return false }) }()
	return f
})

// flush handles all events that have happened so far.
func (f *feed) flush() { _ = f.socket.Control(f.drain) }

func (f *feed) drain(fd uintptr) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var message [256]byte
	for {
		switch n, err := unix.Read(int(fd), message[:]); {
		case err == unix.ENOBUFS:
			f.overflowed()
		case err != nil:
			return
		case n > headerBytes:
			var e event
			if _, err := binary.Decode(message[headerBytes:n], binary.NativeEndian, &e); err == nil {
				f.handle(e)
			}
		}
	}
}
