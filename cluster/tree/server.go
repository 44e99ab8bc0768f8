//go:build linux

package tree

import (
	"bufio"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"coup/cluster"
)

const (
	// lookEvery is the interval of polling for a node's server process.
	lookEvery = 100 * time.Millisecond
	// tickEvery is the interval at which the other processes of a new server's node are noted.
	tickEvery = 300 * time.Millisecond
	// replaceBound is how long a node may take to restart its server.
	replaceBound = 5 * time.Second
	// setupBound is how long a step of a start script, such as a recovery, is expected to listen at most.
	setupBound = 10 * time.Second
	// reapBound is how long a parent may take to reap its child.
	reapBound = time.Second
)

// Served describes a node whose server process may exit while the node keeps running, for example because a wrapper
// script restarts the server.
type Served struct {
	First   int // PID of any of the node's processes
	Program int // PID of the main program; needs no watching if it is the server
	Port    int // the port on which the server listens
	// ParentRestartTime is as in cluster.Process.
	ParentRestartTime time.Duration
	// Command holds the command line of the latest server, and persists across restarts of the node. It identifies a
	// server that exits before it listens.
	Command   *atomic.Pointer[string]
	Processes func() ([]Process, error)
	Over      func() bool           // reports whether the node has exited or is being stopped
	Stopped   func() bool           // reports whether coup is killing or stopping it; may be nil
	Wrote     func() []string       // returns the log lines since the start or the previous call
	Died      func(d cluster.Death) // reports an exit; the callee fills in Node and Life
	Saw       func(*Sighting)       // is called after each look at the node; may be nil
	Listens   func()                // is called whenever a server is found; may be nil
}

// A Sighting is what Watch knows about a server that is not the node's main program.
type Sighting struct {
	Watched  bool            // a server is running, and its exit will be noticed
	Commands map[string]bool // the command lines that were seen while it ran, as in /proc
	Absent   time.Duration   // the time since an exit that is not yet reported; 0 if there is none
}

func (n Served) saw(s Sighting) {
	if n.Saw != nil {
		s.Commands = maps.Clone(s.Commands)
		n.Saw(&s)
	}
}

// A departure is the exit of a process that was taken for the server.
type departure struct {
	cluster.Death
	command string
	brief   bool            // it listened for less than setupBound
	others  map[string]bool // the command lines of the node's other processes while it ran
}

// Watch reports each exit of the server, until the node itself exits.
func (n Served) Watch() {
	var ended *departure // the latest exit, until a new server appears
	for ; !n.Over(); time.Sleep(lookEvery) {
		pid, socket := n.server()
		if pid == 0 {
			pid = n.starting()
		}
		command := commandOf(strconv.Itoa(pid))
		switch {
		case ended == nil:
		case pid != 0:
			known := command != "" && ended.command != "" // a process that has just exited has none
			ended.Again, ended.Setup = cluster.RestartedByParent, known && command != ended.command
			n.Died(ended.Death)
			ended = nil
		case n.overdue(&ended.Death):
			n.giveUp(ended)
			ended = nil
		default: // the real server may need long to listen
			ended.Setup = ended.brief && n.startedSince(ended)
		}
		if ended == nil {
			n.saw(Sighting{})
		} else {
			n.saw(Sighting{Absent: time.Since(ended.At)})
		}
		if pid == 0 {
			continue
		}
		if n.Listens != nil {
			n.Listens()
		}
		if pid == n.Program {
			return
		}
		if socket != "" && command != "" {
			n.Command.Store(&command)
		}
		seen, others := time.Now(), n.commands()
		began, _ := Began(pid)
		kills := memoryKills()
		exit := await(pid, func() { // it may start helpers that outlive it, as Erlang does
			if time.Since(seen) < setupBound {
				if now := n.commands(); commandOf(strconv.Itoa(pid)) != "" { // otherwise it has exited meanwhile
					maps.Copy(others, now)
				}
			}
			n.saw(Sighting{Watched: true, Commands: others})
		})
		// Other processes may share the socket and keep serving.
		left := n.listening()
		if !slices.Contains(left, socket) && (socket != "" || len(left) == 0) && (!n.Over() || cluster.IsCrashExit(exit)) {
			ended = &departure{command: command, brief: time.Since(seen) < setupBound, others: others,
				Began: began, At: time.Now(), Exit: exit, Killed: explainOOMKill(exit, kills),
				Log: n.Wrote()}
		}
	}
	switch { // the end of the node has ended the wait, but must not hide the exit
	case ended == nil:
	case time.Since(ended.At) > replaceBound:
		n.giveUp(ended)
	case n.Stopped != nil && n.Stopped() && !cluster.IsRequestedExit(ended.Exit) && ended.Exit != cluster.UnknownExit &&
		ended.Exit != exitText(syscall.WaitStatus(syscall.SIGKILL)):
		ended.Again = cluster.RestartedByCoup
		n.Died(ended.Death)
	}
}

// giveUp reports an exit after which no server has appeared. A start script that has gone on is left running.
func (n Served) giveUp(ended *departure) {
	if ended.Setup {
		ended.Again = cluster.RestartedByParent
	}
	n.Died(ended.Death)
}

// commands returns the command lines of the node's processes.
func (n Served) commands() map[string]bool {
	commands := map[string]bool{"": true} // a process that has just exited has none
	all, _ := n.Processes()
	for _, process := range all {
		commands[commandOf(filepath.Base(process.Dir))] = true
	}
	return commands
}

