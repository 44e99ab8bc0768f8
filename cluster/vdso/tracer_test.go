//go:build linux && amd64

package vdso

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"coup/cluster/tree"
)

// subjects are programs that answer each line of input with two numbers.
var subjects = map[string]func(){"spin": spin}

// spin reads the monotonic clock on several threads, and reports how often it went backward and how often it was read.
func spin() {
	var backward, readings atomic.Int64
	start := time.Now()
	for range 2 {
		go func() {
			for last := time.Duration(0); ; readings.Add(1) {
				t := time.Since(start)
				if t < last {
					backward.Add(1)
				}
				last = t
			}
		}()
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		fmt.Println(backward.Load(), readings.Load())
	}
}

// command runs a program in a way that allows the tracer to attach.
func command(t *testing.T, name string, arguments ...string) *exec.Cmd {
	path, err := exec.LookPath(name)
	require.NoError(t, err)
	c := exec.Command("/proc/self/exe", append([]string{path}, arguments...)...)
	c.Env, c.Stderr = append(os.Environ(), tellTime+"=exec"), os.Stderr
	return c
}

func script(t *testing.T, text string) program { return run(t, command(t, "bash", "-c", text)) }

func TestMonotonicClockNeverGoesBackward(t *testing.T) {
	c := exec.Command("/proc/self/exe")
	c.Env = append(os.Environ(), tellTime+"=spin")
	p := run(t, c)
	clock := clockOf(t, p)
	for range 5 {
		for _, f := range []Fault{{Rate: 0.01}, {Rate: 100}, {Rate: 0.01}, {Jump: -time.Minute}, {Rate: 100}, {}} {
			require.NoError(t, clock.Set(f))
		}
		clock.Close()
	}
	backward, readings := p.ask()
	require.Zero(t, backward.UnixNano())
	require.Positive(t, readings)
}

// A signal handler can interrupt the kernel's clock_gettime before the first patch, and return to it afterward.
func TestFreezeWaitsForAHandlerThatInterruptedAReading(t *testing.T) {
	c := exec.Command("/proc/self/exe")
	c.Env = append(os.Environ(), tellTime+"=spin")
	p := run(t, c)
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	tr := &tracer{threads: map[int]*thread{}}
	defer tr.release()
	require.NoError(t, tr.freezeUntraced([]int{p.pid}, false))
	var reader *thread
	for deadline := time.Now().Add(time.Minute); reader == nil; tr.collect() {
		require.True(t, time.Now().Before(deadline), "no thread was stopped while it read the clock")
		for _, th := range tr.threads {
			if th.stopped && th.signal != 0 && th.inVDSO() {
				reader = th
			} else if th.stopped {
				th.stopped = false
				require.NoError(t, unix.PtraceCont(th.id, 0))
				time.Sleep(time.Millisecond)
				// A signal that is sent during a stop would stop the thread again before it advances.
				if tr.collect(); !th.stopped {
					require.NoError(t, unix.Tgkill(p.pid, th.id, unix.SIGURG))
				}
			}
		}
	}
	// A single step delivers the signal, and stops at the first instruction of its handler.
	require.NoError(t, ptrace(unix.PTRACE_SINGLESTEP, reader.id, uintptr(reader.signal)))
	_, err := unix.Wait4(reader.id, nil, unix.WALL, nil)
	require.NoError(t, err)
	reader.signal = 0
	require.False(t, reader.inVDSO())
	require.True(t, reader.returnsToVDSO())

	require.NoError(t, tr.freeze([]*thread{reader}))
	require.False(t, reader.returnsToVDSO())
}

// After a rate fault, the monotonic clock keeps its offset and runs at the real rate.
func TestHealedClockRunsAtTheRealRate(t *testing.T) {
	since := now(unix.CLOCK_MONOTONIC)
	ahead := skew{monotonic: {Since: since, Then: since + 60e9, Rate: 10 * realRate}}
	healed := ahead.next(Fault{})
	require.Zero(t, healed[wall])
	require.Equal(t, int64(realRate), healed[monotonic].Rate)
	require.GreaterOrEqual(t, healed[monotonic].Then-healed[monotonic].Since, int64(60e9))
	require.Zero(t, skew{}.next(Fault{}))
}

func TestShortLivedProgramsSeeTheFault(t *testing.T) {
	p := script(t, `while read; do date '+%s%N 0'; done`)
	require.NoError(t, clockOf(t, p).Set(Fault{Jump: 24 * time.Hour}))
	for range 5 {
		seen, _ := p.ask()
		require.Equal(t, 24*time.Hour, time.Until(seen).Round(time.Hour))
	}
}

func TestTheTracerDoesNotTraceItself(t *testing.T) {
	p := start(t)
	c := clockOf(t, p)
	c.Processes = func() ([]string, error) { return []string{p.proc, procDir(c.tracer.command.Process.Pid)}, nil }
	require.NoError(t, c.Set(Fault{Jump: time.Hour}))
}

func TestParentSeesNoStop(t *testing.T) {
	p := start(t)
	c := clockOf(t, p)
	require.NoError(t, c.Set(Fault{Jump: time.Hour}))
	require.NoError(t, c.Set(Fault{}))
	var status unix.WaitStatus
	pid, err := unix.Wait4(p.pid, &status, unix.WNOHANG|unix.WUNTRACED|unix.WCONTINUED, nil)
	require.NoError(t, err)
	require.Zero(t, pid, "status %#x", status)
}

