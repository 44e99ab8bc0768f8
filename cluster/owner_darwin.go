package cluster

import (
	"errors"
	"fmt"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// Started returns the start time of a process, in microseconds since 1970.
func Started(pid int) (uint64, error) {
	if errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) {
		return 0, os.ErrProcessDone
	}
	process, err := unix.SysctlKinfoProc("kern.proc.pid", pid)
	if err != nil {
		return 0, fmt.Errorf("start time of process %d: %w", pid, err)
	}
	began := process.Proc.P_starttime
	return uint64(began.Sec)*1e6 + uint64(began.Usec), nil
}
