package crashpoint

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"math/rand/v2"
	"os"
	"regexp"
	"strings"
	"sync"
	"time"
)

const (
	// afterDelay is how long a node runs on after an armed call if it makes no further call.
	afterDelay = 20 * time.Millisecond
	// laterDelay is how long a node runs on in the mode Later.
	laterDelay = 150 * time.Millisecond
	// undoneDelay is how long a node runs on in the mode Undone.
	undoneDelay = 400 * time.Millisecond
	// logPoll is how often the log is read while a request waits and the node makes no call.
	logPoll = 10 * time.Millisecond
	// recoveryPoints is how many distinct points each start of the node may add to a report that has MaxClasses already,
	// so that a flood of generated names cannot hide those of the recovery. maxReported bounds the total.
	recoveryPoints, maxReported = 1000, 4 * MaxClasses
)

// A Decision specifies how the disk must handle a call.
type Decision int

// The decisions.
const (
	Proceed  Decision = iota
	Refuse            // fail the call with EIO
	PowerOff          // do not perform the call: the node has lost power
)

// A Watcher sees the calls and the log of one node, across restarts. It does nothing until its first Request. The zero
// Watcher is ready to use, and it is safe for concurrent use.
type Watcher struct {
	// Kill, unless nil, is called in a new goroutine at a hit in a mode that kills. It is needed where a blocked node
	// can keep coup from killing it, such as during a graceful stop. It must not apply any data loss itself unless it
	// uses TakeLoss.
	Kill func()
	// SeesReads is set if the disk calls Opened.
	SeesReads bool

	killing sync.WaitGroup

	mu      sync.Mutex
	on      bool
	names   namer
	log     logTail
	called  bool // there was a call since the last log line
	plan    Plan
	known   map[string]bool // the latest Plan.Known
	pattern *regexp.Regexp  // of plan.Pattern
	skipped map[string]int  // the points that have passed because of plan.Skip
	passing *Hit            // an armed point was passed, and the node is about to be stopped
	hit     *Hit
	signal  chan struct{} // closed at the hit
	held    chan struct{} // closed to release the calls blocked in the modes Fail and Hold; nil if none are
	stalled chan struct{} // closed to release the call blocked in the mode Stall; nil if none is
	loss    *Loss         // not yet applied to the disk
	dying   bool          // all calls block until the node is killed

	activity  map[string]int // see Report.Activity
	abandoned chan struct{}  // closed by Abandon
	sawStart  bool           // it has been on since the node started

	// These are returned by the next request that has a plan.
	seen        map[string]int
	dropped     int
	directories map[string]bool
	reserve     int // what is left of recoveryPoints
}

// A Loss specifies the data that a node loses when it is killed at a crash point.
type Loss struct {
	Mode   Mode
	Chance *rand.Rand // determines which data survives in Torn mode; nil in other modes
}

// Starting must be called before each start of the node. log is the file to which the node appends its output, or ""
// if there is none. The plan stays armed.
func (w *Watcher) Starting(log string) {
	w.mu.Lock()
	w.readLog()
	w.release()
	w.endStall()
	w.log.open(log)
	w.names, w.called, w.passing, w.loss, w.dying = namer{}, false, nil, nil, false
	w.sawStart, w.reserve = w.on, recoveryPoints
	w.mu.Unlock()
	w.killing.Wait() // or a late kill could hit the new process
}

// FlushLogWith makes the watcher call flush before it reads the log of the current start. A log that is copied from a
// pipe needs that, or a call could overtake a line that the node printed before it.
func (w *Watcher) FlushLogWith(flush func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.log.flush = flush
}

// Abandon turns watching off and lets all blocked calls proceed. It is for nodes that outlive coup, which can then no
// longer kill or release them.
func (w *Watcher) Abandon() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.on {
		close(w.abandoned)
	}
	w.release()
	w.endStall()
	w.on, w.passing, w.dying, w.loss = false, nil, false, nil
}

// Close closes the log.
func (w *Watcher) Close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.log.open("")
}

// TakeLoss returns the data loss of the latest hit, once. It returns nil if the node is not dying at a crash point.
func (w *Watcher) TakeLoss() *Loss {
	w.mu.Lock()
	defer w.mu.Unlock()
	loss := w.loss
	w.loss = nil
	return loss
}

