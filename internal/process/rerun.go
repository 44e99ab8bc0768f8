package process

import (
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
)

// Rerun executes this program's command line in a child process with the same streams, forwards the signals that ask
// it to exit, and waits for it.
func Rerun() (*os.ProcessState, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	// The child is in the same process group, so a terminal's Ctrl-C reaches it twice; see SecondInterrupt.
	signals := make(chan os.Signal, 8)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer func() { signal.Stop(signals); close(signals) }()
	child := &exec.Cmd{Path: self, Args: os.Args, Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr}
	if err := child.Start(); err != nil {
		return nil, err
	}
	go func() {
		for s := range signals {
			_ = child.Process.Signal(s)
		}
	}()
	if err := child.Wait(); err != nil && !errors.As(err, new(*exec.ExitError)) {
		return nil, err
	}
	return child.ProcessState, nil
}
