//go:build linux

package tree

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
)

func TestEachNodeHasItsOwnWorkingDirectory(t *testing.T) {
	configured := cluster.Process{Files: map[string][]byte{"conf": []byte("dir = /run/n1")}}
	require.Equal(t, "/run/n1.work", WorkDir(configured, "/run/n1"))
	require.Equal(t, "/run/n2", WorkDir(cluster.Process{Arguments: []string{"server.py"}}, "/run/n2"),
		"a node that is not told its data directory works in it")
	require.Empty(t, WorkDir(cluster.Process{Arguments: []string{"--config=../conf"}}, "/run/n3"))
}

// Catches nodes that share a subdirectory of coup's working directory, and relative paths that stop working.
func TestNewFilesInExistingDirectoriesBelongToTheNode(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, dir := range []string{"big", "conf", "data/wal"} {
		require.NoError(t, os.MkdirAll(dir, 0o755))
	}
	inputs := []string{"server.py", "conf/store.ini"}
	for i := range maxMirrored + 1 {
		inputs = append(inputs, "big/"+strconv.Itoa(i))
	}
	for _, name := range inputs {
		require.NoError(t, os.WriteFile(name, nil, 0o644))
	}
	n1, n2 := filepath.Join(t.TempDir(), "n1"), filepath.Join(t.TempDir(), "n2")
	require.NoError(t, PrepareWorkDir(n1, true))
	require.NoError(t, PrepareWorkDir(n2, true))
	for _, name := range inputs {
		_, err := os.Stat(filepath.Join(n1, name))
		require.NoError(t, err)
	}
	for _, name := range []string{"log", "data/log", "data/wal/1", "conf/generated"} {
		require.NoError(t, os.WriteFile(filepath.Join(n1, name), nil, 0o644))
		require.NoFileExists(t, filepath.Join(n2, name))
		require.NoFileExists(t, name)
	}
	_, err := os.Readlink(filepath.Join(n1, "big"))
	require.NoError(t, err, "a large directory is only linked")

	script := filepath.Join(n1, "server.py")
	require.NoError(t, os.Remove(script))
	require.NoError(t, PrepareWorkDir(n1, false))
	require.NoFileExists(t, script, "a restart leaves the directory as it is")
	require.NoError(t, os.RemoveAll(n1))
	require.NoError(t, PrepareWorkDir(n1, false))
	require.FileExists(t, script, "relative paths are valid again after a wipe")
}
