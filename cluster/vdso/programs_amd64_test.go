//go:build linux

package vdso

import (
	"bufio"
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"coup/cluster"
)

func init() {
	subjects["file ring"] = func() { holdRing(3) }   // FSYNC
	subjects["timer ring"] = func() { holdRing(11) } // TIMEOUT
	subjects["time namespace"] = enterTimeNamespace
}

func answerWithTheTime() {
	begun := time.Now()
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		fmt.Println(time.Now().UnixNano(), int64(time.Since(begun)))
	}
}

func subject(t *testing.T, role string, attributes *syscall.SysProcAttr) program {
	c := exec.Command("/proc/self/exe")
	c.Env, c.SysProcAttr, c.Stderr = append(os.Environ(), tellTime+"="+role), attributes, os.Stderr
	return run(t, c)
}

func newRing() (fd int, err error) {
	var parameters [120]byte
	ring, _, errno := unix.Syscall(unix.SYS_IO_URING_SETUP, 4, uintptr(unsafe.Pointer(&parameters)), 0)
	if errno != 0 {
		return 0, errno
	}
	return int(ring), nil
}

// holdRing keeps a ring whose last queue entry has the given operation.
func holdRing(operation byte) {
	ring, _ := newRing()
	entries, err := unix.Mmap(ring, 0x10000000, 4*64, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		panic(err)
	}
	entries[3*64] = operation
	answerWithTheTime()
}

// Catches a program that is blamed because its io_uring timers ignore its clock, and a database that is spared clock
// faults although it uses io_uring only for its files.
func TestRingsWithTimersAreRefused(t *testing.T) {
	ring, err := newRing()
	if err != nil {
		t.Skip("no io_uring: ", err)
	}
	info, _ := os.ReadFile(fmt.Sprint("/proc/self/fdinfo/", ring))
	require.NoError(t, unix.Close(ring))
	files, timers := subject(t, "file ring", nil), subject(t, "timer ring", nil)

	both := clockOf(t, files, timers)
	err = both.Set(Fault{Jump: time.Hour})
	require.True(t, cluster.IsClockRefusal(err), err)
	require.ErrorContains(t, err, "io_uring")
	require.Zero(t, files.ahead())
	require.Zero(t, timers.ahead())
	require.NoError(t, both.Set(Fault{}), "healing is never refused")

	if !bytes.Contains(info, []byte("SqMask")) {
		t.Skip("this kernel does not show the size of a ring")
	}
	require.NoError(t, clockOf(t, files).Set(Fault{Jump: time.Hour}))
	require.Equal(t, time.Hour, files.ahead())
}

// enterTimeNamespace executes the subject spin in a time namespace whose clocks are ahead.
func enterTimeNamespace() {
	runtime.LockOSThread()
	err := unix.Unshare(unix.CLONE_NEWTIME)
	if err == nil {
		err = os.WriteFile(procDir(unix.Gettid())+"/timens_offsets", []byte("monotonic 3600 0\nboottime 7200 0\n"), 0)
	}
	if err == nil {
		os.Setenv(tellTime, "spin")
		err = syscall.Exec("/proc/self/exe", os.Args, os.Environ())
	}
	fmt.Fprintln(os.Stderr, err)
	answerWithTheTime()
}

// Catches a skew that is computed from the tracer's clocks, and so makes the program's clocks jump back.
func TestATimeNamespaceKeepsItsOffset(t *testing.T) {
	inUserNamespace := &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWUSER,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Geteuid(), Size: 1}}}
	if probe := (exec.Cmd{Path: "/proc/self/exe", Args: []string{"probe", "-test.run=^$"},
		SysProcAttr: inUserNamespace}); probe.Run() != nil {
		t.Skip("no user namespaces")
	}
	p := subject(t, "time namespace", inUserNamespace)
	own, _ := os.Readlink("/proc/self/ns/time")
	if its, _ := os.Readlink(p.proc + "/ns/time"); its == own {
		t.Skip("exec does not enter a time namespace on this kernel")
	}
	hour := int64(time.Hour)
	require.Equal(t, offsets{monotonic: hour, raw: hour, boot: 2 * hour}, offsetsOf(p.pid))
	c := clockOf(t, p)
	for _, rate := range []float64{0.5, 0, 10, 0} {
		require.NoError(t, c.Set(Fault{Rate: rate}))
		p.ask()
	}
	backward, _ := p.ask()
	require.Zero(t, backward.UnixNano())
}

const sanitizedSource = `
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>
static void *idle(void *unused) { for (;;) usleep(1000); }
int main(void) {
	pthread_t thread;
	for (int i = 0; i < 3; i++) pthread_create(&thread, 0, idle, 0);
	while (getchar() != EOF) puts("0 0"), fflush(stdout);
}`

// Catches a node that cannot stop cleanly after a clock fault, because LeakSanitizer cannot trace it.
func TestTheTracerMakesWayForLeakSanitizer(t *testing.T) {
	path := filepath.Join(t.TempDir(), "sanitized")
	compile := exec.Command("cc", "-x", "c", "-fsanitize=address", "-pthread", "-o", path, "-")
	compile.Stdin = strings.NewReader(sanitizedSource)
	if err := compile.Run(); err != nil || exec.Command(path).Run() != nil {
		t.Skip("no C compiler with a working AddressSanitizer")
	}
	var p program
	c := &Clock{Processes: func() ([]string, error) { return []string{p.proc}, nil }}
	t.Cleanup(c.Close) // after the cleanup of run, which requires the program to exit with 0
	p = run(t, command(t, path))
	require.NoError(t, c.Set(Fault{Rate: 2}))
	require.NoError(t, c.Set(Fault{}))
	p.ask()
	require.NotZero(t, statusField(p.pid, "TracerPid"))
}
