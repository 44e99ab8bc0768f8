package procwatch

import (
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"maps"
	"runtime"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// An event is a struct proc_event. For a fork, Thread and Process identify the parent.
type event struct {
	Kind, _         uint32
	_               uint64
	Thread, Process uint32
	// Data holds the thread and the process of a fork's child, a thread's new name, or the wait status of an exit.
	Data name
}

// The values of event.Kind.
const (
	forked   = 0x1
	executed = 0x2
	renamed  = 0x200
	exited   = 0x80000000
)

// A name is the name of a thread, padded with zeros.
type name [16]byte

func (e event) number(i int) uint32 { return binary.NativeEndian.Uint32(e.Data[4*i:]) }

// A feed assigns events to trees. It keeps nothing about other processes.
type feed struct {
	socket syscall.RawConn

	mu       sync.Mutex
	names    map[name]*Tree
	starters map[uint32]*Tree   // by the thread that is starting the tree
	members  map[uint32]*member // by PID
}

func newFeed() *feed {
	return &feed{names: map[name]*Tree{}, starters: map[uint32]*Tree{}, members: map[uint32]*member{}}
}

// A member is a process of a tree.
type member struct {
	tree *Tree
	// init marks an init process that has yet to start the main program, and main that program.
	init, main bool
	threads    map[uint32]bool
	// name is that of its program, and ancestor the nearest known one above it. Either may be empty.
	name, ancestor string
}

// Died receives a death. process describes the program and its parent, as far as they lived long enough to be read.
type Died func(signal syscall.Signal, process string)

// A Tree is the descendants of a main program. The methods of a nil Tree do nothing.
type Tree struct {
	feed *feed
	died Died
	// The feed's mutex guards the following fields.
	identified bool // the kernel has reported the thread that starts it
	incomplete bool
}

// Start watches the init process that start creates on the calling thread. died is called for each descendant that a
// signal kills, and with 0 for one that exits with an error, except for the first one, which is the main program. It
// must not block. Start always calls start, and returns nil if the kernel reports no events.
func Start(start func(), died Died) *Tree {
	t := &Tree{feed: shared(), died: died}
	if t.feed == nil {
		start()
		return nil
	}
	t.adopt(start)
	return t
}

// adopt adds the processes that start creates. A thread in a PID namespace does not know the ID by which events refer
// to it, so it takes a unique name meanwhile, which is an event too.
func (t *Tree) adopt(start func()) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var own, unique name
	copy(unique[:len(unique)-1], "coup-"+rand.Text())
	f := t.feed
	f.update(func() { f.names[unique] = t })
	prctl(unix.PR_GET_NAME, &own)
	prctl(unix.PR_SET_NAME, &unique)
	start()
	prctl(unix.PR_SET_NAME, &own)
	f.update(func() {
		delete(f.names, unique)
		maps.DeleteFunc(f.starters, func(_ uint32, other *Tree) bool { return other == t })
		t.incomplete = t.incomplete || !t.identified
	})
}

func prctl(option uintptr, n *name) {
	_, _, _ = unix.Syscall(unix.SYS_PRCTL, option, uintptr(unsafe.Pointer(n)), 0) // the missing event shows a failure
}

// Attach is like [Start] for a main program that is running. list returns the PIDs of its tree.
func Attach(main int, list func() []int, died Died) *Tree {
	t := &Tree{feed: shared(), died: died}
	if t.feed == nil || inherited != nil {
		return nil
	}
	t.feed.update(func() {
		for _, pid := range list() {
			t.feed.add(uint32(pid), member{tree: t, main: pid == main, name: nameOf(uint32(pid))})
		}
	})
	return t
}

// Flush reports the deaths so far. It returns whether those are all.
func (t *Tree) Flush() (complete bool) {
	if t != nil {
		t.feed.update(func() { complete = !t.incomplete })
	}
	return complete
}

// Close reports the deaths so far, and ignores later ones.
func (t *Tree) Close() {
	if t != nil {
		t.feed.update(func() { maps.DeleteFunc(t.feed.members, func(_ uint32, m *member) bool { return m.tree == t }) })
	}
}

// update calls change with the mutex held, after the events so far.
func (f *feed) update(change func()) {
	f.flush()
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
}

func (f *feed) add(pid uint32, m member) {
	m.threads = map[uint32]bool{pid: true}
	f.members[pid] = &m
}

// overflowed notes that the kernel has dropped events.
func (f *feed) overflowed() {
	for _, m := range f.members {
		m.tree.incomplete = true
	}
}

func (f *feed) handle(e event) {
	switch m := f.members[e.Process]; {
	case e.Kind == renamed && f.names[e.Data] != nil:
		f.starters[e.Thread], f.names[e.Data].identified = f.names[e.Data], true
	case e.Kind == forked:
		f.fork(e, m)
	case e.Kind == executed && m != nil:
		m.name = nameOf(e.Process)
	case e.Kind == exited && m != nil:
		// Each thread exits with the status of its process, and the first thread need not be the last to exit.
		status := syscall.WaitStatus(e.number(0))
		if delete(m.threads, e.Thread); len(m.threads) == 0 || status.Signaled() {
			delete(f.members, e.Process)
		}
		if status.Signaled() && !m.main {
			m.tree.died(status.Signal(), m.describe())
		} else if status != 0 && !m.main {
			m.tree.died(0, m.describe())
		}
	}
}

// fork handles a new thread or process. parent is nil if that is in no tree.
func (f *feed) fork(e event, parent *member) {
	switch thread, pid := e.number(0), e.number(1); {
	case thread != pid:
		if m := f.members[pid]; m != nil {
			m.threads[thread] = true
		}
	case f.starters[e.Thread] != nil:
		f.add(pid, member{tree: f.starters[e.Thread], init: true, main: true})
	case parent != nil:
		child := member{tree: parent.tree, main: parent.init}
		if !parent.init {
			child.name = parent.name
			child.ancestor = cmp.Or(parent.name, parent.ancestor)
		}
		f.add(pid, child)
		parent.init = false
	default: // the PID may belong to a member whose exit was dropped
		delete(f.members, pid)
	}
}
