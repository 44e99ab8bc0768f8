package process

import (
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// LimitMemory limits the data segment of a running process. If the kernel refuses, the process runs without the limit.
func LimitMemory(p *os.Process, bytes uint64) {
	_ = unix.Prlimit(p.Pid, unix.RLIMIT_DATA, &unix.Rlimit{Cur: bytes, Max: bytes}, nil)
}

// LimitTime makes the kernel kill a process once it has used the given CPU time, rounded up to whole seconds.
func LimitTime(p *os.Process, most time.Duration) {
	seconds := uint64((most + time.Second - 1) / time.Second)
	_ = unix.Prlimit(p.Pid, unix.RLIMIT_CPU, &unix.Rlimit{Cur: seconds, Max: seconds}, nil)
}

// backgroundSlack is how late the timers of a background process may fire, instead of the kernel's 50 µs. Runtimes such
// as Go's poll with far shorter sleeps, whose wake-ups cost a sixth of the CPU time of a lightly loaded cluster.
const backgroundSlack = time.Millisecond

// relaxTimers gives backgroundSlack to the processes that the calling thread starts, until restore is called. If the
// kernel refuses, they only cost more.
func relaxTimers() (restore func()) {
	set := func(slack time.Duration) { _ = unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(slack), 0, 0, 0) }
	set(backgroundSlack)
	return func() { set(0) }
}

// endWithParent makes the kernel send SIGTERM to a process when the thread that started it exits.
func endWithParent(a *syscall.SysProcAttr) { a.Pdeathsig = syscall.SIGTERM }
