//go:build linux

package pid1

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
)

// A Watch receives the paths that a node opens for writing, creates, renames or removes, also if the call then fails.
// It does not see openat2, io_uring or 32-bit programs.
type Watch struct {
	// Data is the node's data directory. A path in it is reported only once, because it matters only if it leads
	// elsewhere through a symbolic link.
	Data string
	// Mirrors lists directories whose entries coup has mounted there. The node can remove and rename them all the same.
	Mirrors []string
	// Active is called once the node is being watched, which needs seccomp and a /proc of its own.
	Active func()
	// Writes gets an absolute path, whose symbolic links are not resolved. The node waits if it takes long.
	Writes func(path string)
	// Uses, unless nil, also gets the paths that the node reads or looks up, before Writes does. That slows the node down.
	Uses func(path string, use Use)
	// Opens, unless nil, also gets each path outside Data that is opened for writing, and the size of its earlier content.
	Opens func(path string, size int64)
}

// watchVariable is the environment variable that holds Watch.Data and Watch.Mirrors, one per line.
const watchVariable = "COUP_PID1_WATCH"

// usesVariable is set if Watch.Uses is.
const usesVariable = "COUP_PID1_USES"

// writeFlags are the flags with which opening a file may change it.
const writeFlags = syscall.O_WRONLY | syscall.O_RDWR | syscall.O_CREAT

// A pathUse is what a call does with a path.
type pathUse int

const (
	opens      pathUse = iota // the next argument has the flags
	creates                   // nothing, if it exists
	changes                   // nothing, unless it exists
	unlinks                   // like changes
	removesDir                // like changes
	replaces                  // whether or not it exists
	binds                     // like creates, but the argument is a socket address
	looksUp                   // nothing
	locks                     // nothing, and the argument is a descriptor
)

// A pathArgument describes an argument of a watched call.
type pathArgument struct {
	call  uint32
	index int
	use   pathUse
	at    bool // the previous argument is the directory to which it is relative
}

func pathArguments() []pathArgument {
	// These are openat, mkdirat, mknodat, unlinkat, fchmodat, fchownat, symlinkat, linkat, renameat, renameat2, truncate
	// and bind.
	common := func(n ...uint32) []pathArgument {
		return []pathArgument{{n[0], 1, opens, true}, {n[1], 1, creates, true}, {n[2], 1, creates, true},
			{n[3], 1, unlinks, true}, {n[4], 1, changes, true}, {n[5], 1, changes, true}, {n[6], 2, creates, true},
			{n[7], 3, creates, true}, {n[8], 1, changes, true}, {n[8], 3, replaces, true}, {n[9], 1, changes, true},
			{n[9], 3, replaces, true}, {n[10], 0, changes, false}, {n[11], 1, binds, false}}
	}
	if runtime.GOARCH == "arm64" {
		return common(56, 34, 33, 35, 53, 54, 36, 37, 38, 276, 45, 200)
	}
	const open, rename, mkdir, rmdir, creat, link, unlink, symlink, chmod, chown = 2, 82, 83, 84, 85, 86, 87, 88, 90, 92
	return append(common(257, 258, 259, 263, 268, 260, 266, 265, 264, 316, 76, 49), []pathArgument{
		{open, 0, opens, false}, {rename, 0, changes, false}, {rename, 1, replaces, false}, {mkdir, 0, creates, false},
		{rmdir, 0, removesDir, false}, {creat, 0, replaces, false}, {link, 1, creates, false}, {unlink, 0, unlinks, false},
		{symlink, 1, creates, false}, {chmod, 0, changes, false}, {chown, 0, changes, false}}...)
}

// A writeWatch is the side of a Watch that runs in the init process.
type writeWatch struct {
	data      string
	mirrors   []string
	uses      bool
	arguments []pathArgument
	begun     chan struct{} // closed once coup expects its messages

	mu       sync.Mutex
	reported map[string]bool // paths in data, and uses
	unread   map[string]int  // inotify descriptors by path; see awaitsRead
}

// maxRemembered bounds writeWatch.reported.
const maxRemembered = 4096

// newWriteWatch returns nil if the node is not to be watched, or cannot be.
func newWriteWatch(ownProc bool) *writeWatch {
	data, uses := os.Getenv(watchVariable), os.Getenv(usesVariable) != ""
	os.Unsetenv(usesVariable)
	if os.Unsetenv(watchVariable); data == "" || !ownProc {
		return nil
	}
	dirs := strings.Split(data, "\n")
	w := &writeWatch{data: dirs[0], mirrors: dirs[1:], arguments: pathArguments(), begun: make(chan struct{}),
		reported: map[string]bool{}, uses: uses}
	if uses {
		w.arguments = append(w.arguments, lookupArguments()...)
	}
	return w
}

// begin starts the reports. w may be nil.
func (w *writeWatch) begin() {
	if w != nil {
		sendMessage("%c", watching)
		close(w.begun)
	}
}

