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
)

// Process is one that runs in a node. Those that only wait to be reaped are left out: they hold neither ports nor
// files.
type Process struct {
	Dir     string // in /proc
	Stopped bool   // each of its threads is
}

// InNetwork are the processes in a network namespace, but for this one, whoever started them. The name is as links in
// /proc have it.
func InNetwork(name string) ([]Process, error) { return inNetwork("/proc", name) }

func inNetwork(proc, name string) ([]Process, error) {
	self, err := os.Readlink(filepath.Join(proc, "self"))
	if err != nil {
		return nil, err
	}
	return those(proc, func(dir string) bool {
		// Where /proc is the machine's own, strangers do not say where they are.
		there, err := os.Readlink(filepath.Join(dir, "ns/net"))
		return err == nil && there == name && filepath.Base(dir) != self
	})
}

// those are the processes that a look into their folder in /proc tells apart.
func those(proc string, are func(dir string) bool) (all []Process, err error) {
	dirs, err := filepath.Glob(filepath.Join(proc, "[0-9]*"))
	for _, dir := range dirs {
		if err == nil && are(dir) {
			all, err = look(all, dir)
		}
	}
	return all, err
}

// Below are a process and all that descend from it. Of a node's first process these are all that run in the node, for
// orphans become its children.
func Below(first int) (all []Process, err error) {
	dirs, err := filepath.Glob("/proc/[0-9]*")
	if err != nil {
		return nil, err
	}
	children := map[string][]string{}
	for _, dir := range dirs {
		if fields, err := Stat(dir); err == nil {
			children[fields[1]] = append(children[fields[1]], filepath.Base(dir))
		}
	}
	for next := []string{strconv.Itoa(first)}; len(next) > 0; next = append(next[1:], children[next[0]]...) {
		if all, err = look(all, filepath.Join("/proc", next[0])); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// look adds the process of that folder, unless it has just ended.
func look(all []Process, dir string) ([]Process, error) {
	switch stopped, err := Stopped(dir); {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ESRCH):
	case err != nil:
		return nil, err
	default:
		all = append(all, Process{dir, stopped})
	}
	return all, nil
}

// Stat are the fields of a /proc/<pid>/stat after the command's name, which is in brackets and may hold anything: the
// state, the parent, ...
func Stat(dir string) ([]string, error) {
	stat, err := os.ReadFile(filepath.Join(dir, "stat"))
	if err != nil {
		return nil, err
	}
	fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
	if len(fields) < 2 {
		return nil, fmt.Errorf("state of %s: /proc tells too little", dir)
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

// program is the folder in /proc of the program that the node was started with.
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

// InGroup are the processes of one of systemd's control groups, and of those below it.
func InGroup(name string) ([]Process, error) {
	return those("/proc", func(dir string) bool {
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

// Began is when a process began, to a hundredth of a second.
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
