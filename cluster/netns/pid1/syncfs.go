//go:build linux

package pid1

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"runtime"
	"syscall"
	"unsafe"
)

// The kernel does not pass sync(2) and syncfs(2) to a FUSE file system. So a seccomp filter hands these calls to the
// first process, which tells the file system by setting an extended attribute.
//
// The constants are spelled out because importing golang.org/x/sys/unix would delay this package's init.

type architecture struct {
	audit                          uint32
	seccomp, syncfs, syncFileRange uintptr
	audit32, syncfs32              uint32 // for 32-bit programs
}

// sync32 is the number of sync for 32-bit programs, on both architectures.
const sync32 = 36

var architectures = map[string]architecture{
	"amd64": {0xc000003e, 317, 306, 277, 0x40000003, 344},
	"arm64": {0xc00000b7, 277, 267, 84, 0x40000028, 373},
}

const (
	setModeFilter = 1
	// SPEC_ALLOW keeps older kernels from slowing the node down with speculation mitigations.
	flagSpecAllow, flagNewListener, flagWaitKillable = 1 << 2, 1 << 3, 1 << 5
	returnAllow, returnNotify                        = 0x7fff0000, 0x7fc00000
	ioctlReceive, ioctlSend                          = 0xc0502100, 0xc0182101
	responseContinue                                 = 1

	// ownSyncfs is an extra argument by which this process passes its own filter.
	ownSyncfs = 0x636f7570
)

// The instructions of a filter, and the offsets in struct seccomp_data.
const (
	load    = syscall.BPF_LD | syscall.BPF_W | syscall.BPF_ABS
	equals  = syscall.BPF_JMP | syscall.BPF_JEQ | syscall.BPF_K
	hasBits = syscall.BPF_JMP | syscall.BPF_JSET | syscall.BPF_K
	ret     = syscall.BPF_RET | syscall.BPF_K

	callOffset, archOffset, argumentsOffset = 0, 4, 16
)

var allow, notify = syscall.SockFilter{Code: ret, K: returnAllow}, syscall.SockFilter{Code: ret, K: returnNotify}

// loadArgument loads the lower half of an argument.
func loadArgument(index int) syscall.SockFilter {
	return syscall.SockFilter{Code: load, K: uint32(argumentsOffset + 8*index)}
}

// notification is struct seccomp_notif.
type notification struct {
	id         uint64
	pid, flags uint32
	call, arch uint32
	_          uint64
	args       [6]uint64
}

// response is struct seccomp_notif_resp.
type response struct {
	id    uint64
	value int64
	errno int32 // negative
	flags uint32
}

// intercept installs the filter for all processes that the calling thread starts from now on. Unless attribute is
// empty, sync and syncfs then reach the file system that is mounted on dir. Unless writes is nil, it sees the calls
// that change files. ownProc reports whether /proc belongs to this PID namespace.
func intercept(dir, attribute string, ownProc bool, writes *writeWatch) error {
	arch, ok := architectures[runtime.GOARCH]
	if !ok {
		return errors.ErrUnsupported
	}
	filter := []syscall.SockFilter{{Code: load, K: archOffset}}
	if attribute != "" {
		filter = append(filter, []syscall.SockFilter{
			{Code: equals, K: arch.audit32, Jf: 5},
			{Code: load, K: callOffset},
			{Code: equals, K: sync32, Jt: 1},
			{Code: equals, K: arch.syncfs32, Jf: 1},
			notify,
			allow,
		}...)
	}
	filter = append(filter, []syscall.SockFilter{{Code: equals, K: arch.audit, Jt: 1}, allow,
		{Code: load, K: callOffset}}...)
	filter = append(filter, signalFilter...)
	if writes != nil {
		filter = append(filter, writes.filter()...)
	}
	if attribute != "" {
		filter = append(filter, []syscall.SockFilter{
			{Code: equals, K: syscall.SYS_SYNC, Jt: 3},
			{Code: equals, K: uint32(arch.syncfs), Jf: 3},
			loadArgument(1),
			{Code: equals, K: ownSyncfs, Jt: 1},
			notify,
		}...)
	}
	filter = append(filter, allow)
	program := syscall.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	install := func(flags uintptr) (uintptr, syscall.Errno) {
		listener, _, errno := syscall.Syscall(arch.seccomp, setModeFilter, flags, uintptr(unsafe.Pointer(&program)))
		return listener, errno
	}
	listener, errno := install(flagSpecAllow | flagNewListener | flagWaitKillable)
	if errno == syscall.EINVAL { // before Linux 5.19
		listener, errno = install(flagSpecAllow | flagNewListener)
	}
	if errno != 0 {
		return errno
	}
	signals := &signalWatch{sent: map[int]map[int]bool{}}
	go func() {
		usesSync := false
		for {
			var n notification
			_, _, errno := syscall.Syscall(syscall.SYS_IOCTL, listener, ioctlReceive, uintptr(unsafe.Pointer(&n)))
			switch errno {
			case 0:
				if n.arch == arch.audit32 && n.call == sync32 {
					n.call = syscall.SYS_SYNC
				} else if n.arch == arch.audit32 {
					n.call = uint32(arch.syncfs)
				}
				switch n.call {
				case syscall.SYS_SYNC, uint32(arch.syncfs):
					usesSync = usesSync || n.call == syscall.SYS_SYNC
					go arch.serve(listener, n, dir, attribute, ownProc)
				case syscall.SYS_KILL, syscall.SYS_TKILL, syscall.SYS_TGKILL, syscall.SYS_RT_SIGQUEUEINFO,
					sysPidfdSendSignal:
					go signals.serve(listener, n, ownProc)
				default:
					go writes.serve(listener, n)
				}
			case syscall.EINTR:
			case syscall.ENOENT: // a signal has interrupted some call, and sync cannot report that
				if usesSync {
					go arch.sync(dir, attribute)
				}
			default:
				_ = syscall.Close(int(listener)) // the calls now fail, and do not hang
				return
			}
		}
	}()
	return nil
}

