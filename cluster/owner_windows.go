package cluster

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/windows"
)

// stillActive is the exit code that Windows reports for a running process.
const stillActive = 259

// Started returns the start time of a process as a FILETIME, in units of 100 ns.
func Started(pid int) (uint64, error) {
	process, err := windows.OpenProcess(windows.PROCESS_QUERY_LIMITED_INFORMATION, false, uint32(pid))
	if errors.Is(err, windows.ERROR_INVALID_PARAMETER) {
		return 0, os.ErrProcessDone
	}
	if err != nil {
		return 0, fmt.Errorf("start time of process %d: %w", pid, err)
	}
	defer windows.CloseHandle(process)
	// A process that has exited can still be opened while another handle to it is open.
	var code uint32
	if err := windows.GetExitCodeProcess(process, &code); err == nil && code != stillActive {
		return 0, os.ErrProcessDone
	}
	var began, ended, kernel, user windows.Filetime
	if err := windows.GetProcessTimes(process, &began, &ended, &kernel, &user); err != nil {
		return 0, fmt.Errorf("start time of process %d: %w", pid, err)
	}
	return uint64(began.HighDateTime)<<32 | uint64(began.LowDateTime), nil
}
