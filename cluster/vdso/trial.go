//go:build linux

package vdso

import (
	"bufio"
	"fmt"
	"io"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Possible returns nil if clocks can be skewed on this machine, and otherwise the reason why not. The first call finds
// out by skewing the clock of a new process.
func Possible() error { return trial() }

var trial = sync.OnceValue(func() error {
	if err := supported(); err != nil {
		return err
	}
	subject, in, out, err := startSelf("subject")
	if err != nil {
		return fmt.Errorf("start a process to try a clock fault on: %w", err)
	}
	c := &Clock{Processes: func() ([]string, error) { return []string{procDir(subject.Process.Pid)}, nil }}
	defer func() {
		_ = in.Close()
		c.Close()
		_ = subject.Wait()
	}()
	read := func() (seen int64, err error) {
		if _, err = fmt.Fprintln(in); err == nil {
			_, err = fmt.Fscanln(out, &seen)
		}
		return seen, err
	}
	if _, err := read(); err != nil {
		return fmt.Errorf("start a process to try a clock fault on: %w", err)
	}
	const jump = 24 * time.Hour
	if err := c.set(Fault{Jump: jump}); err != nil {
		return err
	}
	seen, err := read()
	if err != nil {
		return fmt.Errorf("a process did not survive a change of its clock: %w", err)
	}
	if offset := time.Duration(seen - now(unix.CLOCK_REALTIME)); offset.Round(time.Hour) != jump {
		return fmt.Errorf("a clock that was moved by %v is off by %v", jump, offset)
	}
	return nil
})

// reportTime prints the wall time once for each line of input.
func reportTime(in io.Reader, out io.Writer) {
	allowTracing()
	for lines := bufio.NewScanner(in); lines.Scan(); {
		fmt.Fprintln(out, time.Now().UnixNano())
	}
}

// allowTracing lets a process other than an ancestor trace this one under the Yama security module. Nodes do not need
// it, because coup has CAP_SYS_PTRACE in their user namespace.
func allowTracing() { _ = unix.Prctl(unix.PR_SET_PTRACER, unix.PR_SET_PTRACER_ANY, 0, 0, 0) }

func procDir(pid int) string { return fmt.Sprintf("/proc/%d", pid) }