// filter returns instructions that expect the number of the call to be loaded, and leave it loaded.
func (w *writeWatch) filter() (filter []syscall.SockFilter) {
	for _, a := range w.arguments {
		then := []syscall.SockFilter{notify}
		if a.call == syscall.SYS_FCNTL {
			then = lockFilter()
		} else if a.use == opens && !w.uses {
			then = []syscall.SockFilter{loadArgument(a.index + 1),
				{Code: hasBits, K: writeFlags, Jf: 1}, notify, allow}
		}
		filter = append(append(filter, syscall.SockFilter{Code: equals, K: a.call, Jf: uint8(len(then))}), then...)
	}
	return filter
}

// serve reports the paths of a call, and lets the kernel perform it unchanged, unless it renames a mirrored entry.
func (w *writeWatch) serve(listener uintptr, n notification) {
	r := response{id: n.id, flags: responseContinue}
	defer func() { respond(listener, r) }()
	if isOwnThread(n.pid) {
		return
	}
	var mirrored []string
	for _, a := range w.arguments {
		if a.call != n.call {
			continue
		}
		if path, changed := w.report(a, n); changed && w.isMirrored(path) {
			if mirrored = append(mirrored, path); a.removes(path, n) {
				unmount(path)
			}
		}
	}
	if len(mirrored) == 2 && renameMounted(mirrored[0], mirrored[1], n) { // no other call changes two paths
		r.flags = 0
	}
}

// report sends the messages about an argument. It returns its path, and whether it was reported as a write.
func (w *writeWatch) report(a pathArgument, n notification) (path string, changed bool) {
	process := fmt.Sprint("/proc/", n.pid)
	name, base := ".", fmt.Sprint(process, "/fd/", int32(n.args[0]))
	if a.use != locks {
		name = a.read(process, n)
		base = a.base(process, name, n)
	}
	dir, err := os.Readlink(base)
	if name == "" || err != nil {
		return "", false
	}
	<-w.begun
	path = filepath.Join(dir, name)
	use := a.useBy(n)
	if w.uses && use == Reads && w.awaitsRead(path, n.args[a.index+1]) {
		use = Appends
	}
	if w.uses && use != 0 && w.isNew(string(rune(use))+path) {
		sendMessage("%c%c%s", using, use, path)
	}
	switch {
	case a.use == looksUp, a.use == locks, a.use == opens && n.args[a.index+1]&writeFlags == 0:
	case strings.HasPrefix(path+"/", w.data+"/"):
		// Looking at the data directory would count as a read of the node, and hang while its disk is stalled.
		changed = w.isNew(path)
	default:
		changed = a.affects(base+"/"+strings.TrimRight(name, "/"), path, n)
		if changed && a.use == opens {
			sendMessage("%c%d %s", opening, keptSize(path, n.args[a.index+1]), path)
		}
	}
	if changed {
		sendMessage("%c%s", writing, path)
	}
	return path, changed
}

// keptSize returns the size that a file will have once it is opened with the given flags.
func keptSize(path string, flags uint64) int64 {
	file, err := os.Stat(path)
	if err != nil || flags&syscall.O_TRUNC != 0 {
		return 0
	}
	return file.Size()
}

func (w *writeWatch) isNew(path string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.reported) == maxRemembered {
		clear(w.reported)
	}
	known := w.reported[path]
	w.reported[path] = true
	return !known
}

// read returns the argument from the memory of a process, or "".
func (a pathArgument) read(process string, n notification) string {
	memory, err := syscall.Open(process+"/mem", syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
	if err != nil {
		return ""
	}
	defer syscall.Close(memory)
	var buffer [1024]byte
	length, _ := syscall.Pread(memory, buffer[:], int64(n.args[a.index])) // it stops at the end of a mapping
	text := string(buffer[:max(length, 0)])
	if a.use == binds {
		var isUnix bool
		if text, isUnix = strings.CutPrefix(text[:min(uint32(len(text)), uint32(n.args[2]))], "\x01\x00"); !isUnix {
			return ""
		}
	}
	name, _, _ := strings.Cut(text, "\x00")
	return name
}

// base returns the link in /proc to the directory at which a name begins.
func (a pathArgument) base(process, name string, n notification) string {
	switch {
	case filepath.IsAbs(name):
		return process + "/root"
	case a.at && int32(n.args[a.index-1]) >= 0:
		return fmt.Sprint(process, "/fd/", int32(n.args[a.index-1]))
	}
	return process + "/cwd"
}

// affects reports whether the call would change a file of the machine. theirs leads to it as the caller sees it, and
// ours as this process does. They differ below a mount of the caller's own.
func (a pathArgument) affects(theirs, ours string, n notification) bool {
	parent, _ := filepath.Split(theirs)
	theirDir, err := os.Stat(parent)
	ourDir, missing := os.Stat(filepath.Dir(ours))
	if err != nil || missing != nil || !os.SameFile(theirDir, ourDir) {
		return false
	}
	switch file, err := os.Stat(theirs); {
	case a.use == opens && err == nil:
		return file.Mode().IsRegular()
	case a.use == opens:
		return n.args[a.index+1]&syscall.O_CREAT != 0
	default:
		return a.use == replaces || (a.use == creates || a.use == binds) == (err != nil)
	}
}
