//go:build linux

package tree

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"coup/cluster"
	"coup/internal/process"
)

// A Process is a process that runs in a node. Zombies are omitted, because they hold no ports or files.
type Process struct {
	Dir     string // its directory in /proc
	Stopped bool   // all of its threads are stopped
}

// Dirs returns the directories of the processes that a search has found, even if it then failed.
func Dirs(found []Process, _ error) (dirs []string) {
	for _, p := range found {
		dirs = append(dirs, p.Dir)
	}
	return dirs
}

// InNetwork returns all processes in a network namespace, no matter who started them. name is the target of the
// namespace's link in /proc. It omits this process, and its children that have not called exec yet.
func InNetwork(name string) ([]Process, error) { return inNetwork("/proc", name) }

func inNetwork(proc, name string) ([]Process, error) {
	self, err := os.Readlink(filepath.Join(proc, "self"))
	if err != nil {
		return nil, err
	}
	return processesWhere(proc, func(dir string) bool {
		// In the host's /proc, the links of unrelated processes may be unreadable.
		there, err := os.Readlink(filepath.Join(dir, "ns/net"))
		return err == nil && there == name && filepath.Base(dir) != self && !beforeExec(dir, self)
	})
}

// beforeExec reports whether a process is a child of parent that has not called exec yet. Go starts programs with
// vfork, so such a child shares its parent's memory and blocks it. A clock fault in the child would change the parent's
// clock, and a pause would stop the parent.
func beforeExec(dir, parent string) bool {
	const flagsField, forkNoExec = 6, 0x40 // PF_FORKNOEXEC in the kernel's sched.h
	fields, err := Stat(dir)
	if err != nil || len(fields) <= flagsField || fields[1] != parent {
		return false
	}
	flags, _ := strconv.ParseUint(fields[flagsField], 10, 64)
	return flags&forkNoExec != 0
}

// processesWhere returns the processes whose directory in /proc satisfies are.
func processesWhere(proc string, are func(dir string) bool) (all []Process, err error) {
	dirs, err := filepath.Glob(filepath.Join(proc, "[0-9]*"))
	for _, dir := range dirs {
		if err == nil && are(dir) {
			all, err = appendProcess(all, dir)
		}
	}
	return all, err
}

// Below returns a process and all of its descendants. For a node's init process, these are all processes of the node,
// because it adopts orphans.
func Below(first int) (all []Process, err error) {
	for _, dir := range process.Descendants(first) {
		if all, err = appendProcess(all, dir); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// appendProcess appends the process with that /proc directory to all, unless it has just exited.
func appendProcess(all []Process, dir string) ([]Process, error) {
	switch stopped, err := Stopped(dir); {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ESRCH):
	case err != nil:
		return nil, err
	default:
		all = append(all, Process{dir, stopped})
	}
	return all, nil
}

// Stat returns the fields of /proc/<pid>/stat that follow the command name, starting with the state and the parent PID.
// The name is in parentheses and may contain any character.
func Stat(dir string) ([]string, error) {
	stat, err := os.ReadFile(filepath.Join(dir, "stat"))
	if err != nil {
		return nil, err
	}
	fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
	if len(fields) < 2 {
		return nil, fmt.Errorf("state of %s: /proc has too few fields", dir)
	}
	return fields, nil
}

// Stopped reports whether no thread of a process can run. dir is its directory in /proc. A ptrace stop does not
// count, because the tracer that skews clocks resumes the thread at once.
func Stopped(dir string) (bool, error) {
	threads, err := os.ReadDir(filepath.Join(dir, "task"))
	if err != nil {
		return false, err
	}
	for _, thread := range threads {
		fields, err := Stat(filepath.Join(dir, "task", thread.Name()))
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ESRCH) {
			continue
		} else if err != nil {
			return false, err
		}
		if !strings.Contains("TZX", fields[0]) {
			return false, nil
		}
	}
	return true, nil
}

// program returns the /proc directory of the node's main program.
func (p *Tree) program() (string, error) {
	all, err := p.Processes()
	if err != nil {
		return "", err
	}
	for _, found := range all {
		status, err := os.ReadFile(filepath.Join(found.Dir, "status"))
		if err == nil && innermostPID(string(status)) == p.Main {
			return found.Dir, nil
		}
	}
	return "", os.ErrProcessDone
}

// innermostPID is the last pid in the NSpid line of a /proc/<pid>/status.
func innermostPID(status string) int {
	for line := range strings.Lines(status) {
		if pids, ok := strings.CutPrefix(line, "NSpid:"); ok {
			fields := strings.Fields(pids)
			if len(fields) > 0 {
				pid, _ := strconv.Atoi(fields[len(fields)-1])
				return pid
			}
		}
	}
	return 0
}

// InGroup returns the processes in a systemd control group and its descendants.
func InGroup(name string) ([]Process, error) {
	return processesWhere("/proc", func(dir string) bool {
		text, _ := os.ReadFile(filepath.Join(dir, "cgroup"))
		for line := range strings.Lines(string(text)) {
			fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
			if len(fields) == 3 && (fields[1] == "" || fields[1] == "name=systemd") &&
				strings.HasPrefix(fields[2]+"/", name+"/") {
				return true
			}
		}
		return false
	})
}

// Began returns the start time of a process, with a resolution of 10 ms.
func Began(pid int) (time.Time, error) {
	ticks, err := cluster.Started(pid)
	if err != nil {
		return time.Time{}, err
	}
	var up unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &up); err != nil {
		return time.Time{}, err
	}
	return time.Now().Add(time.Duration(ticks)*time.Second/100 - time.Duration(up.Nano())), nil
}
