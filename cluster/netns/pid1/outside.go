//go:build linux

package pid1

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// The first byte of a message on the control socket gives its type.
const (
	mounted    = 'm' // the file system is mounted and must be served; followed by Node.InterceptsSyncs
	started    = 's' // followed by the main program's PID in its namespace
	failed     = 'f' // the start failed; followed by the reason
	ended      = 'e' // followed by the wait status
	watching   = 'w' // the Watch is in place
	writing    = 'W' // followed by a path that the node is about to change
	using      = 'u' // followed by a Use and a path
	opening    = 'O' // followed by the size and the path of a file that the node is about to open for writing
	signaled   = 'p' // a process is sending a crash signal; followed by a value of ParentSignals
	done       = 'd' // response to a command; followed by the node's Unix time in nanoseconds
	stop       = 'S' // command: pause all processes
	goOn       = 'C' // command: resume them
	killAll    = 'K' // command: send SIGKILL to all other processes
	reportTime = 'T' // command: only report the time
)

// A Node is coup's handle on a node's init process.
type Node struct {
	*os.Process     // killing it kills the whole tree
	Main        int // PID of the node's program in its own namespace
	// InterceptsSyncs reports whether sync and syncfs reach the Mount. It is false where seccomp is not available.
	InterceptsSyncs bool
	// ParentSignals receives each crash signal, such as SIGABRT, that a process sends to its child, if seccomp is
	// available. It is closed when the node exits.
	// A negated signal is one that a process raised itself, after parents had sent it only to other processes.
	ParentSignals chan syscall.Signal

	command *exec.Cmd
	orders  *os.File
	watch   *Watch
	done    chan int64
	status  *syscall.WaitStatus // the node's exit status; nil if the whole tree was killed
	over    chan struct{}       // closed after the last message
}

// firstPID returns the PID after which a node's PIDs are allocated, given the number of earlier starts. Consecutive
// starts must use different PIDs, because a killed server may leave a PID file behind and refuse to start while any
// process has that PID.
func firstPID(life int) int { return 1000 * (1 + life%30) }

// A Mount is a FUSE file system that is mounted over a directory in the node's own mount namespace, and so disappears
// with the node.
type Mount struct {
	Over   string
	Device *os.File // the open FUSE device; Start closes it
	// Options returns the mount options, given the device's file descriptor in the node.
	Options func(device int) string
	Serve   func() error // called once it is mounted, to start serving; must not block
	// SyncAttribute, unless empty, is an extended attribute of the mount's root that is set for each sync and syncfs.
	SyncAttribute string
}

// Apply makes the node that Start creates from a command see the overlay.
func (o Overlay) Apply(command *exec.Cmd) {
	if len(o.Protected) > 0 || len(o.Sockets) > 0 {
		command.Env = append(command.Environ(), overlayVariable+"="+o.encode())
	}
}

// Start runs a command as a node in the calling thread's network namespace. It ignores the command's SysProcAttr except
// for Pdeathsig. life is the number of earlier starts of the node. mount may be nil.
func Start(command *exec.Cmd, life int, mount *Mount) (*Node, error) {
	return StartWatched(command, life, mount, nil)
}

// StartWatched is like Start, but reports the node's writes unless watch is nil.
func StartWatched(command *exec.Cmd, life int, mount *Mount, watch *Watch) (*Node, error) {
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_SEQPACKET|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("create a socket pair: %w", err)
	}
	orders, far := os.NewFile(uintptr(pair[0]), "orders"), os.NewFile(uintptr(pair[1]), "orders")
	defer far.Close()
	command.Args = append([]string{"coup-pid1", command.Path}, command.Args[1:]...)
	command.Path = "/proc/self/exe"
	command.Env = append(command.Environ(), fmt.Sprintf("%s=%d", variable, firstPID(life)))
	command.ExtraFiles = []*os.File{far}
	if watch != nil {
		dirs := append([]string{watch.Data}, watch.Mirrors...)
		command.Env = append(command.Env, watchVariable+"="+strings.Join(dirs, "\n"))
		if watch.Uses != nil {
			command.Env = append(command.Env, usesVariable+"=1")
		}
	}
	if mount != nil {
		defer mount.Device.Close()
		command.ExtraFiles = append(command.ExtraFiles, mount.Device)
		command.Env = append(command.Env, mountVariable+"="+mount.Over, optionsVariable+"="+mount.Options(device),
			syncVariable+"="+mount.SyncAttribute)
	}
	attributes := &syscall.SysProcAttr{Setpgid: true, Cloneflags: syscall.CLONE_NEWPID | syscall.CLONE_NEWNS}
	if given := command.SysProcAttr; given != nil {
		attributes.Pdeathsig = given.Pdeathsig
	}
	// an unprivileged user needs a user namespace to create a PID namespace
	if user, group := os.Geteuid(), os.Getegid(); user != 0 {
		attributes.Cloneflags |= syscall.CLONE_NEWUSER
		attributes.UidMappings = []syscall.SysProcIDMap{{ContainerID: 0, HostID: user, Size: 1}}
		attributes.GidMappings = []syscall.SysProcIDMap{{ContainerID: 0, HostID: group, Size: 1}}
	}
	command.SysProcAttr = attributes
	if err := command.Start(); err != nil {
		return nil, errors.Join(fmt.Errorf("create a process tree: %w", err), orders.Close())
	}
	n := &Node{Process: command.Process, command: command, orders: orders, done: make(chan int64, 1),
		over: make(chan struct{}), watch: watch, ParentSignals: make(chan syscall.Signal, 256)}
	_ = far.Close()
	what, text := n.receive()
	if what == mounted {
		n.InterceptsSyncs = text == "true"
		if err := mount.Serve(); err != nil {
			_ = n.Kill()
			_ = command.Wait()
			return nil, errors.Join(err, orders.Close())
		}
		what, text = n.receive()
	}
	for ; what == signaled; what, text = n.receive() { // the program can be faster than the report of its start
		n.passSignal(text)
	}
	if n.Main, err = strconv.Atoi(text); what != started || err != nil {
		_ = n.Kill()
		_ = command.Wait()
		return nil, errors.Join(errors.New(text), orders.Close())
	}
	go n.listen()
	return n, nil
}

