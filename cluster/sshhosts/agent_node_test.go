//go:build linux

package sshhosts

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/cluster/netns/pid1"
	"coup/cluster/tree"
)

// Catches a node that changes the login directory, or leaves files for the next node on its machine.
func TestANodeWorksInItsOwnDirectory(t *testing.T) {
	if err := pid1.Try(); err != nil {
		t.Skip("no PID namespaces: ", err)
	}
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("input", nil, 0o644))
	a := &agent{directory: t.TempDir(), thread: make(chan func()), deaths: make(chan cluster.Death, 1)}
	defer close(a.thread)
	go a.serveThread()
	data := filepath.Join(a.directory, dataDir)
	p := cluster.Process{Program: "/bin/sh", Arguments: []string{"-c", "cat input && : >output; echo more >>input", data}}
	require.NoError(t, a.Start(t.Context(), "n1", 0, nil, p, disks{Plain: true}))
	defer a.ours.Load().Close()
	_, err := a.Death(t.Context())
	require.NoError(t, err)
	require.NoFileExists(t, "output")
	require.FileExists(t, filepath.Join(data+tree.WorkSuffix, "output"))

	listed, err := a.Command(t.Context(), []string{"ls"}, nil)
	require.NoError(t, err)
	require.Contains(t, listed.Output, "output", "commands run in the same directory")

	require.NoError(t, a.Vacate(t.Context()))
	require.NoDirExists(t, data+tree.WorkSuffix)
	require.NoDirExists(t, data+tree.CopiesSuffix)
	input, err := os.ReadFile("input")
	require.NoError(t, err)
	require.Empty(t, input)
}
