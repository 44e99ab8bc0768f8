//go:build linux

package netns

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
)

func TestEachNodeHasItsOwnWorkingDirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("server.py", []byte("pass"), 0o644))
	root := t.TempDir()
	n1, n2 := filepath.Join(root, "n1"), filepath.Join(root, "n2")

	dir, err := workDir(cluster.Process{Files: map[string][]byte{"conf": []byte("dir = " + n1)}}, n1)
	require.NoError(t, err)
	require.Equal(t, n1+".work", dir)
	content, err := os.ReadFile(filepath.Join(dir, "server.py"))
	require.NoError(t, err)
	require.Equal(t, "pass", string(content), "relative paths stay valid")

	dir, err = workDir(cluster.Process{Arguments: []string{"server.py"}}, n2)
	require.NoError(t, err)
	require.Equal(t, n2, dir, "a node that is not told its data directory works in it")

	dir, err = workDir(cluster.Process{Arguments: []string{"--config=../conf"}}, filepath.Join(root, "n3"))
	require.NoError(t, err)
	require.Empty(t, dir)
}
