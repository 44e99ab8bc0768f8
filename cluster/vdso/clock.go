//go:build linux

package vdso

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Clock is the clock shared by all processes of one node. It is safe for concurrent use.
type Clock struct {
	// Processes returns the node's directories in /proc. It may include processes that have exited.
	Processes func() ([]string, error)

	mu     sync.Mutex
	tracer *tracerProcess // nil before the first Set and after Close
	skewed bool           // some clock differs from the kernel's
}

// A request is a message to the tracer.
type request struct {
	PIDs  []int  // processes to attach to, unless they are traced already
	Fault *Fault // replaces the active fault; nil keeps it
}

// A response is the tracer's reply.
type response struct {
	Skewed bool
	Error  string
}

// rescanInterval is how often the tracer is told about processes that it cannot follow: those started from outside the
// node, and those it detached from while they were paused.
const rescanInterval = 50 * time.Millisecond

// Set replaces the active fault, for all current and future processes of the node. The zero Fault restores the wall
// clock and the rate of all clocks. Monotonic clocks never go backward. If the error is a
// cluster.ClockRefusal, nothing has changed.
func (c *Clock) Set(f Fault) error {
	if err := Possible(); err != nil {
		return err
	}
	return c.set(f)
}

func (c *Clock) set(f Fault) (err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.tracer == nil {
		if c.tracer, err = startTracer(); err != nil {
			return fmt.Errorf("start the clock tracer: %w", err)
		}
		go c.rescan(c.tracer)
	}
	if err := c.send(&f); err != nil || !c.skewed {
		return err
	}
	return c.send(nil) // processes that were forked while the tracer attached
}

// send sends the node's processes, and optionally a new fault, to the tracer. c.mu must be held.
func (c *Clock) send(f *Fault) error {
	dirs, err := c.Processes()
	if err != nil {
		return err
	}
	r := request{Fault: f}
	for _, dir := range dirs {
		pid, err := strconv.Atoi(filepath.Base(dir))
		if err != nil {
			return err
		}
		r.PIDs = append(r.PIDs, pid)
	}
	var reply response
	if err := json.NewEncoder(c.tracer.requests).Encode(r); err != nil {
		return fmt.Errorf("the clock tracer has exited: %w", err)
	}
	if err := c.tracer.responses.Decode(&reply); err != nil {
		return fmt.Errorf("the clock tracer has exited: %w", err)
	}
	if c.skewed = reply.Skewed; reply.Error != "" {
		return errors.New(reply.Error)
	}
	return nil
}

// rescan runs until the given tracer has been closed.
func (c *Clock) rescan(t *tracerProcess) {
	tick := time.NewTicker(rescanInterval)
	defer tick.Stop()
	for open := true; open; {
		<-tick.C
		c.mu.Lock()
		if open = c.tracer == t; open && c.skewed {
			_ = c.send(nil) // the next tick retries, and Set reports a lasting error
		}
		c.mu.Unlock()
	}
}

// Close restores the wall clock of any remaining processes and stops the tracer. The tracer does the same if this
// program dies. The Clock can be used again afterward.
func (c *Clock) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.tracer != nil {
		_ = c.tracer.requests.Close()
		_ = c.tracer.command.Wait()
		c.tracer, c.skewed = nil, false
	}
}

// Seen returns the wall time of the process with the given directory in /proc, computed from the parameters in its
// memory, and the real time.
func Seen(dir string) (seen, real time.Time, err error) {
	s, err := readSkew(dir)
	t := now(unix.CLOCK_REALTIME)
	return time.Unix(0, s[wall].at(t)), time.Unix(0, t), err
}

// roleVariable makes this program act as the tracer, or as the subject of a trial, instead of running main.
const roleVariable = "COUP_CLOCK_ROLE"

func init() {
	switch os.Getenv(roleVariable) {
	case "tracer":
		serve(os.Stdin, os.Stdout)
		os.Exit(0)
	case "subject":
		reportTime(os.Stdin, os.Stdout)
		os.Exit(0)
	}
}

type tracerProcess struct {
	command   *exec.Cmd
	requests  io.WriteCloser
	responses *json.Decoder
}

// startTracer runs the tracer as a separate process. Within this one, its wait calls would compete with package os/exec
// for the exit statuses of nodes.
func startTracer() (*tracerProcess, error) {
	command, in, out, err := startSelf("tracer")
	if err != nil {
		return nil, err
	}
	return &tracerProcess{command, in, json.NewDecoder(out)}, nil
}

// startSelf starts this program in a role. It keeps the command line, by which the container helper recognizes its own
// processes, and gets its own process group, so that Ctrl-C does not kill it before it has restored the clocks.
func startSelf(role string) (command *exec.Cmd, in io.WriteCloser, out io.Reader, err error) {
	command = &exec.Cmd{Path: "/proc/self/exe", Args: os.Args, Env: append(os.Environ(), roleVariable+"="+role),
		SysProcAttr: &syscall.SysProcAttr{Setpgid: true}}
	if in, err = command.StdinPipe(); err != nil {
		return nil, nil, nil, err
	}
	if out, err = command.StdoutPipe(); err != nil {
		return nil, nil, nil, err
	}
	return command, in, out, command.Start()
}
