package file

import (
	"os/exec"
	"syscall"
)

// ownGroup makes a command run in its own process group, so that it does not receive signals meant for coup.
func ownGroup(c *exec.Cmd) {
	c.SysProcAttr = &syscall.SysProcAttr{CreationFlags: syscall.CREATE_NEW_PROCESS_GROUP}
}

// killGroup kills a process, but not its children.
func killGroup(c *exec.Cmd) { _ = c.Process.Kill() }
