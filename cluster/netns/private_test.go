//go:build linux

package netns

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestAMirroredEntryHasOnlyOneMountInNamespaces(t *testing.T) {
	root := t.TempDir()
	entry := filepath.Join(root, "entry")
	require.NoError(t, os.Mkdir(entry, 0o755))
	text, err := json.Marshal(privateTmp{Dir: t.TempDir(), Roots: []string{root}})
	require.NoError(t, err)
	t.Setenv(privateVariable, string(text))
	defer func() { private, hasCompany = nil, false }()
	result := make(chan error)
	go func() {
		runtime.LockOSThread() // the thread and its namespace end with this goroutine
		defer close(result)
		if unix.Unshare(unix.CLONE_FS|unix.CLONE_NEWNS) == nil {
			result <- errors.Join(mountPrivateTmp(), unix.Unmount(entry, 0), os.Remove(entry))
		}
	}()
	err, ran := <-result
	if !ran {
		t.Skip("needs a mount namespace")
	}
	require.NoError(t, err)
	require.DirExists(t, entry)
}

func TestSharedMemoryIsPrivateUnlessItHoldsTheTemporaryDirectory(t *testing.T) {
	if info, err := os.Lstat(sharedMemory); err != nil || !info.IsDir() {
		t.Skip("needs " + sharedMemory)
	}
	require.Equal(t, []string{tmp, sharedMemory}, privateRoots(tmp))
	require.Equal(t, []string{tmp, "/dev/shm/mine"}, privateRoots("/dev/shm/mine"))
}
