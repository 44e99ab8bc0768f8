package process

import (
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"syscall"
	"time"
)

// ErrInterrupted reports that a signal to this process ended a build.
var ErrInterrupted = errors.New("interrupted")

// buildGrace is how long an interrupted build may take to remove its temporary files.
const buildGrace = 5 * time.Second

// RunBuild is like cmd.Run for a command that starts further processes, such as a compiler driver. cmd must come from
// exec.CommandContext. If the context is done, or this process receives SIGINT, SIGTERM or SIGHUP, RunBuild interrupts
// the command's whole process group and then kills what is left of it. After a signal, it returns ErrInterrupted.
func RunBuild(cmd *exec.Cmd) error {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	if !signal.Ignored(syscall.SIGHUP) { // respect nohup
		signal.Notify(signals, syscall.SIGHUP)
	}
	defer signal.Stop(signals)
	canceled := make(chan struct{})
	cmd.Cancel = func() error { close(canceled); return nil }
	cmd.SysProcAttr = OwnGroup()
	endWithParent(cmd.SysProcAttr)
	runtime.LockOSThread() // the parent-death signal is tied to the thread that starts the child
	defer runtime.UnlockOSThread()
	if err := cmd.Start(); err != nil {
		return err
	}
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()
	var interrupted bool
	select {
	case err := <-exited:
		return err
	case <-canceled:
	case <-signals:
		interrupted = true
	}
	interruptGroup(cmd.Process)
	late := time.AfterFunc(buildGrace, func() { killGroup(cmd.Process) })
	err := <-exited
	late.Stop()
	killGroup(cmd.Process)
	if interrupted {
		return ErrInterrupted
	}
	return err
}