func TestPauseDuringAFault(t *testing.T) {
	p := script(t, `while read; do date '+%s%N 0'; done`)
	c := clockOf(t, p)
	require.NoError(t, c.Set(Fault{Jump: time.Hour}))
	require.NoError(t, syscall.Kill(p.pid, syscall.SIGSTOP))
	require.Eventually(t, func() bool {
		stopped, _ := tree.Stopped(p.proc)
		return stopped
	}, time.Minute, time.Millisecond)
	require.NoError(t, c.Set(Fault{Jump: 24 * time.Hour}))
	require.NoError(t, syscall.Kill(p.pid, syscall.SIGCONT))
	require.Eventually(t, func() bool { return statusField(p.pid, "TracerPid") != 0 }, time.Minute, time.Millisecond)
	require.NoError(t, c.Set(Fault{Jump: 48 * time.Hour}))
	seen, _ := p.ask()
	require.Equal(t, 48*time.Hour, time.Until(seen).Round(time.Hour))
}

// Each wait is for a deadline 2 ms ahead on a clock that is a day ahead. Without translation it would last for a day.
func TestAbsoluteDeadlinesAreTranslated(t *testing.T) {
	const ahead = int64(24 * time.Hour)
	c := exec.Command("/proc/self/exe")
	c.Env = append(os.Environ(), tellTime+"=wait")
	in, err := c.StdinPipe()
	require.NoError(t, err)
	out, err := c.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, c.Start())
	lines := bufio.NewScanner(out)
	require.True(t, lines.Scan())
	defer time.AfterFunc(time.Minute, func() { _ = c.Process.Kill() }).Stop()

	// The tracer runs on this thread, so that it can be made to stop a Go program at system calls.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	tr := &tracer{threads: map[int]*thread{}}
	threads, err := tr.attach(c.Process.Pid, true)
	require.NoError(t, err)
	threads[0].process.request = unix.PTRACE_SYSCALL
	require.NoError(t, tr.freeze(threads))
	var s skew
	for clock, id := range clockIDs {
		s[clock] = line{Since: now(id), Then: now(id) + ahead, Rate: realRate}
	}
	tr.change(s)
	tr.resumeAll()
	_, err = fmt.Fprintln(in)
	require.NoError(t, err)
	for len(tr.threads) > 0 && tr.handleStop() {
	}
	var report []string
	for lines.Scan() {
		report = append(report, lines.Text())
	}
	require.Equal(t, []string{"clock_nanosleep ok", "futex ok", "futex realtime ok", "timerfd ok"}, report)
}

func init() { subjects["wait"] = waitForDeadlines }

//go:linkname nanotime runtime.nanotime
func nanotime() int64

func waitForDeadlines() {
	fmt.Println("ready")
	_, _ = fmt.Scanln()
	wallTime := func() int64 { return time.Now().UnixNano() }
	futex := func(op uintptr) func(*unix.Timespec) error {
		return func(deadline *unix.Timespec) error {
			_, _, errno := unix.Syscall6(unix.SYS_FUTEX, uintptr(unsafe.Pointer(new(uint32))), op, 0,
				uintptr(unsafe.Pointer(deadline)), 0, 1<<32-1)
			return errno
		}
	}
	for _, w := range []struct {
		name string
		now  func() int64
		wait func(*unix.Timespec) error
	}{
		{"clock_nanosleep", nanotime, func(deadline *unix.Timespec) error {
			return unix.ClockNanosleep(unix.CLOCK_MONOTONIC, unix.TIMER_ABSTIME, deadline, nil)
		}},
		{"futex", nanotime, futex(9)},
		{"futex realtime", wallTime, futex(9 | 0x100)},
		{"timerfd", nanotime, func(deadline *unix.Timespec) error {
			fd, _ := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, 0)
			_ = unix.TimerfdSettime(fd, unix.TFD_TIMER_ABSTIME, &unix.ItimerSpec{Value: *deadline}, nil)
			_, err := unix.Read(fd, make([]byte, 8))
			return err
		}},
	} {
		until := w.now() + 2e6
		deadline := unix.NsecToTimespec(until)
		for w.wait(&deadline) == unix.EINTR {
		}
		if w.now() >= until && deadline.Nano() == until {
			fmt.Println(w.name, "ok")
		}
	}
}

func TestPrologues(t *testing.T) {
	const from, to = 0x1000, 0x1800
	for name, c := range map[string]struct {
		code, kept string
		target     int
	}{
		"push, mov, push": {"\x55\x48\x89\xe5\x41\x55\x41\x54", "\x55\x48\x89\xe5\x41\x55", from + 6},
		"endbr64, push":   {"\xf3\x0f\x1e\xfa\x55\x48\x89\xe5", "\x55", from + 5},
		"jmp":             {"\xe9\x9b\xfd\xff\xff\x66\x90", "", from + 5 - 0x265},
		"endbr64, jmp":    {"\xf3\x0f\x1e\xfa\xe9\x10\x00\x00\x00", "", from + 9 + 0x10},
	} {
		moved, err := movable([]byte(c.code))
		require.NoError(t, err, name)
		require.Equal(t, appendJump([]byte(c.kept), to+len(c.kept), c.target), trampoline(moved, from, to), name)
	}
	_, err := movable([]byte("\x48\x8d\x05\x00\x00\x00\x00")) // lea with a RIP-relative address
	require.ErrorContains(t, err, "48 8d 05")
}
