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

// variable tells this program that it is a node's first process, and after which pid to go on counting. Its arguments
// are then the node's command.
const variable = "COUP_PID1"

// init must not wait for main: the packages of a large program take ten times as long to start as this.
func init() {
	if after := os.Getenv(variable); os.Getpid() == 1 && after != "" {
		os.Unsetenv(variable)
		os.Exit(run(after))
	}
}

// The descriptors by which coup and this process talk, and by which coup serves a Mount.
const (
	socket = 3
	device = 4
)

// What is mounted, and how.
const (
	mountVariable   = "COUP_PID1_MOUNT"
	optionsVariable = "COUP_PID1_MOUNT_OPTIONS"
	syncVariable    = "COUP_PID1_MOUNT_SYNC"
)

func say(format string, a ...any) { _, _ = syscall.Write(socket, fmt.Appendf(nil, format, a...)) }

// run starts the node's program and returns when the node has ended.
func run(after string) int {
	syscall.CloseOnExec(socket)
	// Where that is not permitted the node sees the /proc that was there.
	_ = syscall.Mount("", "/", "", syscall.MS_REC|syscall.MS_PRIVATE, "")
	_ = syscall.Mount("proc", "/proc", "proc", syscall.MS_NOSUID|syscall.MS_NODEV|syscall.MS_NOEXEC, "")
	_ = os.WriteFile("/proc/sys/kernel/ns_last_pid", []byte(after), 0)
	dir := "" // of the program
	if folder := os.Getenv(mountVariable); folder != "" {
		if here, _ := os.Getwd(); here == folder {
			dir = folder // this process stays in the directory below the mount
		}
		if err := mount(folder); err != nil {
			say("%c%v", failed, err)
			return 127
		}
		attribute := os.Getenv(syncVariable)
		os.Unsetenv(syncVariable)
		// init runs on the main thread, which also starts the program below.
		say("%c%t", mounted, attribute != "" && interceptSyncs(folder, attribute) == nil)
	}

	command := os.Args[1:]
	if command[0] == "" { // it was only to be tried
		say("%c0", started)
		return 0
	}
	t := &tree{}
	signals := make(chan os.Signal, 16)
	for _, s := range []os.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGHUP,
		syscall.SIGUSR1, syscall.SIGUSR2} {
		if !signal.Ignored(s) { // as nohup has it
			signal.Notify(signals, s)
		}
	}
	main, err := syscall.ForkExec(command[0], command, &syscall.ProcAttr{
		Dir: dir, Env: os.Environ(), Files: []uintptr{0, 1, 2}, Sys: &syscall.SysProcAttr{Setpgid: true},
	})
	if err != nil {
		say("%c%v", failed, &os.PathError{Op: "fork/exec", Path: command[0], Err: err})
		return 127
	}
	t.main = main
	say("%c%d", started, main)
	go func() {
		for s := range signals {
			t.pass(s.(syscall.Signal))
		}
	}()
	go t.obey()
	status := t.reap()
	if t.killed.Load() { // the node did not exit by itself, so there is no status to report
		return 128 + int(syscall.SIGKILL)
	}
	_ = syscall.Kill(-1, syscall.SIGKILL)
	say("%c%d", ended, status)
	return 0
}

// mount mounts the file system that coup serves over the node's data. It is seen in the node only, and ends with it.
func mount(folder string) error {
	options := os.Getenv(optionsVariable)
	os.Unsetenv(mountVariable)
	os.Unsetenv(optionsVariable)
	if err := syscall.Mount("coup", folder, "fuse.coup", syscall.MS_NOSUID|syscall.MS_NODEV, options); err != nil {
		return &os.PathError{Op: "mount a file system over", Path: folder, Err: err}
	}
	return syscall.Close(device)
}

// obey stops and continues all processes of the tree but this one, and tells the time as they see it. The kernel
// signals them at once, so that none escapes by forking.
func (t *tree) obey() {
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
		say("%c%d", done, time.Now().UnixNano())
	}
}

// tree is the processes that this one has to look after.
type tree struct {
	mu       sync.Mutex
	main     int         // the program that the node was started with; 0 once it has ended
	stopping bool        // a signal to end was passed on
	killed   atomic.Bool // coup has ordered killAll
}

// pass hands a signal to the main program. If that has ended, it was only to start the others, and they get it.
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

// reap waits until the node has ended, and returns how. If the main program ends well and leaves others, it was there
// to start them: the node lives until the last of them ends. If it fails, the node has ended, and the kernel ends the
// others.
func (t *tree) reap() (how syscall.WaitStatus) {
	left, others := false, syscall.WaitStatus(0)
	for {
		var s syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &s, 0, nil)
		switch {
		case err == syscall.EINTR:
		case err != nil: // nobody is there any more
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

// leaves notes that the main program has ended. It reports whether the node may go on without it. A shell that is told
// to stop ends by that, and passes nothing on.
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