// Call must be called before each call that changes the disk, without locks that a kill needs. It blocks while the node
// is stopped. power must be canceled when the node is killed. tear is called if the power is lost during this fsync.
func (w *Watcher) Call(power context.Context, c Call, tear func()) Decision {
	w.mu.Lock()
	if !w.on {
		w.mu.Unlock()
		return Proceed
	}
	// A log line cannot be blocked, but reading the log first puts lines and calls in their exact order.
	w.readLog()
	switch hit := w.passing; {
	case hit == nil:
	case hit.Mode == Undone && (c.Op == SyncDir || c.SavesNames) && c.CannotWait:
		w.stop(hit)
	case hit.Mode == Undone && (c.Op == SyncDir || c.SavesNames):
		w.holdBack(power, hit)
	case !hit.Mode.runsOn():
		w.stop(hit)
	}
	decision, stalled := Proceed, chan struct{}(nil)
	if !w.dying {
		w.noteDirectoryCall(c)
		point := w.names.name(c)
		w.called = true
		if c.Op != Fsync && c.Op != SyncDir {
			w.countActivity(point)
		}
		w.count(point)
		if mode := w.armed(point, operand(point)); mode != "" && w.skips(point) {
			w.plan.Skip--
			addCounts(&w.skipped, map[string]int{point: 1})
		} else if mode != "" {
			hit := &Hit{Point: point, Mode: mode, Seen: Describe(c), Earlier: w.skipped[point]}
			switch {
			case mode == Torn && c.Op == Fsync:
				tear()
				w.stop(hit)
			case mode == Stall:
				w.endStall()
				stalled = make(chan struct{})
				w.hit, w.stalled = hit, stalled
				close(w.signal)
			case mode == Fail:
				decision = Refuse
				w.stop(hit)
			case mode == Before || mode == Hold:
				w.stop(hit)
			default:
				w.pass(hit)
			}
		}
	}
	dying, held, abandoned := w.dying, cmp.Or(stalled, w.held), w.abandoned
	w.mu.Unlock()
	if dying {
		select {
		case <-power.Done():
			return PowerOff
		case <-abandoned:
			return Proceed
		}
	}
	if held != nil {
		select {
		case <-held:
		case <-power.Done():
			return PowerOff
		}
	}
	return decision
}

func (w *Watcher) count(point string) {
	if w.seen == nil {
		w.seen = map[string]int{}
	}
	if w.seen[point] == 0 {
		if class := classOf(point, w.known); strings.Contains(class, "*") {
			point = class
		}
	}
	switch {
	case w.seen[point] > 0:
	case len(w.seen) < MaxClasses || w.known[point] || w.reserve > 0 && len(w.seen) < maxReported:
		w.reserve--
	default:
		w.dropped++
		return
	}
	w.seen[point]++
}

// countActivity counts a point without its qualifier, which only tells the first calls on a file from later ones.
func (w *Watcher) countActivity(point string) {
	if w.activity == nil {
		w.activity = map[string]int{}
	}
	if name, _, _ := strings.Cut(point, " ("); w.activity[name] > 0 || len(w.activity) < maxReported {
		w.activity[name]++
	}
}

// skips reports whether an armed call is to pass.
func (w *Watcher) skips(point string) bool {
	return w.plan.Skip > 0 && (w.plan.Any == "" || w.plan.Points[classOf(point, w.plan.Points)] == "")
}

// armed returns the mode in which a point is armed, or "". Patterns are matched against text.
func (w *Watcher) armed(point, text string) Mode {
	if w.hit != nil || w.passing != nil {
		return ""
	}
	if mode := w.plan.Points[point]; mode != "" {
		return mode
	}
	if !w.known[point] { // or it is a class of its own
		if mode := w.plan.Points[classOf(point, w.plan.Points)]; mode != "" {
			return mode
		}
	}
	if w.pattern != nil && OpOf(point) == OpOf(w.plan.Pattern) && w.pattern.MatchString(text) {
		return w.plan.PatternMode
	}
	if w.plan.New && (OpOf(point) != Log || w.plan.NewLines && w.called) && !w.known[classOf(point, w.known)] {
		return variants(OpOf(point))[0].Mode
	}
	if w.plan.Any != "" && OpOf(point) != Log && !w.plan.Except[classOf(point, w.plan.Except)] {
		return w.plan.Any
	}
	return ""
}

// holdBack delays a call until the node has been stopped for a hit that it is passing. Other threads continue
// meanwhile, except where FUSE locks the file or directory. It releases w.mu while it waits.
func (w *Watcher) holdBack(power context.Context, hit *Hit) {
	w.mu.Unlock()
	select {
	case <-power.Done():
	case <-time.After(undoneDelay):
	}
	w.mu.Lock()
	if w.passing == hit {
		w.stop(hit)
	}
}

// runsOn reports whether a node may make further calls after it has reached a point in this mode.
func (m Mode) runsOn() bool { return m.RunTime() > 0 }

// RunTime returns how long a node goes on making calls after it has reached a point in this mode.
func (m Mode) RunTime() time.Duration {
	switch m {
	case Later:
		return laterDelay
	case Undone:
		return undoneDelay
	}
	return 0
}

// pass lets the node run past an armed point, and stops it soon afterwards.
func (w *Watcher) pass(hit *Hit) {
	w.passing = hit
	time.AfterFunc(cmp.Or(hit.Mode.RunTime(), afterDelay), func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.passing == hit {
			w.stop(hit)
		}
	})
}

