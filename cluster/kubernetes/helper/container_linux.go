package helper

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"coup/cluster"
)

// A container is a set of processes in this PID namespace.
type container struct {
	id  string
	has func(pid int) bool
}

// inContainer returns the container with an ID. Container runtimes put the ID into the name of its control group.
func inContainer(id string) container {
	return container{id, func(pid int) bool {
		groups, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid))
		return id != "" && bytes.Contains(groups, []byte(id))
	}}
}

// A stat holds fields of /proc/PID/stat. It is zero for a process that is gone.
type stat struct {
	pid     int
	state   byte
	threads int
	started uint64
}

func parseStat(text []byte) (s stat) {
	fields := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:])) // the name may contain anything
	if len(fields) < 20 {
		return s
	}
	s.state = fields[0][0]
	s.threads, _ = strconv.Atoi(fields[17])
	s.started, _ = strconv.ParseUint(fields[19], 10, 64)
	return s
}

// exited reports whether this thread has exited.
func (s stat) exited() bool { return s.state == 0 || s.state == 'Z' || s.state == 'X' }

// alive reports whether any thread of the process is left. Its main thread may have exited before the others.
func (s stat) alive() bool { return !s.exited() || s.threads > 1 }

// stats reads the processes in /proc, or the threads in /proc/PID/task.
func stats(dir string) (all []stat) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil {
			text, _ := os.ReadFile(dir + "/" + e.Name() + "/stat")
			s := parseStat(text)
			s.pid = pid
			all = append(all, s)
		}
	}
	return all
}

// processes returns the container's live processes, oldest first.
func (c container) processes() []stat {
	all := slices.DeleteFunc(stats("/proc"), func(s stat) bool { return !s.alive() || !c.has(s.pid) })
	slices.SortFunc(all, func(a, b stat) int {
		if a.started != b.started {
			return int(int64(a.started - b.started))
		}
		return a.pid - b.pid
	})
	return all
}

// first returns the PID of the container's first process.
func (c container) first() (int, error) {
	all := c.processes()
	if len(all) == 0 {
		return 0, fmt.Errorf("no process of the container %.12s is visible", c.id)
	}
	return all[0].pid, nil
}

// stopped reports whether no thread of a process can run.
func stopped(pid int) bool {
	return !slices.ContainsFunc(stats(fmt.Sprintf("/proc/%d/task", pid)),
		func(s stat) bool { return s.state != 'T' && !s.exited() })
}

// state returns the state of the container, without a PID. It counts as paused if its first process is stopped, because
// the kubelet keeps starting exec probes in a paused container. Pause itself has waited for all other processes.
func (c container) state() cluster.ProcessState {
	switch all := c.processes(); {
	case len(all) == 0:
		return cluster.ProcessState{State: "dead"}
	case stopped(all[0].pid):
		return cluster.ProcessState{State: "paused", Processes: len(all)}
	default:
		return cluster.ProcessState{State: "running", Processes: len(all)}
	}
}

func (c container) apply(a Action) error {
	switch a {
	case Inspect:
		return nil
	case Resume:
		return c.signalAll(unix.SIGCONT, func(int) bool { return true })
	case Pause, Doom:
		return c.signalAll(unix.SIGSTOP, stopped)
	case Kill:
		// Stopping them first keeps the processes from reacting to each other's death.
		_ = c.signalAll(unix.SIGSTOP, stopped) // one that cannot be stopped must be killed all the same
		return c.signalAll(unix.SIGKILL, func(int) bool { return false })
	}
	return fmt.Errorf("there is no action %q", a)
}

// signalAll signals every process, including those that are forked meanwhile, and waits until each is done or gone.
func (c container) signalAll(s unix.Signal, done func(pid int) bool) error {
	sent := map[int]bool{}
	var failure error
	finished := await(func() bool {
		all := c.processes()
		if s == unix.SIGKILL {
			slices.Reverse(all) // the death of the first process ends this one
		}
		finished := true
		for _, p := range all {
			if !sent[p.pid] {
				if err := sendSignal(p.pid, s); err != nil && !errors.Is(err, unix.ESRCH) {
					failure = fmt.Errorf("send %s to process %d: %w", unix.SignalName(s), p.pid, err)
					return true
				}
				sent[p.pid], finished = true, false
			}
			finished = finished && done(p.pid)
		}
		return finished
	})
	if !finished {
		return fmt.Errorf("some processes have not reacted to %s", unix.SignalName(s))
	}
	return failure
}

// sendSignal sends a signal. Linux discards SIGSTOP and SIGKILL for PID 1 if they come from its own PID namespace, but
// not if the kernel itself sends them. The kernel sends SIGSTOP when a tracer attaches, and SIGKILL when a tracer with
// PTRACE_O_EXITKILL exits.
func sendSignal(pid int, s unix.Signal) error {
	if pid != 1 || s == unix.SIGCONT {
		return unix.Kill(pid, s)
	}
	return onDisposableThread(func() error {
		if s == unix.SIGSTOP {
			return unix.PtraceAttach(pid)
		}
		const exitKill = 1 << 20
		if _, _, errno := unix.Syscall6(unix.SYS_PTRACE, unix.PTRACE_SEIZE, uintptr(pid), 0, exitKill, 0, 0); errno != 0 {
			return errno
		}
		return nil
	})
}

// onDisposableThread calls f on an OS thread, and returns once that thread has exited and so released its tracee.
func onDisposableThread(f func() error) error {
	type outcome struct {
		thread int // 0 if it has exited already
		err    error
	}
	result := make(chan outcome)
	go func() {
		runtime.LockOSThread()
		if unix.Gettid() != unix.Getpid() {
			result <- outcome{unix.Gettid(), f()}
			return
		}
		defer runtime.UnlockOSThread() // the main thread never exits
		result <- outcome{0, onDisposableThread(f)}
	}()
	o := <-result
	await(func() bool { return o.thread == 0 || unix.Tgkill(unix.Getpid(), o.thread, 0) != nil })
	return o.err
}

// await polls a condition for a few seconds, and reports whether it came true.
func await(condition func() bool) bool {
	for end := time.Now().Add(4 * time.Second); !condition(); time.Sleep(2 * time.Millisecond) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}