// Try returns an error if this machine cannot give nodes their own PID namespaces.
func Try() error {
	n, err := Start(&exec.Cmd{Args: []string{""}}, 0, nil)
	if err != nil {
		return err
	}
	n.Wait()
	return nil
}

// receive waits for the next message. A type of 0 means that the process has exited.
func (n *Node) receive() (what byte, text string) {
	message := make([]byte, 4096)
	length, err := n.orders.Read(message)
	if err != nil || length == 0 {
		return 0, "its first process exited before starting the node's program"
	}
	return message[0], string(message[1:length])
}

func (n *Node) listen() {
	defer close(n.over)
	defer close(n.ParentSignals)
	for {
		switch what, text := n.receive(); what {
		case 0:
			return
		case watching:
			n.watch.Active()
		case writing:
			n.watch.Writes(text)
		case using:
			n.watch.Uses(text[1:], Use(text[0]))
		case opening:
			number, path, _ := strings.Cut(text, " ")
			if size, err := strconv.ParseInt(number, 10, 64); err == nil && n.watch.Opens != nil {
				n.watch.Opens(path, size)
			}
		case done:
			now, _ := strconv.ParseInt(text, 10, 64)
			select {
			case n.done <- now:
			default: // the caller has given up
			}
		case signaled:
			n.passSignal(text)
		case ended:
			if number, err := strconv.ParseUint(text, 10, 32); err == nil {
				status := syscall.WaitStatus(number)
				n.status = &status
			}
		}
	}
}

func (n *Node) passSignal(text string) {
	number, _ := strconv.Atoi(text)
	select {
	case n.ParentSignals <- syscall.Signal(number):
	default: // nobody is receiving
	}
}

// Wait waits until no process of the tree is left, and returns the node's exit status. byItself is false if the whole
// tree was killed.
func (n *Node) Wait() (status syscall.WaitStatus, byItself bool) {
	_ = n.command.Wait()
	<-n.over
	_ = n.orders.Close()
	if n.status != nil {
		return *n.status, true
	}
	return n.command.ProcessState.Sys().(syscall.WaitStatus), false
}

// Freeze pauses all processes of the tree, the init process last. If frozen is false, it resumes them.
func (n *Node) Freeze(ctx context.Context, frozen bool) error {
	if frozen {
		if _, err := n.order(ctx, stop); err != nil {
			return err
		}
		return n.Signal(syscall.SIGSTOP)
	}
	if err := n.Signal(syscall.SIGCONT); err != nil {
		return err
	}
	_, err := n.order(ctx, goOn)
	return err
}

// KillAll sends SIGKILL to every process of the tree, this one last. When it returns, none of them can execute another
// instruction in user space, although one that is blocked in a file system may not have exited yet. Killing only the
// first process is not enough for that: the kernel signals the others some time later, when the first has exited.
func (n *Node) KillAll(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second) // a concurrent command may receive the reply
	defer cancel()
	_ = n.Signal(syscall.SIGCONT) // it is stopped if the node is paused
	_, _ = n.order(ctx, killAll)  // if it has exited, it killed the others before
	_ = n.Signal(syscall.SIGKILL)
}

// Time returns the wall-clock time as the node's programs see it.
func (n *Node) Time(ctx context.Context) (time.Time, error) {
	now, err := n.order(ctx, reportTime)
	return time.Unix(0, now), err
}

func (n *Node) order(ctx context.Context, what byte) (now int64, err error) {
	select {
	case <-n.done: // discard the response to an abandoned command
	default:
	}
	if _, err := n.orders.Write([]byte{what}); err != nil {
		return 0, os.ErrProcessDone
	}
	select {
	case now = <-n.done:
		return now, nil
	case <-n.over:
		return 0, os.ErrProcessDone
	case <-ctx.Done():
		return 0, fmt.Errorf("its first process does not respond: %w", ctx.Err())
	}
}