// stop blocks all further calls and publishes the hit.
func (w *Watcher) stop(hit *Hit) {
	w.passing, w.hit = nil, hit
	close(w.signal)
	if !hit.Mode.Kills() {
		w.held = make(chan struct{})
		return
	}
	w.dying, w.loss = true, &Loss{Mode: hit.Mode}
	if hit.Mode == Torn {
		w.loss.Chance = rand.New(rand.NewPCG(w.plan.Seed, 0))
	}
	if w.Kill != nil {
		w.killing.Go(w.Kill)
	}
}

func (w *Watcher) release() {
	if w.held != nil {
		close(w.held)
		w.held = nil
	}
}

// endStall releases the stalled call, and reports whether there was one.
func (w *Watcher) endStall() bool {
	stalled := w.stalled
	if w.stalled = nil; stalled != nil {
		close(stalled)
	}
	return stalled != nil
}

// readLog handles the lines that the node has logged since the last time. Consecutive lines see the same disk, so only
// the first line after a call becomes a crash point. Which line that is can be a matter of chance, so a point that is
// known already is reached wherever its line occurs.
func (w *Watcher) readLog() {
	if !w.on {
		return
	}
	w.log.read(func(line string) {
		point, text := LogPoint(line), ""
		if w.dying || point == "" {
			return
		}
		if OpOf(w.plan.Pattern) == Log { // the point's name is shortened, so offer the whole line as well
			text = operand(point) + " | " + strings.Join(constantWords(line, ""), " ")
		}
		if w.known[point] || w.called {
			w.count(point)
		}
		mode := w.armed(point, text)
		w.called = false
		if mode.runsOn() {
			w.pass(&Hit{Point: point, Mode: mode, Seen: shorten(line)})
		} else if mode != "" {
			w.stop(&Hit{Point: point, Mode: mode, Seen: shorten(line)})
		}
	})
}

// Do handles a request.
func (w *Watcher) Do(ctx context.Context, r Request) (report Report) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.on {
		w.on, w.signal, w.abandoned = true, make(chan struct{}), make(chan struct{})
		w.log.skip()
	}
	w.readLog()
	released := r.Release && w.endStall()
	if r.Arm != nil {
		report = Report{Hit: w.hit, Released: released, Seen: w.seen, Dropped: w.dropped, Directories: w.directories}
		w.dropped, w.directories, w.skipped = 0, nil, nil
		w.release()
		w.plan, w.pattern, w.passing, w.hit, w.seen, w.signal = *r.Arm, nil, nil, nil, nil, make(chan struct{})
		if w.plan.Known != nil {
			w.known = map[string]bool{}
			for _, class := range w.plan.Known {
				w.known[class] = true
			}
		}
		if w.plan.Pattern != "" {
			w.pattern = compile(w.plan.Pattern)
		}
		return report
	}
	for end := time.Now().Add(r.Wait); w.hit == nil && ctx.Err() == nil && time.Now().Before(end); w.readLog() {
		signal := w.signal
		w.mu.Unlock()
		select {
		case <-signal:
		case <-time.After(logPoll):
		case <-ctx.Done():
		}
		w.mu.Lock()
	}
	if report = (Report{Hit: w.hit, Released: released}); r.Peek {
		report.Seen = maps.Clone(w.seen)
	}
	if r.Activity {
		report.Activity = maps.Clone(w.activity)
	}
	return report
}

// A logTail reads the lines that are appended to a file.
type logTail struct {
	file   *os.File
	offset int64
	buffer []byte
	flush  func() // brings the file up to date; may be nil
}

// open starts at the end of a file. A log that cannot be opened has no crash points.
func (t *logTail) open(path string) {
	if t.file != nil {
		_ = t.file.Close()
		t.file, t.flush = nil, nil
	}
	if path != "" {
		t.file, _ = os.OpenFile(path, os.O_CREATE|os.O_RDONLY, 0o644)
		t.skip()
	}
}

func (t *logTail) skip() {
	if t.file == nil {
		return
	}
	if info, err := t.file.Stat(); err == nil {
		t.offset = info.Size()
	}
}

// read passes each complete new line to each. A line longer than the buffer is passed in pieces.
func (t *logTail) read(each func(line string)) {
	if t.file == nil {
		return
	}
	if t.flush != nil {
		t.flush()
	}
	if t.buffer == nil {
		t.buffer = make([]byte, 64<<10)
	}
	for {
		n, _ := t.file.ReadAt(t.buffer, t.offset)
		end := bytes.LastIndexByte(t.buffer[:n], '\n') + 1
		if end == 0 && n == len(t.buffer) {
			end = n
		}
		t.offset += int64(end)
		for line := range strings.Lines(string(t.buffer[:end])) {
			each(strings.TrimSpace(line))
		}
		if n < len(t.buffer) {
			return
		}
	}
}
