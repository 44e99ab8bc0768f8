//go:build linux

package tree

import (
	"fmt"
	"os"
	"path/filepath"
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
