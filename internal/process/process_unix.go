//go:build unix

package process

import (
	"os"
	"runtime"
	"runtime/debug"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// OwnGroup returns attributes that start a process in its own process group. Ctrl-C then reaches only this program,
// which forwards it.
func OwnGroup() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// interrupt asks a process that was started with OwnGroup to exit.
func interrupt(p *os.Process) error { return p.Signal(syscall.SIGTERM) }

// backgroundNice gives a thread about a third of the CPU time of a normal one, while both have work.
const backgroundNice = 5

// lowerPriority makes a process that was started with OwnGroup yield the CPUs to others. It addresses the group,
// because on Linux each thread has its own priority. The call fails only if the priority is even lower already.
func lowerPriority(p *os.Process) { _ = unix.Setpriority(unix.PRIO_PGRP, p.Pid, backgroundNice) }

// Time returns the CPU time that this process has used.
func Time() time.Duration {
	var used unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &used); err != nil {
		return 0
	}
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}

// PeakMemory returns the peak resident memory of an exited process, in bytes.
func PeakMemory(p *os.ProcessState) int64 {
	used, ok := p.SysUsage().(*syscall.Rusage)
	if !ok {
		return 0
	}
	if runtime.GOOS == "darwin" { // macOS counts bytes; other systems count KiB
		return int64(used.Maxrss)
	}
	return int64(used.Maxrss) << 10
}

// interruptGroup sends SIGINT to the group of a process that was started with OwnGroup, as Ctrl-C would.
func interruptGroup(p *os.Process) { _ = syscall.Kill(-p.Pid, syscall.SIGINT) }

// killGroup kills the group of a process that was started with OwnGroup.
func killGroup(p *os.Process) { _ = syscall.Kill(-p.Pid, syscall.SIGKILL) }

// Inherited returns an element of the ExtraFiles with which this process was started. Its children do not inherit it.
func Inherited(index int) *os.File {
	syscall.CloseOnExec(3 + index)
	return os.NewFile(uintptr(3+index), "inherited")
}

// AbortOnCrash makes a panic or a fatal error of the runtime end this process with SIGABRT instead of exit code 2. It
// has no effect on PID 1, which the kernel protects from that signal.
func AbortOnCrash() { debug.SetTraceback("crash") }

// Aborted reports whether a process has crashed after it called AbortOnCrash.
func Aborted(p *os.ProcessState) bool {
	status, ok := p.Sys().(syscall.WaitStatus)
	return ok && status.Signaled() && status.Signal() == syscall.SIGABRT
}