// serve handles one intercepted call. A syncfs of another file system goes on to the kernel, and so does sync once the
// node's own file system is synced. If the file system of a descriptor cannot be determined, both are synced: that may
// hide a bug, but ignoring the call would lose durable data.
func (a architecture) serve(listener uintptr, n notification, dir, attribute string, ownProc bool) {
	r := response{id: n.id, flags: responseContinue}
	var mounted, target syscall.Stat_t
	err := errors.ErrUnsupported
	if ownProc && syscall.Stat(dir, &mounted) == nil {
		err = syscall.Stat(fmt.Sprintf("/proc/%d/fd/%d", n.pid, int32(n.args[0])), &target)
	}
	switch {
	case n.call == syscall.SYS_SYNC:
		_ = a.sync(dir, attribute) // sync reports no errors
	case err == syscall.ENOENT || err == nil && target.Dev != mounted.Dev:
	default:
		if r.errno = -int32(a.sync(dir, attribute)); err == nil || r.errno != 0 {
			r.flags = 0
		}
	}
	respond(listener, r)
}

func respond(listener uintptr, r response) {
	// This fails only if the caller is gone.
	_, _, _ = syscall.Syscall(syscall.SYS_IOCTL, listener, ioctlSend, uintptr(unsafe.Pointer(&r)))
}

// sync has the kernel write mapped pages to the file system, and then makes everything in it durable.
func (a architecture) sync(dir, attribute string) syscall.Errno {
	fd, err := syscall.Open(dir, syscall.O_DIRECTORY|syscall.O_CLOEXEC, 0)
	if err == nil {
		defer syscall.Close(fd)
		if _, _, errno := syscall.Syscall(a.syncfs, uintptr(fd), ownSyncfs, 0); errno != 0 {
			return errno
		}
		a.awaitWriteback(dir)
		err = syscall.Setxattr(dir, attribute, nil, 0)
	}
	errno, _ := err.(syscall.Errno)
	return errno
}

// awaitWriteback waits until the kernel has passed the mapped pages of all files under dir to the file system. On FUSE,
// syncfs only starts that. Errors are ignored, because the program may remove files in the meantime.
func (a architecture) awaitWriteback(dir string) {
	const writeAndWait = 7 // SYNC_FILE_RANGE_WRITE_AND_WAIT
	_ = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return nil
		}
		if fd, err := syscall.Open(path, syscall.O_RDONLY|syscall.O_CLOEXEC|syscall.O_NONBLOCK, 0); err == nil {
			_, _, _ = syscall.Syscall6(a.syncFileRange, uintptr(fd), 0, 0, writeAndWait, 0, 0)
			_ = syscall.Close(fd)
		}
		return nil
	})
}
