//go:build linux

package pid1

import (
	"fmt"
	"os"
	"os/signal"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// variable is the environment variable that marks this program as a node's init process. Its value is the PID after
// which new PIDs are allocated, and the program's arguments are the node's command.
const variable = "COUP_PID1"

// This runs in init rather than main because initializing all packages of a large program takes ten times as long.
func init() {
	if after := os.Getenv(variable); os.Getpid() == 1 && after != "" {
		os.Unsetenv(variable)
		// Under the race detector, os.Exit(0) sleeps for a second, during which a dead node would look idle.
		syscall.Exit(run(after))
	}
}

// The inherited file descriptors: the control socket to coup, and the FUSE device of a Mount.
const (
	socket = 3
	device = 4
)

// The environment variables that describe a Mount.
const (
	mountVariable   = "COUP_PID1_MOUNT"
	optionsVariable = "COUP_PID1_MOUNT_OPTIONS"
	syncVariable    = "COUP_PID1_MOUNT_SYNC"
)

func sendMessage(format string, a ...any) {
	_, _ = syscall.Write(socket, fmt.Appendf(nil, format, a...))
}

// run starts the node's program, waits for the node to exit, and returns this process's exit code.
func run(after string) int {
	syscall.CloseOnExec(socket)
	// If these mounts are not permitted, the node sees the existing /proc.
	_ = syscall.Mount("", "/", "", syscall.MS_REC|syscall.MS_SLAVE, "")
	ownProc := syscall.Mount("proc", "/proc", "proc", syscall.MS_NOSUID|syscall.MS_NODEV|syscall.MS_NOEXEC, "") == nil
	_ = os.WriteFile("/proc/sys/kernel/ns_last_pid", []byte(after), 0)
	if err := mountOverlay(); err != nil {
		sendMessage("%cprotect the project's files: %v", failed, err)
		return 127
	}
	writes := newWriteWatch(ownProc)
	dir := "" // the program's working directory
	if directory := os.Getenv(mountVariable); directory != "" {
		if here, _ := os.Getwd(); here == directory {
			dir = directory // this process stays in the directory below the mount
		}
		if err := mount(directory); err != nil {
			sendMessage("%c%v", failed, err)
			return 127
		}
		attribute := os.Getenv(syncVariable)
		os.Unsetenv(syncVariable)
		// init runs on the main thread, which also starts the program below.
		intercepts := intercept(directory, attribute, ownProc, writes) == nil
		if sendMessage("%c%t", mounted, attribute != "" && intercepts); !intercepts {
			writes = nil
		}
		// This call blocks until coup serves the mount. If the program exited before that, the server could not start.
		_ = syscall.Statfs(directory, new(syscall.Statfs_t))
	} else if intercept("", "", ownProc, writes) != nil {
		writes = nil
	}

	command := os.Args[1:]
	if command[0] == "" { // Try only tests that this process can start
		sendMessage("%c0", started)
		return 0
	}
	t := &tree{}
	signals := make(chan os.Signal, 16)
	for _, s := range []os.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGHUP,
		syscall.SIGUSR1, syscall.SIGUSR2} {
		if !signal.Ignored(s) { // respect nohup
			signal.Notify(signals, s)
		}
	}
	main, err := syscall.ForkExec(command[0], command, &syscall.ProcAttr{
		Dir: dir, Env: os.Environ(), Files: []uintptr{0, 1, 2}, Sys: &syscall.SysProcAttr{Setpgid: true},
	})
	if err != nil {
		sendMessage("%c%v", failed, &os.PathError{Op: "fork/exec", Path: command[0], Err: err})
		return 127
	}
	t.main = main
	sendMessage("%c%d", started, main)
	writes.begin()
	go func() {
		for s := range signals {
			t.pass(s.(syscall.Signal))
		}
	}()
	go t.serveCommands()
	status := t.reap()
	writes.reportReads()
	if t.killed.Load() { // the node did not exit by itself, so there is no status to report
		return 128 + int(syscall.SIGKILL)
	}
	_ = syscall.Kill(-1, syscall.SIGKILL)
	sendMessage("%c%d", ended, status)
	return 0
}

// mount mounts coup's file system over the node's data directory. The mount is visible only in the node, and disappears
// with it.
func mount(dir string) error {
	options := os.Getenv(optionsVariable)
	os.Unsetenv(mountVariable)
	os.Unsetenv(optionsVariable)
	if err := syscall.Mount("coup", dir, "fuse.coup", syscall.MS_NOSUID|syscall.MS_NODEV, options); err != nil {
		return &os.PathError{Op: "mount a file system over", Path: dir, Err: err}
	}
	return syscall.Close(device)
}

// serveCommands executes commands from the control socket, and responds to each with the current time as the node sees
// it. It signals all other processes with a single kill(-1), so that none can escape by forking.
func (t *tree) serveCommands() {
	order := make([]byte, 1)
	for {
		if n, err := syscall.Read(socket, order); err == syscall.EINTR {
			continue
		} else if err != nil || n == 0 {
			return
		}
		switch order[0] {
		case stop:
			_ = syscall.Kill(-1, syscall.SIGSTOP)
		case killAll:
			t.killed.Store(true)
			_ = syscall.Kill(-1, syscall.SIGKILL)
		case goOn:
			_ = syscall.Kill(-1, syscall.SIGCONT)
		}
		sendMessage("%c%d", done, time.Now().UnixNano())
	}
}

// tree tracks the processes that this init process supervises.
type tree struct {
	mu       sync.Mutex
	main     int         // PID of the node's main program; 0 once it has exited
	stopping bool        // a termination signal has been forwarded
	killed   atomic.Bool // coup has sent killAll
}

// pass forwards a signal to the main program. If that has exited, it was only a launcher, and the signal goes to all
// remaining processes.
func (t *tree) pass(s syscall.Signal) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stopping = t.stopping || s == syscall.SIGTERM || s == syscall.SIGINT || s == syscall.SIGQUIT
	if t.main != 0 {
		_ = syscall.Kill(t.main, s)
	} else {
		_ = syscall.Kill(-1, s)
	}
}

// reap waits for the node to exit and returns its status. If the main program succeeds and leaves other processes
// behind, it was a launcher, and the node lives until the last of them exits. If the main program fails, the node has
// exited, and the kernel kills the other processes.
func (t *tree) reap() (how syscall.WaitStatus) {
	left, others := false, syscall.WaitStatus(0)
	for {
		var s syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &s, 0, nil)
		switch {
		case err == syscall.EINTR:
		case err != nil: // no children are left
			if left {
				return others
			}
			return how
		case pid == t.main:
			how = s
			if !t.leaves(s) {
				return how
			}
		case t.main == 0:
			left = true
			if others == 0 && !endedBy(s, syscall.SIGTERM) {
				others = s
			}
		}
	}
}

// leaves records that the main program has exited, and reports whether the node may continue without it. If the node is
// being stopped, it sends SIGTERM to the remaining processes, because a shell dies of that signal without forwarding
// it.
func (t *tree) leaves(s syscall.WaitStatus) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.main = 0
	if t.stopping {
		_ = syscall.Kill(-1, syscall.SIGTERM)
	}
	return s == 0 || t.stopping && endedBy(s, syscall.SIGTERM)
}

func endedBy(s syscall.WaitStatus, signal syscall.Signal) bool {
	return s.Signaled() && s.Signal() == signal
}
