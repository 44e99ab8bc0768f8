//go:build linux

package vdso

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// A tracer keeps the clocks of its tracees skewed. All methods must run on the same OS thread.
type tracer struct {
	threads map[int]*thread // by thread ID
	skew    skew
	version int   // counts the changes of skew
	leaving bool  // detach from each thread at its next stop
	failure error // the first failure to patch a process since the latest response
	// yielded holds when the tracer last left each process to a tracer of its own, by process ID. It may be nil.
	yielded map[int]time.Time
}

type thread struct {
	id        int
	process   *process
	stopped   bool          // in a ptrace stop
	signal    unix.Signal   // to deliver when it resumes
	postponed []unix.Signal // by stepOut, to be sent again
	paused    bool          // the stop is a group stop, as after SIGSTOP
	// interrupted is true from PTRACE_INTERRUPT until the thread resumes.
	interrupted bool
	atSyscall   bool         // the stop is at the entry or exit of a system call
	translated  *translation // of the system call in progress
}

const options = unix.PTRACE_O_TRACECLONE | unix.PTRACE_O_TRACEFORK | unix.PTRACE_O_TRACEVFORK |
	unix.PTRACE_O_TRACEEXEC | unix.PTRACE_O_TRACESYSGOOD

// stopTimeout bounds the wait for all threads to stop, or to detach.
const stopTimeout = 10 * time.Second

// handlerTimeout bounds the wait for a signal handler to return. A garbage collector can keep a thread in one until
// the other threads run again.
const handlerTimeout = 2 * time.Second

// handle attaches to new processes and applies a new fault.
func (t *tracer) handle(r request) error {
	if r.Fault != nil && *r.Fault != (Fault{}) {
		for _, pid := range r.PIDs {
			if err := refuseRings(pid); err != nil {
				return err
			}
		}
	}
	maps.DeleteFunc(t.yielded, func(_ int, at time.Time) bool { return r.Fault != nil || time.Since(at) > stopTimeout })
	failures := []error{t.freezeUntraced(r.PIDs, r.Fault != nil)}
	if r.Fault != nil {
		failures = append(failures, t.freeze(slices.Collect(maps.Values(t.threads))))
		if t.version == 0 { // an earlier run may have left an offset in these processes
			for _, pid := range r.PIDs {
				if s, err := readSkew(procDir(pid)); err == nil && s != (skew{}) {
					t.skew = s.shifted(offsetsOf(pid), -1)
				}
			}
		}
		t.change(t.skew.next(*r.Fault))
		t.leaving = t.skew == skew{}
	}
	t.resumeAll()
	failures, t.failure = append(failures, t.failure), nil
	return errors.Join(failures...)
}

// freezeUntraced attaches to the threads of processes that are not traced yet, and freezes them. It then looks again,
// because the kernel does not attach a thread whose creation had begun before its parent was seized.
func (t *tracer) freezeUntraced(pids []int, evenPaused bool) error {
	for {
		var fresh []*thread
		var failures []error
		for _, pid := range pids {
			if _, yielded := t.yielded[pid]; yielded {
				continue
			}
			attached, err := t.attach(pid, evenPaused)
			if fresh = append(fresh, attached...); err != nil {
				failures = append(failures, fmt.Errorf("trace process %d to change its clock: %w", pid, err))
			}
		}
		if err := errors.Join(append(failures, t.freeze(fresh))...); err != nil || len(fresh) == 0 {
			return err
		}
	}
}

func (t *tracer) change(s skew) { t.skew, t.version = s, t.version+1 }

// release restores the clocks as far as possible, and detaches from all threads.
func (t *tracer) release() {
	_ = t.freeze(slices.Collect(maps.Values(t.threads)))
	t.change(t.skew.released())
	t.leaving = true
	t.resumeAll()
	for deadline := time.Now().Add(stopTimeout); len(t.threads) > 0 && time.Now().Before(deadline); {
		time.Sleep(time.Millisecond)
		t.collect()
		t.resumeAll()
	}
}

// attach seizes the threads of a process that are not traced yet. It skips a paused process unless evenPaused is set.
func (t *tracer) attach(pid int, evenPaused bool) (attached []*thread, err error) {
	// In a container the tracer shares the node's PID namespace, and is listed while its command line is still empty.
	if pid == os.Getpid() || !evenPaused && state(pid) == 'T' {
		return nil, nil
	}
	for more := true; more; { // a thread that is not seized yet can start another
		more = false
		for _, id := range threadsOf(pid) {
			if t.threads[id] != nil {
				continue
			}
			err := ptrace(unix.PTRACE_SEIZE, id, options)
			switch {
			case err == nil || tracedByUs(id):
				attached, more = append(attached, t.thread(id)), true
			case !exiting(id):
				return attached, err
			}
		}
	}
	return attached, nil
}

// thread returns the record of a traced thread, and creates it if the thread is new.
func (t *tracer) thread(id int) *thread {
	if known := t.threads[id]; known != nil {
		return known
	}
	th := &thread{id: id, process: &process{id: statusField(id, "Tgid")}}
	for _, other := range t.threads {
		if other.process.id == th.process.id {
			th.process = other.process
			break
		}
	}
	t.threads[id] = th
	return th
}

