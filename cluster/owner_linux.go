package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
)

// pidNamespace returns the inode number of this process's PID namespace.
func pidNamespace() (uint64, error) {
	var stat syscall.Stat_t
	if err := syscall.Stat("/proc/self/ns/pid", &stat); err != nil {
		return 0, fmt.Errorf("PID namespace: %w", err)
	}
	return stat.Ino, nil
}

// Started returns the start time of a process, in clock ticks since boot.
func Started(pid int) (uint64, error) {
	if errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) {
		return 0, os.ErrProcessDone
	}
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if errors.Is(err, syscall.ESRCH) { // the process has just exited
		return 0, os.ErrProcessDone
	}
	if err != nil {
		return 0, fmt.Errorf("start time of process %d: %w", pid, err)
	}
	// The command name, in parentheses, may contain any character. The start time (field 22) is the 20th field after
	// it.
	fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
	if len(fields) < 20 {
		return 0, fmt.Errorf("start time of process %d: /proc has too few fields", pid)
	}
	return strconv.ParseUint(fields[19], 10, 64)
}
