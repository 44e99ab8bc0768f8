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

	"coup/cluster/procwatch"
)

const (
	copyEvery     = 100 * time.Millisecond // the time between two reads of the log files
	discoverEvery = time.Second            // and between two searches for new ones
)

// A Recorder writes the further logs of a node, from one start to its exit. After Watch, it is safe for
// concurrent use.
type Recorder struct {
	dir       string
	stop      chan struct{}
	opened    chan struct{} // has a value if there may be a file to read that Watch does not know of
	processes func() []string
	failed    sync.Once
	starting  atomic.Bool // its server does not listen yet
	start     int         // as in Entry

	mu       sync.Mutex
	files    *follower // nil once it is closed
	children *procwatch.Tree
	dropped  bool
}

// NewRecorder returns a Recorder that writes below kept, the node's directory. It copies what is written from now on to
// the log files below the roots, and the whole of those that were created after since. start is as in [Entry].
func NewRecorder(kept string, start int, since time.Time, roots ...string) *Recorder {
	r := &Recorder{dir: filepath.Join(kept, Dir), start: start, stop: make(chan struct{}),
		opened: make(chan struct{}, 1), processes: func() []string { return nil }}
	r.files = &follower{kept: kept, start: start, roots: roots, since: since, open: map[fileID]*source{},
		announced: map[string]int64{}, waiting: map[fileID]int64{}}
	r.files.discover(nil, allEntries)
	return r
}

// SetOptional names the log files of which a missing part is no loss, as in cluster.Traits.OptionalLogs. Call it before
// Watch.
func (r *Recorder) SetOptional(patterns []string) { r.files.optional = patterns }

// SetCopies sets a function that returns the location of the node's own version of a path, or "" if the node changes
// that path in place. Call it before Watch.
func (r *Recorder) SetCopies(copyOf func(path string) string) { r.files.copyOf = copyOf }

// Watch records until Close. children must report to Died, and may be nil. processes returns the /proc directories of
// the node's processes.
func (r *Recorder) Watch(children *procwatch.Tree, processes func() []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	_ = os.MkdirAll(r.dir, 0o755) // Gaps reports a failure
	if r.children, r.processes = children, processes; children != nil {
		r.note("")
	}
	go r.follow()
}

// follow copies the log files and searches for new ones, until Close.
func (r *Recorder) follow() {
	for searches := nextMultiple(discoverEvery); ; {
		var copies <-chan time.Time
		if r.hasFiles() {
			copies = nextMultiple(copyEvery)
		}
		select {
		case <-r.opened:
		case <-copies:
			r.flush(0)
		case <-searches:
			r.flush(maxEntries)
			searches = nextMultiple(discoverEvery)
		case <-r.stop:
			return
		}
	}
}

// nextMultiple fires at the next multiple of an interval, so that the process wakes up once for all its nodes.
func nextMultiple(interval time.Duration) <-chan time.Time {
	return time.After(time.Until(time.Now().Truncate(interval).Add(interval)))
}

// hasFiles reports whether any log file is followed or expected.
func (r *Recorder) hasFiles() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.files != nil && len(r.files.open)+len(r.files.announced) > 0
}

// wake makes follow notice a first file.
func (r *Recorder) wake() {
	select {
	case r.opened <- struct{}{}:
	default:
	}
}

// Died records that a signal has killed a child process, if that signal means a crash. The signal 0 stands for an
// exit with an error, with which a signal handler may end a crash.
func (r *Recorder) Died(s syscall.Signal, process string) {
	if s != 0 && r.starting.Load() && (r.start == 1 || r.hasRecorded(Probed+unix.SignalName(s))) {
		r.record(Probed, s)
	}
	if process == "" {
		r.record(Died, s)
	} else {
		r.record(Died, s, Named+process+"\n")
	}
	if s == 0 {
		r.failed.Do(func() { r.note(Failed + "\n") })
	}
}

func (r *Recorder) hasRecorded(event string) bool {
	events, _ := os.ReadFile(filepath.Join(r.dir, KernelFile)) // without it, the death counts as a crash
	return strings.Contains(string(events), event)
}

// Starting notes that the node's server does not listen yet. Call it before any process is watched. A child that dies
// then in the first start, and likewise in later ones, may be a probe of the start script. One that dies only in a
// later start depends on the node's data.
func (r *Recorder) Starting() {
	r.starting.Store(true)
}

// Listening ends the period that Starting began.
func (r *Recorder) Listening() {
	r.Flush(false)
	r.starting.Store(false)
}

// WatchedFromStart records that no process has run before the kernel began to report to Died.
func (r *Recorder) WatchedFromStart() { r.note(Watched + "\n") }

// Opens takes a file that the node is about to open for writing, and its size. If it is a log, the rest is copied.
func (r *Recorder) Opens(path string, size int64) {
	if !isLogName(path) && !datedSuffix.MatchString(path) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.files != nil {
		r.files.announce(path, size)
		r.wake()
	}
}

// ParentSent records that a process has sent such a signal to its child.
func (r *Recorder) ParentSent(s syscall.Signal) {
	if r.record(ParentSent, s); r.children == nil { // the file would otherwise claim to list all deaths
		r.note(Incomplete + "\n")
	}
}

// Raised records that a process has sent itself a signal that ParentSent has recorded only for other processes.
func (r *Recorder) Raised(s syscall.Signal) { r.record(Raised, s) }

func (r *Recorder) record(event string, s syscall.Signal, following ...string) {
	for _, crash := range Signals {
		if crash.Number == int(s) {
			r.note(event + crash.Name + "\n" + strings.Join(following, ""))
		}
	}
}

// Flush records everything up to now. It looks for new log files only if discover is set, because that is slow.
func (r *Recorder) Flush(discover bool) {
	if discover {
		r.flush(allEntries)
		r.wake()
	} else {
		r.flush(0)
	}
}

// flush looks for new log files among the given number of entries below each root.
func (r *Recorder) flush(entries int) {
	var processes []string
	if entries > 0 {
		processes = r.processes()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.files == nil {
		return
	}
	if r.children != nil && !r.children.Flush() && !r.dropped {
		r.dropped = true
		r.note(Incomplete + "\n")
	}
	if entries > 0 {
		r.files.discover(processes, entries)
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
	r.files.discover(nil, allEntries)
	r.files.copy()
	r.files.close()
	r.files = nil
}

// note appends to KernelFile. It ignores errors, because the run's own records fail too on a full disk.
func (r *Recorder) note(text string) {
	_ = Append(filepath.Dir(r.dir), Dir+"/"+KernelFile, r.start, text)
}