// startedSince reports whether the node runs a command that it did not run beside a process that has exited.
func (n Served) startedSince(ended *departure) bool {
	for command := range n.commands() {
		if !ended.others[command] {
			return true
		}
	}
	return false
}

// overdue reports whether the time allowed for restarting the server has passed.
func (n Served) overdue(ended *cluster.Death) bool {
	if cluster.IsRequestedExit(ended.Exit) {
		return time.Since(ended.At) > max(cluster.ParentRestartTime, n.ParentRestartTime)
	}
	return time.Since(ended.At) > replaceBound
}

// starting returns the PID of a process that has the latest server's command line but is not listening yet, or 0 if
// there is none.
func (n Served) starting() int {
	command := n.Command.Load()
	if command == nil {
		return 0
	}
	all, _ := n.Processes()
	for _, process := range all {
		id := filepath.Base(process.Dir)
		if pid, _ := strconv.Atoi(id); pid != n.Program && commandOf(id) == *command {
			return pid
		}
	}
	return 0
}

func commandOf(pid string) string {
	words, _ := os.ReadFile(filepath.Join("/proc", pid, "cmdline"))
	return string(words)
}

// memoryKills returns the number of processes that the kernel's OOM killer has killed so far.
func memoryKills() (n int) {
	counts, _ := os.ReadFile("/proc/vmstat")
	for line := range strings.Lines(string(counts)) {
		_, _ = fmt.Sscanf(line, "oom_kill %d", &n)
	}
	return n
}

// explainOOMKill returns an explanation if a process was probably killed by the OOM killer, and "" otherwise. before is
// the result of memoryKills from when the process was alive.
func explainOOMKill(exit string, before int) string {
	if exit != exitText(syscall.WaitStatus(syscall.SIGKILL)) || memoryKills() == before {
		return ""
	}
	return "the kernel killed processes at that time because memory had run out, and this process was probably one of them"
}

// server returns the lowest PID that listens on the node's port, and the inode of its socket. The PID is 0 if there is
// none.
func (n Served) server() (pid int, socket string) {
	sockets := n.listening()
	if len(sockets) == 0 {
		return 0, ""
	}
	all, _ := n.Processes()
	for _, process := range all {
		id, _ := strconv.Atoi(filepath.Base(process.Dir))
		if pid != 0 && id > pid {
			continue
		}
		open, _ := filepath.Glob(filepath.Join(process.Dir, "fd", "*"))
		for _, descriptor := range open {
			to, _ := os.Readlink(descriptor)
			if inode, is := strings.CutPrefix(to, "socket:"); is && slices.Contains(sockets, strings.Trim(inode, "[]")) {
				pid, socket = id, strings.Trim(inode, "[]")
			}
		}
	}
	return pid, socket
}

// listening returns the inodes of the sockets that listen on the node's port.
func (n Served) listening() (inodes []string) {
	for _, family := range []string{"tcp", "tcp6"} {
		if table, err := os.Open(fmt.Sprintf("/proc/%d/net/%s", n.First, family)); err == nil {
			inodes = append(inodes, listenersIn(table, n.Port)...)
			_ = table.Close()
		}
	}
	return inodes
}

// listenersIn returns the inodes of the sockets in a table of /proc that listen on a port. Listeners come first, and to
// list the other sockets the kernel visits every socket on the machine. So it reads less than a line at a time, and no
// further than it must.
func listenersIn(table io.Reader, port int) (inodes []string) {
	const readSize, addressField, stateField, inodeField, listens = 128, 1, 3, 9, "0A"
	lines := bufio.NewReaderSize(table, readSize)
	_, _ = lines.ReadString('\n') // the header
	for {
		line, _ := lines.ReadString('\n')
		fields := strings.Fields(line)
		if len(fields) <= inodeField || fields[stateField] != listens {
			return inodes
		}
		if strings.HasSuffix(fields[addressField], fmt.Sprintf(":%04X", port)) {
			inodes = append(inodes, fields[inodeField])
		}
	}
}

// await waits for a process to exit and describes its exit status, if the kernel reveals that to processes other than
// the parent. Until then, it calls tick every tickEvery.
func await(pid int, tick func()) (exit string) {
	handle, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return cluster.UnknownExit
	}
	defer unix.Close(handle)
	for ready := 0; ready == 0; {
		ready, err = unix.Poll([]unix.PollFd{{Fd: int32(handle), Events: unix.POLLIN}}, int(tickEvery.Milliseconds()))
		if err != nil && err != unix.EINTR {
			return cluster.UnknownExit
		}
		if ready = max(ready, 0); ready == 0 {
			tick()
		}
	}
	for begun := time.Now(); time.Since(begun) < reapBound; time.Sleep(time.Millisecond) {
		// Until the process is reaped, its status is in /proc. After that, recent kernels provide it through the pidfd.
		if fields, err := Stat(fmt.Sprintf("/proc/%d", pid)); err == nil && fields[0] == "Z" && len(fields) > 49 {
			if status, err := strconv.Atoi(fields[49]); err == nil {
				return exitText(syscall.WaitStatus(status))
			}
		}
		info := unix.PidfdInfo{Mask: unix.PIDFD_INFO_EXIT}
		if err := unix.IoctlPidfdInfo(handle, &info); err != nil {
			break
		}
		if info.Mask&unix.PIDFD_INFO_EXIT != 0 {
			return exitText(syscall.WaitStatus(info.Exit_code))
		}
	}
	return cluster.UnknownExit
}
