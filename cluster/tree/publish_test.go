//go:build linux

package tree

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Catches a client that cannot read its node's access token, nodes that share a file through its link, and links that
// replace the user's files or outlive the run.
func TestClientsSeeTheFilesOfNodes(t *testing.T) {
	t.Chdir(t.TempDir())
	write := func(path, text string) { require.NoError(t, os.WriteFile(path, []byte(text), 0o644)) }
	await := func(name, want string) {
		t.Helper()
		require.Eventually(t, func() bool {
			text, _ := os.ReadFile(name)
			return string(text) == want
		}, time.Minute, time.Millisecond, name)
	}
	require.NoError(t, os.Mkdir("run", 0o755))
	write("config", "of the user")
	killedRun := t.TempDir()
	write(filepath.Join(killedRun, "token"), "stale")
	require.NoError(t, os.Symlink(killedRun+publishedMark+"token", "token"))

	var p Publisher
	defer p.Close()
	start := func() string {
		dir := filepath.Join(t.TempDir(), "work")
		require.NoError(t, PrepareWorkDir(dir, true))
		p.Watch(dir)
		return dir
	}
	n1 := start()
	write(filepath.Join(n1, "new"), "of n1")
	require.NoError(t, os.Rename(filepath.Join(n1, "new"), filepath.Join(n1, "config")))
	write(filepath.Join(n1, "token"), "first")
	write(filepath.Join(n1, "run", "n1.port"), "1")
	require.NoError(t, os.Mkdir(filepath.Join(n1, "certificates"), 0o755))
	write(filepath.Join(n1, "certificates", "ca"), "ca")
	await("token", "first")
	await("run/n1.port", "1")
	await("certificates/ca", "ca")
	await("config", "of the user")

	n2 := start()
	for _, name := range []string{"token", "run/n1.port", "certificates"} {
		_, err := os.Lstat(filepath.Join(n2, name))
		require.ErrorIs(t, err, os.ErrNotExist, name)
	}
	write(filepath.Join(n2, "token"), "second")
	require.NoError(t, os.Remove(filepath.Join(n1, "token")))
	await("token", "second")

	p.Close()
	left, err := filepath.Glob("*")
	require.NoError(t, err)
	require.Equal(t, []string{"config", "run"}, left)
	require.NoFileExists(t, "run/n1.port")
}

// Catches a run that takes over a concurrent run's link, keeps a killed run's link, or removes a user's link.
func TestOnlyAbandonedLinksAreRemoved(t *testing.T) {
	t.Chdir(t.TempDir())
	killedRun := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(killedRun, "stale"), nil, 0o644))
	require.NoError(t, os.Symlink(killedRun+publishedMark+"stale", "stale"))
	require.NoError(t, os.Symlink("/missing"+publishedMark+"file", "of-the-user"))
	run := func(p *Publisher, names ...string) (dir string) {
		dir = filepath.Join(t.TempDir(), "work")
		require.NoError(t, PrepareWorkDir(dir, true))
		p.Watch(dir)
		for _, name := range names {
			require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(dir), 0o644))
		}
		require.Eventually(t, func() bool {
			_, err := os.Stat(names[len(names)-1])
			return err == nil
		}, time.Minute, time.Millisecond)
		return dir
	}
	var first, second Publisher
	defer first.Close()
	defer second.Close()
	dir := run(&first, "token")
	run(&second, "token", "last")
	second.Close()
	text, err := os.ReadFile("token")
	require.NoError(t, err)
	require.Equal(t, dir, string(text))
	left, err := filepath.Glob("*")
	require.NoError(t, err)
	require.Equal(t, []string{"of-the-user", "token"}, left)
}

// A soak removes its old windows, which the nodes that joined meanwhile have mirrored. Catches a link in the place of
// such a directory, through which later files would land in a node's directory while that is being removed.
func TestAMirroredDirectoryIsNeverPublished(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.Mkdir("window", 0o755))
	var p Publisher
	defer p.Close()
	dirs := []string{t.TempDir(), t.TempDir()}
	for _, dir := range dirs {
		require.NoError(t, PrepareWorkDir(dir, true))
		p.Watch(dir)
	}
	require.NoError(t, os.Remove("window"))
	require.NoError(t, os.RemoveAll(dirs[0]))
	require.NoError(t, os.WriteFile(filepath.Join(dirs[1], "last"), nil, 0o644))
	require.Eventually(t, func() bool {
		_, err := os.Stat("last")
		return err == nil
	}, time.Minute, time.Millisecond)
	_, err := os.Lstat("window")
	require.ErrorIs(t, err, os.ErrNotExist)
}
