//go:build linux

package vdso

import (
	"debug/elf"
	"errors"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"coup/cluster/tree"
)

// A process is one traced program. Exec replaces the record.
type process struct {
	id      int
	version int     // of the skew in its memory; 0 if it is not known
	request int     // cached by resumeRequest
	offsets offsets // as of the latest install
	yielded bool    // see tracer.yield
}

// resumeRequest returns the ptrace request that resumes the process's threads. Stopping at every system call is slow,
// so statically linked Go programs are spared: their runtime waits with relative timeouts only.
func (p *process) resumeRequest() int {
	if p.request == 0 {
		p.request = unix.PTRACE_SYSCALL
		if f, err := elf.Open(procDir(p.id) + "/exe"); err == nil {
			defer f.Close()
			// Only programs with C code have the C library's constructors.
			if f.Section(".go.buildinfo") != nil && f.Section(".init_array") == nil {
				p.request = unix.PTRACE_CONT
			}
		}
	}
	return p.request
}

// install writes a skew into the process, through one of its threads that is stopped.
func (p *process) install(thread int, s skew) error {
	p.offsets = offsetsOf(thread)
	if err := patch(thread, s.shifted(p.offsets, 1)); !errors.Is(err, errNoVDSO) {
		return err
	}
	return nil
}

func threadsOf(pid int) (ids []int) {
	entries, _ := os.ReadDir(procDir(pid) + "/task") // empty if the process has exited
	for _, e := range entries {
		if id, err := strconv.Atoi(e.Name()); err == nil {
			ids = append(ids, id)
		}
	}
	return ids
}

// state returns a thread's state letter from proc(5), or 'X' if it is gone.
func state(id int) byte {
	fields, err := tree.Stat(procDir(id))
	if err != nil {
		return 'X'
	}
	return fields[0][0]
}

// exiting reports whether a thread has exited or has already given up its memory.
func exiting(id int) bool {
	_, err := os.Readlink(procDir(id) + "/exe")
	return errors.Is(err, os.ErrNotExist) || slices.Contains([]byte("ZX"), state(id))
}

// tracedByUs reports whether the kernel attached a new thread to this tracer before its first stop was seen.
func tracedByUs(id int) bool { return statusField(id, "TracerPid") == unix.Gettid() }

// statusField returns a number from a thread's status file, or 0 if the thread is gone.
func statusField(id int, name string) int {
	status, _ := os.ReadFile(procDir(id) + "/status")
	_, rest, _ := strings.Cut(string(status), "\n"+name+":\t")
	value, _, _ := strings.Cut(rest, "\n")
	n, _ := strconv.Atoi(value)
	return n
}
