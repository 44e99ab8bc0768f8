//go:build linux

package powerfs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

const privateVariable = "COUP_POWERFS_PRIVATE_MOUNTS"

// withPrivateMounts runs the test again in a mount namespace of its own, and reports whether this is that run. Without
// root it also makes a user namespace.
func withPrivateMounts(t *testing.T) bool {
	if os.Getenv(privateVariable) != "" {
		unix.Umask(0o022)
		// The test's thread gets a descriptor table of its own. If it shared one with the server, killing the process
		// during a call would leave that thread waiting forever, because the FUSE device would stay open.
		time.Sleep(time.Millisecond) // makes the runtime open its own descriptors first
		runtime.LockOSThread()
		require.NoError(t, unix.Unshare(unix.CLONE_FILES|unix.CLONE_FS))
		return true
	}
	if err := Possible(); err != nil {
		t.Skip("needs FUSE: ", err)
	}
	t.Parallel()
	command := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
	command.Env = append(os.Environ(), privateVariable+"=1")
	command.SysProcAttr = &syscall.SysProcAttr{Unshareflags: unix.CLONE_NEWNS}
	if os.Geteuid() != 0 {
		command.SysProcAttr.Cloneflags = unix.CLONE_NEWUSER
		command.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{HostID: os.Geteuid(), Size: 1}}
		command.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getegid(), Size: 1}}
	}
	var out bytes.Buffer
	command.Stdout, command.Stderr = &out, &out
	if err := command.Start(); err != nil {
		t.Skip("needs a mount namespace: ", err)
	}
	require.NoError(t, command.Wait(), "%s", &out)
	if bytes.Contains(out.Bytes(), []byte("--- SKIP")) {
		t.Skip(out.String())
	}
	t.Log(out.String())
	return false
}

// memoryDir returns a directory on a tmpfs.
func memoryDir(t *testing.T) string {
	dir := t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, ""); err != nil {
		t.Skip("may not mount: ", err)
	}
	t.Cleanup(func() { require.NoError(t, unix.Unmount(dir, unix.MNT_DETACH)) })
	return dir
}

// A mounted is a Disk that the test process itself has mounted.
type mounted struct {
	*Disk
	point string
}

// mountNew mounts an empty disk under dir, replacing an earlier one.
func mountNew(dir string, rules Rules) (*mounted, error) {
	backing, point := filepath.Join(dir, "backing"), filepath.Join(dir, "mounted")
	if err := errors.Join(os.RemoveAll(backing), os.Mkdir(backing, 0o755), os.MkdirAll(point, 0o755)); err != nil {
		return nil, err
	}
	d, err := New(backing, filepath.Join(dir, "trash"), rules, nil)
	if err != nil {
		return nil, err
	}
	m := &mounted{d, point}
	return m, m.mount()
}

// onServer runs a function that uses the server's descriptors, which the test's thread does not have.
func onServer(do func() error) error {
	result := make(chan error)
	go func() { result <- do() }()
	return <-result
}

func (m *mounted) mount() error { return onServer(m.serve) }

// ageBy lets time pass for the disk.
func (m *mounted) ageBy(d time.Duration) {
	_ = onServer(func() error { m.age(time.Now().Add(d)); return nil })
}

func (m *mounted) serve() error {
	device, err := os.OpenFile(Device, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer device.Close()
	if err := unix.Mount("coup", m.point, "fuse.coup", 0, MountOptions(int(device.Fd()))); err != nil {
		return err
	}
	return m.Serve(device)
}

// powerLoss aborts the connection, so that closing the open files has no effect on the disk.
func (m *mounted) powerLoss(chance *rand.Rand, closeFiles func()) error {
	if err := unix.Unmount(m.point, unix.MNT_FORCE|unix.MNT_DETACH); err != nil {
		return err
	}
	closeFiles()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return onServer(func() error { _, err := m.Lose(ctx, chance); return err })
}

// restart mounts the disk again, as for a new process.
func (m *mounted) restart() error {
	if err := unix.Unmount(m.point, unix.MNT_FORCE|unix.MNT_DETACH); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return errors.Join(onServer(func() error { return m.Restart(ctx) }), m.mount())
}

// await waits for the effect of a request that the kernel sends in the background.
func (m *mounted) await(what string, done func() bool) error {
	for range 600_000 {
		m.mu.Lock()
		ok := done()
		m.mu.Unlock()
		if ok {
			return nil
		}
		time.Sleep(100 * time.Microsecond)
	}
	return fmt.Errorf("timed out waiting until %s", what)
}

func (m *mounted) awaitHandles(want int) error {
	return m.await("closed files are released", func() bool {
		open := 0
		for _, n := range m.inodes {
			open += n.handles
		}
		return open == want
	})
}
