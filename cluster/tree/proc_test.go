//go:build linux

package tree

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches states that are read from unrelated processes or from this process, and a process that counts as stopped
// although one of its threads is running.
func TestProcessesAsTheKernelShowsThem(t *testing.T) {
	proc := t.TempDir()
	add := func(pid, namespace string, states ...string) {
		dir := filepath.Join(proc, pid)
		require.NoError(t, os.MkdirAll(filepath.Join(dir, "ns"), 0o755))
		require.NoError(t, os.Symlink(namespace, filepath.Join(dir, "ns/net")))
		for i, state := range states {
			thread := filepath.Join(dir, "task", fmt.Sprint(i))
			require.NoError(t, os.MkdirAll(thread, 0o755))
			require.NoError(t, os.WriteFile(filepath.Join(thread, "stat"), []byte("7 (a) T (b) "+state+" 1 2"), 0o644))
		}
	}
	add("1", "net:[2]", "R")
	add("20", "net:[1]", "R")
	add("30", "net:[2]", "T", "T")
	add("40", "net:[2]", "T", "S")
	add("50", "net:[2]", "Z", "T")
	require.NoError(t, os.Symlink("1", filepath.Join(proc, "self")))
	all, err := inNetwork(proc, "net:[2]")
	require.NoError(t, err)
	require.Equal(t, []Process{{filepath.Join(proc, "30"), true}, {filepath.Join(proc, "40"), false},
		{filepath.Join(proc, "50"), true}}, all)
}

// Catches a command that counts as part of a node while it still shares this process's memory. A clock fault in the
// node would then change the clock that timestamps the history.
func TestAChildIsListedOnlyAfterExec(t *testing.T) {
	forked, _, errno := syscall.RawSyscall6(syscall.SYS_CLONE, uintptr(syscall.SIGCHLD), 0, 0, 0, 0, 0)
	for errno == 0 && forked == 0 { // the child has no Go runtime, and waits to be killed
		_, _, _ = syscall.RawSyscall6(syscall.SYS_PPOLL, 0, 0, 0, 0, 0, 0)
	}
	require.Zero(t, errno)
	defer func() {
		require.NoError(t, syscall.Kill(int(forked), syscall.SIGKILL))
		_, err := syscall.Wait4(int(forked), nil, 0, nil)
		require.NoError(t, err)
	}()
	started := exec.Command("cat")
	input, err := started.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, started.Start())
	defer func() { require.NoError(t, errors.Join(input.Close(), started.Wait())) }()

	network, err := os.Readlink("/proc/self/ns/net")
	require.NoError(t, err)
	all, err := InNetwork(network)
	require.NoError(t, err)
	require.Contains(t, all, Process{Dir: fmt.Sprint("/proc/", started.Process.Pid)})
	require.NotContains(t, all, Process{Dir: fmt.Sprint("/proc/", forked)})
}
