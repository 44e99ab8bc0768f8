package process

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"time"

	"coup/internal/format"
)

// Child is a process that does a part of a larger test, such as one run of a sweep or one cell of a batch.
type Child struct {
	Program     string // empty for this program
	Dir         string // the working directory; empty for that of this process
	Arguments   []string
	Environment []string      // NAME=value, in addition to this process's environment
	Limit       time.Duration // interrupt the child after this time; 0 means no limit
	// Grace is how long the child may take after an interrupt to heal its cluster, check the history and clean up. It is
	// then killed. Zero means 20 minutes.
	Grace time.Duration
	// Signal, if not nil, replaces the interrupt.
	Signal os.Signal
	// Background lowers the CPU priority of the child and of the processes that it starts, except on Windows. On
	// Linux, their timers may also be a millisecond late.
	Background bool
	// Standalone makes a coup behave as if a user had started it. It may then add clusters, and keeps its own record.
	Standalone bool
	// Stdout and Stderr, if not nil, get the child's output as it is written, in place of the fields of Result.
	Stdout, Stderr io.Writer
}

// Result describes how a Child ended.
type Result struct {
	Stdout   []byte
	Stderr   []byte // only the last 64 KiB
	ExitCode int    // -1 if a signal killed it
	Status   string // such as "exit status 1" or "signal: killed"
	Took     time.Duration
	CPUTime  time.Duration
	TimedOut bool // it was interrupted because it reached its limit
}

// Run runs the child and waits for it. It interrupts the child when stopCtx ends, and again when killCtx ends, as two
// presses of Ctrl-C would. On Linux the child is also interrupted if this process is killed. An error means that the
// child could not be run. A nonzero exit code is not one, because it encodes the verdict.
func (c Child) Run(stopCtx, killCtx context.Context) (Result, error) {
	if c.Program == "" {
		self, err := os.Executable()
		if err != nil {
			return Result{ExitCode: -1}, fmt.Errorf("locate the coup executable: %w", err)
		}
		c.Program = self
	}
	bounded := stopCtx
	if c.Limit > 0 {
		var cancel context.CancelFunc
		bounded, cancel = context.WithTimeout(stopCtx, c.Limit)
		defer cancel()
	}
	var stdout bytes.Buffer
	var stderr Tail
	child := exec.CommandContext(killCtx, c.Program, c.Arguments...)
	child.Env, child.Stdout, child.Stderr = append(os.Environ(), c.Environment...), &stdout, &stderr
	if !c.Standalone {
		child.Env = append(child.Env, ChildVariable+"=1")
	}
	if c.Stdout != nil {
		child.Stdout = c.Stdout
	}
	if c.Stderr != nil {
		child.Stderr = c.Stderr
	}
	child.Dir, child.WaitDelay = c.Dir, cmp.Or(c.Grace, 20*time.Minute)
	child.Cancel = func() error {
		if c.Signal != nil {
			return child.Process.Signal(c.Signal)
		}
		return interrupt(child.Process)
	}
	child.SysProcAttr = OwnGroup() // so that a Ctrl-C reaches it once, through stopCtx
	endWithParent(child.SysProcAttr)
	runtime.LockOSThread() // the parent-death signal is tied to the thread that starts the child
	defer runtime.UnlockOSThread()
	if c.Background {
		defer relaxTimers()()
	}
	start := time.Now()
	if err := child.Start(); err != nil {
		return Result{ExitCode: -1}, err
	}
	if c.Background {
		lowerPriority(child.Process)
	}
	ended := make(chan struct{})
	defer close(ended)
	defer context.AfterFunc(bounded, func() {
		_ = child.Cancel()
		select {
		case <-ended:
		case <-time.After(child.WaitDelay):
			_ = child.Process.Kill()
		}
	})()
	err := child.Wait()
	if child.ProcessState == nil {
		return Result{ExitCode: -1}, err
	}
	return Result{Stdout: stdout.Bytes(), Stderr: stderr.data, ExitCode: child.ProcessState.ExitCode(),
		Took: time.Since(start), TimedOut: bounded.Err() != nil && stopCtx.Err() == nil,
		CPUTime: child.ProcessState.UserTime() + child.ProcessState.SystemTime(), Status: child.ProcessState.String()}, nil
}

// Decode parses the output of a child that ran with --json. If there is none, the error is the child's last message.
func (r Result) Decode(into any) error {
	if len(r.Stdout) == 0 {
		return errors.New(cmp.Or(format.LastLine(string(r.Stderr)), "it printed nothing"))
	}
	if err := json.Unmarshal(r.Stdout, into); err != nil {
		return fmt.Errorf("its output is not valid JSON: %w", err)
	}
	return nil
}
