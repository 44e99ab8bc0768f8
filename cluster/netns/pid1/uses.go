//go:build linux

package pid1

import (
	"fmt"
	"os"
	"runtime"
	"syscall"
)

// A Use is a way in which a node uses a path.
type Use byte

// The uses. Each includes a call that fails.
const (
	Reads      Use = 'r' // opens a file or a directory for reading
	LooksUp    Use = 's' // learns whether it exists
	Appends    Use = 'a' // opens it for appending; Reads follows if it is also read
	Overwrites Use = 'w' // opens it, and discards its content
	Locks      Use = 'l'
)

// lookupArguments returns the arguments of the calls that are watched only for Watch.Uses.
func lookupArguments() []pathArgument {
	// These are fstatat, statx, faccessat and faccessat2.
	common := func(calls ...uint32) (all []pathArgument) {
		for _, call := range calls {
			all = append(all, pathArgument{call, 1, looksUp, true})
		}
		return append(all, pathArgument{call: syscall.SYS_FLOCK, use: locks},
			pathArgument{call: syscall.SYS_FCNTL, use: locks})
	}
	if runtime.GOARCH == "arm64" {
		return common(79, 291, 48, 439)
	}
	const stat, lstat, access = 4, 6, 21
	return append(common(262, 332, 269, 439),
		[]pathArgument{{stat, 0, looksUp, false}, {lstat, 0, looksUp, false}, {access, 0, looksUp, false}}...)
}

// lockFilter returns the instructions that pick the calls of fcntl that take a lock.
func lockFilter() []syscall.SockFilter {
	const setOFDLock, awaitOFDLock = 37, 38
	filter := []syscall.SockFilter{loadArgument(1)}
	for _, command := range []uint32{syscall.F_SETLK, syscall.F_SETLKW, setOFDLock, awaitOFDLock} {
		filter = append(filter, syscall.SockFilter{Code: equals, K: command, Jf: 1}, notify)
	}
	return append(filter, allow)
}

// isOwnThread reports whether a caller is a thread of this process that has inherited the filter. It makes no call that
// is watched.
func isOwnThread(pid uint32) bool {
	_, err := os.Readlink(fmt.Sprintf("/proc/1/task/%d/cwd", pid))
	return err == nil
}

// useBy returns how a call uses the argument, or 0 if it only changes the file.
func (a pathArgument) useBy(n notification) Use {
	switch flags := n.args[a.index+1]; {
	case a.use == locks:
		return Locks
	case a.use == replaces:
		return 0
	case a.use != opens, flags&syscall.O_EXCL != 0:
		return LooksUp
	case flags&syscall.O_TRUNC != 0:
		return Overwrites
	case flags&syscall.O_WRONLY == 0:
		return Reads
	case flags&syscall.O_APPEND != 0:
		return Appends
	}
	return 0
}
