package process

import (
	"os"
	"runtime/debug"
	"syscall"
	"time"

	"golang.org/x/sys/windows"
)

// OwnGroup returns attributes that start a process in its own process group. Ctrl-C then reaches only this program,
// which forwards it.
func OwnGroup() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{CreationFlags: windows.CREATE_NEW_PROCESS_GROUP}
}

// interrupt asks a process that was started with OwnGroup to exit. Such a group ignores Ctrl-C, so it sends Ctrl-Break,
// which Go also reports as os.Interrupt.
func interrupt(p *os.Process) error {
	return windows.GenerateConsoleCtrlEvent(windows.CTRL_BREAK_EVENT, uint32(p.Pid))
}

func lowerPriority(*os.Process) {}

// Time returns the CPU time that this process has used.
func Time() time.Duration {
	var began, ended, kernel, user windows.Filetime
	if err := windows.GetProcessTimes(windows.CurrentProcess(), &began, &ended, &kernel, &user); err != nil {
		return 0
	}
	units := func(t windows.Filetime) int64 { return int64(t.HighDateTime)<<32 | int64(t.LowDateTime) }
	return time.Duration(100 * (units(kernel) + units(user)))
}

// PeakMemory returns 0, because it is not implemented on Windows.
func PeakMemory(*os.ProcessState) int64 { return 0 }

// interruptGroup sends Ctrl-Break to the group of a process that was started with OwnGroup.
func interruptGroup(p *os.Process) { _ = interrupt(p) }

// killGroup kills only the process itself, because Windows cannot kill a group.
func killGroup(p *os.Process) { _ = p.Kill() }

// Inherited returns nil, because a process cannot be started with ExtraFiles on Windows.
func Inherited(int) *os.File { return nil }

// AbortOnCrash makes a panic or a fatal error of the runtime end this process with an exception instead of exit code 2.
func AbortOnCrash() { debug.SetTraceback("wer") }

// Aborted reports false, because on Windows a process that has crashed has an exit code like any other.
func Aborted(*os.ProcessState) bool { return false }
