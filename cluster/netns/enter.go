//go:build linux

package netns

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"coup/cluster"
	"coup/cluster/procwatch"
	"coup/cluster/tree"
)

// Enter re-executes the current command line in new namespaces, with the same standard streams and terminal. It
// forwards SIGINT, SIGTERM and SIGHUP, and returns the child's exit code. Everything in the namespaces is killed when
// this process exits, for whatever reason.
func Enter() (code int, err error) {
	self, err := cluster.Self()
	if err != nil {
		return 0, err
	}
	// The kernel kills the child when the thread that started it ends.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	signals := make(chan os.Signal, 8)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	if !signal.Ignored(syscall.SIGHUP) { // respect nohup
		signal.Notify(signals, syscall.SIGHUP)
	}
	defer func() { signal.Stop(signals); close(signals) }()
	terminal := openTerminal()
	defer terminal.reclaim()

	child, err := startInside(self.String(), func(c *exec.Cmd) {
		c.Stdin, c.Stdout, c.Stderr = os.Stdin, os.Stdout, os.Stderr
		terminal.handOver(c)
	})
	if err != nil {
		return 0, err
	}
	go func() {
		for s := range signals {
			_ = child.Process.Signal(s)
		}
	}()
	err = child.Wait()
	if failed := (*exec.ExitError)(nil); err != nil && !errors.As(err, &failed) {
		return 0, fmt.Errorf("netns: wait for the command inside the namespaces: %w", err)
	}
	if status := child.ProcessState.Sys().(syscall.WaitStatus); status.Signaled() {
		return 128 + int(status.Signal()), nil
	}
	return child.ProcessState.ExitCode(), nil
}

// EnterWith re-executes this program in new namespaces and waits for it to exit. prepare sets its arguments,
// environment and streams. The child has no terminal and is not forwarded any signals, but it dies with this process.
// Several calls may run concurrently.
func EnterWith(prepare func(*exec.Cmd)) error {
	self, err := cluster.Self()
	if err != nil {
		return err
	}
	// The kernel kills the child when the thread that started it ends.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	child, err := startInside(self.String(), prepare)
	if err != nil {
		return err
	}
	return child.Wait()
}

// startInside starts this executable with its arguments as pid 1 of new namespaces, in its own
// process group.
func startInside(purpose string, prepare func(*exec.Cmd)) (*exec.Cmd, error) {
	var failures []error
	for _, in := range identities() {
		c := exec.Command("/proc/self/exe")
		c.Args = os.Args
		c.Env = append(os.Environ(), variable+"="+purpose)
		c.SysProcAttr = &syscall.SysProcAttr{
			Cloneflags:  in.flags | unix.CLONE_NEWNET | unix.CLONE_NEWNS | unix.CLONE_NEWPID,
			UidMappings: in.users,
			GidMappings: in.groups,
			// su, runuser and initdb's start scripts call setgroups when they change the user. With a single mapped ID,
			// there are no other groups to change to.
			GidMappingsEnableSetgroups: in.setgroups,
			Pdeathsig:                  syscall.SIGKILL,
			Setpgid:                    true,
		}
		if os.Getenv(privateVariable) != "" {
			c.SysProcAttr.Cloneflags |= unix.CLONE_NEWIPC
		}
		prepare(c)
		tree.PassServerSockets(c)
		release := procwatch.Pass(c)
		err := c.Start()
		release()
		if err == nil {
			return c, nil
		}
		failures = append(failures, fmt.Errorf("%s: %w", in.name, err))
	}
	return nil, fmt.Errorf("netns: create namespaces: %w", errors.Join(failures...))
}

// An identity is a set of ID mappings with which the kernel may allow new namespaces.
type identity struct {
	name          string
	flags         uintptr
	users, groups []syscall.SysProcIDMap
	setgroups     bool // processes may change their groups
}

// identities returns the identities to try, best first. Root keeps all of its IDs, so that it has the same file access
// inside the namespaces as outside.
func identities() []identity {
	user, group := os.Geteuid(), os.Getegid()
	alone := identity{
		name: "user namespace", flags: unix.CLONE_NEWUSER,
		users:  []syscall.SysProcIDMap{{ContainerID: 0, HostID: user, Size: 1}},
		groups: []syscall.SysProcIDMap{{ContainerID: 0, HostID: group, Size: 1}},
	}
	if user != 0 {
		return []identity{alone}
	}
	full := identity{name: "user namespace with all ids", flags: unix.CLONE_NEWUSER, setgroups: true}
	full.users, full.groups = everyID("/proc/self/uid_map"), everyID("/proc/self/gid_map")
	return []identity{full, alone, {name: "as root"}}
}

// everyID maps each id of this user namespace to itself.
func everyID(path string) (all []syscall.SysProcIDMap) {
	extents, err := os.ReadFile(path)
	if err != nil {
		return nil
	}
	for line := range strings.Lines(string(extents)) {
		var inside, outside, size int
		if _, err := fmt.Sscan(line, &inside, &outside, &size); err == nil {
			all = append(all, syscall.SysProcIDMap{ContainerID: inside, HostID: inside, Size: size})
		}
	}
	return all
}

// terminal is the controlling terminal, if this process is in its foreground. The child's process group takes over the
// foreground, so that each Ctrl-C reaches the child exactly once and never reaches the nodes.
type terminal struct{ file *os.File }

func openTerminal() terminal {
	file, err := os.OpenFile("/dev/tty", os.O_RDWR, 0)
	if err != nil {
		return terminal{}
	}
	group, err := unix.IoctlGetInt(int(file.Fd()), unix.TIOCGPGRP)
	if err != nil || group != unix.Getpgrp() {
		_ = file.Close()
		return terminal{}
	}
	// Without this, a background process group is stopped when it changes the terminal's foreground group.
	signal.Ignore(unix.SIGTTOU)
	return terminal{file: file}
}

func (t terminal) handOver(c *exec.Cmd) {
	if t.file != nil {
		c.SysProcAttr.Foreground = true
		c.SysProcAttr.Ctty = int(t.file.Fd())
	}
}

func (t terminal) reclaim() {
	if t.file != nil {
		_ = unix.IoctlSetPointerInt(int(t.file.Fd()), unix.TIOCSPGRP, unix.Getpgrp())
		signal.Reset(unix.SIGTTOU)
		_ = t.file.Close()
	}
}
