package nodelog

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"coup/internal/procwatch"
)

// discoverEvery is the time between two searches for new log files.
const discoverEvery = time.Second

// A Recorder writes the further logs of a node, from one start to its exit. After Watch, it is safe for
// concurrent use.
type Recorder struct {
	dir       string
	stop      chan struct{}
	processes func() []string
	failed    sync.Once
	starting  atomic.Bool // its server does not listen yet
	first     bool        // it is the node's first start

	mu       sync.Mutex
	files    *follower // nil once it is closed
	children *procwatch.Tree
	dropped  bool
}

// NewRecorder returns a Recorder that writes below kept, the node's directory. It copies what is written from now on to
// the log files below the roots, and the whole of those that were created after since.
func NewRecorder(kept string, since time.Time, roots ...string) *Recorder {
	r := &Recorder{dir: filepath.Join(kept, Dir), stop: make(chan struct{}), processes: func() []string { return nil }}
	r.files = &follower{kept: kept, roots: roots, since: since, open: map[fileID]*source{},
		announced: map[string]int64{}}
	r.files.discover(nil)
	return r
}

// Watch records until Close. children must report to Died, and may be nil. processes returns the /proc directories of
// the node's processes.
func (r *Recorder) Watch(children *procwatch.Tree, processes func() []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	_ = os.MkdirAll(r.dir, 0o755) // Gaps reports a failure
	if r.children, r.processes = children, processes; children != nil {
		appendTo(r.dir, KernelFile, nil)
	}
	go func() {
		for tick := time.Tick(discoverEvery); ; {
			select {
			case <-tick:
				r.Flush(true)
			case <-r.stop:
				return
			}
		}
	}()
}

// Died records that a signal has killed a child process, if that signal means a crash. The signal 0 stands for an
// exit with an error, with which a signal handler may end a crash.
func (r *Recorder) Died(s syscall.Signal) {
	if s != 0 && r.starting.Load() && (r.first || r.hasRecorded(Probed+unix.SignalName(s))) {
		r.record(Probed, s)
	}
	r.record(Died, s)
	if s == 0 {
		r.failed.Do(func() { appendTo(r.dir, KernelFile, []byte(Failed+"\n")) })
	}
}

func (r *Recorder) hasRecorded(event string) bool {
	events, _ := os.ReadFile(filepath.Join(r.dir, KernelFile)) // without it, the death counts as a crash
	return strings.Contains(string(events), event)
}

// Starting notes that the node's server does not listen yet. Call it before any process is watched. A child that dies
// then in the first start, and likewise in later ones, may be a probe of the start script. One that dies only in a
// later start depends on the node's data.
func (r *Recorder) Starting(first bool) {
	r.first = first
	r.starting.Store(true)
}

// Listening ends the period that Starting began.
func (r *Recorder) Listening() {
	r.Flush(false)
	r.starting.Store(false)
}

// WatchedFromStart records that no process has run before the kernel began to report to Died.
func (r *Recorder) WatchedFromStart() { appendTo(r.dir, KernelFile, []byte(Watched+"\n")) }

// Opens takes a file that the node is about to open for writing, and its size. If it is a log, the rest is copied.
func (r *Recorder) Opens(path string, size int64) {
	if !isLogName(path) && !datedSuffix.MatchString(path) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.files != nil {
		r.files.announce(path, size)
	}
}

// ParentSent records that a process has sent such a signal to its child.
func (r *Recorder) ParentSent(s syscall.Signal) {
	if r.record(ParentSent, s); r.children == nil { // the file would otherwise claim to list all deaths
		appendTo(r.dir, KernelFile, []byte(Incomplete+"\n"))
	}
}

// Raised records that a process has sent itself a signal that ParentSent has recorded only for other processes.
func (r *Recorder) Raised(s syscall.Signal) { r.record(Raised, s) }

func (r *Recorder) record(event string, s syscall.Signal) {
	for _, crash := range Signals {
		if crash.Number == int(s) {
			appendTo(r.dir, KernelFile, []byte(event+crash.Name+"\n"))
		}
	}
}

// Flush records everything up to now. It looks for new log files only if discover is set, because that is slow.
func (r *Recorder) Flush(discover bool) {
	var processes []string
	if discover {
		processes = r.processes()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.files == nil {
		return
	}
	if r.children != nil && !r.children.Flush() && !r.dropped {
		r.dropped = true
		appendTo(r.dir, KernelFile, []byte(Incomplete+"\n"))
	}
	if discover {
		r.files.discover(processes)
	}
	r.files.copy()
}

// Close records the rest. Call it once, before a power loss discards the ends of the log files.
func (r *Recorder) Close() {
	close(r.stop)
	r.Flush(false)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.children.Close()
	r.files.discover(nil)
	r.files.copy()
	r.files.close()
	r.files = nil
}

// appendTo appends to a log. It ignores errors, because the run's own records fail too on a full disk.
func appendTo(dir, name string, text []byte) {
	_ = os.MkdirAll(dir, 0o755)
	if log, err := os.OpenFile(filepath.Join(dir, name), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644); err == nil {
		_, _ = log.Write(text)
		_ = log.Close()
	}
}
