//go:build !windows

package file

import (
	"os/exec"
	"syscall"
)

// ownGroup makes a command run in its own process group, so that it does not receive signals meant for coup.
func ownGroup(c *exec.Cmd) { c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} }

// killGroup kills a process that was started with ownGroup, and its children.
func killGroup(c *exec.Cmd) { _ = syscall.Kill(-c.Process.Pid, syscall.SIGKILL) }
