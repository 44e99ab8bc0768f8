//go:build linux

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// smallDisk is the environment variable that names the directory of a test's private 40 MiB disk.
const smallDisk = "RAFTNODE_TEST_SMALL_DISK"

// Catches a node that hangs, floods its log or damages stored data when it starts on a full disk. The node is restarted
// repeatedly, as a service manager would do.
func TestStartsOnAFullDisk(t *testing.T) {
	t.Parallel()
	disk := os.Getenv(smallDisk)
	if disk == "" {
		onSmallDisk(t)
		return
	}
	c := newCluster(t)
	n := c.prepare(t, 1, "--peers", c.places(1), "--bootstrap", "--data", filepath.Join(disk, "n1"))
	n.start(t)
	value := strings.Repeat("x", 100_000)
	for i := range 30 {
		c.write(t, c.leader(t, ""), "k"+string(rune('a'+i)), value)
	}
	require.NoError(t, n.process.Process.Signal(syscall.SIGTERM))
	require.NoError(t, n.process.Wait())
	n.process = nil

	ballast := filepath.Join(disk, "ballast")
	for range 3 {
		fillDisk(t, ballast, 0)
		before := n.log(t)
		n.start(t)
		ended := make(chan error, 1)
		go func() { ended <- n.process.Wait() }()
		serves := false
		eventually(t, func() bool {
			_, err := c.client.Status(t.Context(), n.id)
			serves = err == nil
			return serves || len(ended) > 0
		})
		if serves {
			n.process.Process.Kill()
			<-ended
			continue
		}
		require.Error(t, <-ended)
		require.Equal(t, exitFailure, n.process.ProcessState.ExitCode())
		said := strings.TrimPrefix(n.log(t), before)
		require.Equal(t, 1, strings.Count(said, "\n"), said)
		require.Contains(t, said, "no space left on device")
	}
	require.NoError(t, os.Remove(ballast))
	n.start(t)
	c.holds(t, "n1", "ka", value)
	c.write(t, "n1", "k", "after")
}

// Catches a nearly full disk on which the operator's commands cannot free any space.
func TestCommandsMakeRoom(t *testing.T) {
	t.Parallel()
	disk := os.Getenv(smallDisk)
	if disk == "" {
		onSmallDisk(t)
		return
	}
	c := newCluster(t)
	c.prepare(t, 1, "--peers", c.places(1), "--bootstrap", "--data", filepath.Join(disk, "n1")).start(t)
	c.leader(t, "")
	c.done(t, "n1", "put", "k", "v")
	ballast := filepath.Join(disk, "ballast")
	fillDisk(t, ballast, 3<<20)
	// A node checks its disk only periodically, so an immediate write might still be accepted.
	eventually(t, func() bool {
		s, err := c.client.Status(t.Context(), "n1")
		return err == nil && s.Disk != nil && s.Disk.Low
	})
	require.Contains(t, c.refused(t, "n1", "put", "k", "w"), "disk_full")
	require.Contains(t, c.done(t, "n1", "status", "--all"), "free disk space")
	require.Equal(t, "v\n", c.done(t, "n1", "get", "k"))
	c.done(t, "n1", "delete", "k")
	c.done(t, "n1", "delete", "k", "--prefix")
	require.NoError(t, os.Remove(ballast))
	eventually(t, func() bool { _, err := c.client.Write(t.Context(), "n1", "k", "w"); return err == nil })
}

// onSmallDisk runs the calling test in a mount namespace with a small disk, or skips it.
func onSmallDisk(t *testing.T) {
	disk := t.TempDir()
	apart := []string{"--user", "--map-root-user", "--mount", "--propagation", "private", "sh",
		"-c", `mount -t tmpfs -o size=40m tmpfs "$0" && exec "$@"`, disk}
	if out, err := exec.Command("unshare", append(apart, "true")...).CombinedOutput(); err != nil {
		t.Skipf("no small disk of its own can be had: %v %s", err, out)
	}
	inside := exec.Command("unshare", append(apart, os.Args[0], "-test.run", "^"+t.Name()+"$", "-test.v")...)
	inside.Env = append(os.Environ(), smallDisk+"="+disk)
	out, err := inside.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Contains(t, string(out), "--- PASS: "+t.Name())
}

// fillDisk appends to a file until its disk has only left bytes free.
func fillDisk(t *testing.T, name string, left int64) {
	f, err := os.OpenFile(name, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	require.NoError(t, err)
	defer f.Close()
	block := make([]byte, 1<<20)
	for deadline := time.Now().Add(time.Minute); ; {
		require.True(t, time.Now().Before(deadline))
		var disk syscall.Statfs_t
		require.NoError(t, syscall.Fstatfs(int(f.Fd()), &disk))
		more := min(int64(disk.Bavail)*int64(disk.Bsize)-left, int64(len(block)))
		if more <= 0 {
			return
		}
		if _, err := f.Write(block[:more]); err != nil {
			require.ErrorIs(t, err, syscall.ENOSPC)
		}
	}
}