// freeze returns when none of the threads can run user code, and none is in the middle of reading the clock. That makes
// a change of the skew atomic, so no reading can mix old and new parameters and go backward. A thread that is blocked
// in the kernel need not have stopped: it will before it returns to user code.
func (t *tracer) freeze(threads []*thread) error {
	for _, th := range threads {
		if !th.stopped {
			th.interrupted = ptrace(unix.PTRACE_INTERRUPT, th.id, 0) == nil
		}
	}
	for start := time.Now(); ; time.Sleep(100 * time.Microsecond) {
		t.collect()
		frozen := true
		for _, th := range threads {
			switch {
			case t.threads[th.id] != th: // it has exited
			case !th.stopped:
				frozen = frozen && state(th.id) != 'R' && state(th.id) != 't'
			case th.paused:
			case th.inVDSO(), th.process.version == 0 && time.Since(start) < handlerTimeout && th.returnsToVDSO():
				frozen = false
				t.stepOut(th)
			}
		}
		if frozen {
			return nil
		}
		if time.Since(start) > stopTimeout {
			return fmt.Errorf("a process did not stop within %v to have its clock changed", stopTimeout)
		}
	}
}

// stepOut lets a thread run briefly, so that it can leave the vDSO. A signal is postponed, because its handler would
// hide that the thread is still in there.
func (t *tracer) stepOut(th *thread) {
	if th.stopped = false; th.signal != 0 {
		th.postponed = append(th.postponed, th.signal)
	}
	_ = ptrace(th.process.resumeRequest(), th.id, 0)
	time.Sleep(50 * time.Microsecond)
	// A thread that is interrupted during a stop would stop again as soon as it resumes, and so never advance.
	if t.collect(); !th.stopped {
		th.interrupted = ptrace(unix.PTRACE_INTERRUPT, th.id, 0) == nil
	}
}

// handleStop waits for one event and resumes the thread. It returns false if there are no tracees.
func (t *tracer) handleStop() bool {
	th, err := t.wait(0)
	if th != nil && th.stopped {
		t.resume(th)
	}
	return !errors.Is(err, unix.ECHILD)
}

// collect records all pending events, and leaves the threads stopped.
func (t *tracer) collect() {
	for {
		if th, _ := t.wait(unix.WNOHANG); th == nil {
			return
		}
	}
}

// wait records the next event and returns its thread, or nil if there is none.
func (t *tracer) wait(flags int) (*thread, error) {
	var status unix.WaitStatus
	id, err := unix.Wait4(-1, &status, flags|unix.WALL, nil)
	if id <= 0 {
		return nil, err
	}
	if !status.Stopped() {
		delete(t.threads, id)
		return &thread{id: id}, nil
	}
	th := t.thread(id)
	th.stopped, th.signal, th.paused, th.atSyscall = true, 0, false, false
	switch signal, event := status.StopSignal(), int(status>>16); {
	case signal == unix.SIGTRAP|0x80:
		th.atSyscall = true
	case event == unix.PTRACE_EVENT_STOP:
		th.paused = signal != unix.SIGTRAP
	case event == unix.PTRACE_EVENT_EXEC: // any thread can exec, and then takes over the process ID
		if former, err := unix.PtraceGetEventMsg(id); err == nil && int(former) != id {
			delete(t.threads, int(former))
		}
		th.process, th.translated = &process{id: id}, nil
	case event == 0:
		th.signal = signal
	}
	return th, nil
}

func (t *tracer) resumeAll() {
	for _, th := range t.threads {
		if th.stopped {
			t.resume(th)
		}
	}
}

// resume brings the process up to date and lets a stopped thread continue. It detaches from a paused thread, so that
// the process looks paused and not traced; the next rescan attaches again. Errors from ptrace mean that the thread was
// killed, which wait will report.
func (t *tracer) resume(th *thread) {
	p := th.process
	if p.version != t.version {
		if err := p.install(th.id, t.skew); err != nil && t.failure == nil && !errors.Is(err, unix.ESRCH) && !exiting(th.id) {
			t.failure = fmt.Errorf("change the clock of process %d: %w", p.id, err)
		}
		p.version = t.version
	}
	request, s := p.resumeRequest(), t.skew
	if t.leaving || th.paused || p.yielded {
		request, s = unix.PTRACE_DETACH, skew{}
	}
	if th.atSyscall || th.interrupted {
		if startsTracer := th.adjustSyscall(s); startsTracer && request != unix.PTRACE_DETACH {
			t.yield(th)
			return
		}
	}
	for _, signal := range th.postponed {
		_ = unix.Tgkill(th.process.id, th.id, signal)
	}
	th.stopped, th.interrupted, th.postponed = false, false, nil
	if ptrace(request, th.id, uintptr(th.signal)) == nil && request == unix.PTRACE_DETACH {
		delete(t.threads, th.id)
	}
}

// yield detaches from the process of a thread that is about to start a task which will trace it, since a process can
// have only one tracer. LeakSanitizer does that when a program exits, and so do crash reporters. The clocks stay
// skewed, and a rescan attaches again if the process is still running after stopTimeout.
func (t *tracer) yield(starter *thread) {
	p := starter.process
	if t.yielded == nil {
		t.yielded = map[int]time.Time{}
	}
	for p.yielded, t.yielded[p.id] = true, time.Now(); time.Since(t.yielded[p.id]) < stopTimeout; {
		others := slices.DeleteFunc(slices.Collect(maps.Values(t.threads)),
			func(th *thread) bool { return th.process != p || th == starter || exiting(th.id) })
		if len(others) == 0 {
			break
		}
		_ = t.freeze(others) // a thread that has not stopped is tried again
		for _, th := range others {
			if th.stopped {
				t.resume(th)
			}
		}
		time.Sleep(100 * time.Microsecond)
	}
	t.resumeAll()
}

func ptrace(request, id int, data uintptr) error {
	if _, _, errno := unix.Syscall6(unix.SYS_PTRACE, uintptr(request), uintptr(id), 0, data, 0, 0); errno != 0 {
		return errno
	}
	return nil
}
