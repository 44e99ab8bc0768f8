package process

import (
	"errors"
	"os/exec"
	"time"
)

// RunUninterrupted is like cmd.Run for a command that Ctrl-C must not stop halfway. cmd must come from
// exec.CommandContext, and its whole process group is killed if the context ends first. A server that it starts in the
// background keeps running, even if that holds on to its output.
func RunUninterrupted(cmd *exec.Cmd) error {
	cmd.SysProcAttr, cmd.WaitDelay = OwnGroup(), 250*time.Millisecond
	cmd.Cancel = func() error { killGroup(cmd.Process); return nil }
	if err := cmd.Run(); !errors.Is(err, exec.ErrWaitDelay) {
		return err
	}
	return nil
}
