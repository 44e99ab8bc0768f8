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

// endWithParent makes the kernel send SIGTERM to a process when the thread that started it exits.
func endWithParent(a *syscall.SysProcAttr) { a.Pdeathsig = syscall.SIGTERM }
