//go:build linux

package tree

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"coup/cluster"
	"coup/cluster/netns/pid1"
	"coup/cluster/nodelog"
	"coup/internal/testing/project"
)

// runScript runs one life of a node, whose files are in dir, and returns how it ended.
func runScript(t *testing.T, dir string, life int, p cluster.Process) cluster.Death {
	t.Helper()
	if err := pid1.Try(); err != nil {
		t.Skip("no PID namespaces: ", err)
	}
	data, kept := filepath.Join(dir, "data"), filepath.Join(dir, "kept")
	require.NoError(t, os.MkdirAll(kept, 0o755))
	p.Program = "/bin/sh"
	work := WorkDir(p, data)
	require.NoError(t, PrepareWorkDir(work, life == 0))
	died := make(chan cluster.Death, 1)
	_, err := Start(Life{Process: p, Kept: kept, Dir: work, Before: life, Server: new(atomic.Pointer[string]),
		Project: ProtectProject(p, data+CopiesSuffix, dir), In: func(start func() error) error { return start() },
		Processes: Below, Died: func(d cluster.Death) { died <- d }})
	require.NoError(t, err)
	return <-died
}

func script(text string) cluster.Process { return cluster.Process{Arguments: []string{"-ec", text}} }

// needCopies skips a test if nodes can get only a read-only view of a temporary directory.
func needCopies(t *testing.T) {
	var info unix.Statfs_t
	require.NoError(t, unix.Statfs(t.TempDir(), &info))
	if info.Type == unix.OVERLAYFS_SUPER_MAGIC {
		t.Skip("the temporary directory cannot hold the changes to an overlay")
	}
}

// Catches a path by which a node reaches the user's file, a write that fails, a version that a restart loses, and one
// that another node sees.
func TestANodeChangesOnlyItsOwnVersionOfTheProject(t *testing.T) {
	needCopies(t)
	root := filepath.Join(t.TempDir(), `a, b:"c"`) // mount options give these characters a meaning
	files := []string{"repo/.git/HEAD", "repo/top", "repo/app/store.log", "repo/app/conf/deep/ini", "elsewhere/linked",
		"systems/start.sh", "beside", "disk/db", "other/db", "home/.store/log"}
	for i := range maxMirrored + 1 {
		files = append(files, fmt.Sprint("repo/app/big/", i))
	}
	project.Write(t, root, files...)
	t.Chdir(filepath.Join(root, "repo/app"))
	require.NoError(t, os.Symlink("../../elsewhere", "link"))
	require.NoError(t, os.Symlink("../../../../disk", "conf/deep/link"))
	require.NoError(t, os.Symlink("../other", "../link"))
	t.Setenv("ROOT", root)
	t.Setenv("HOME", filepath.Join(root, "home"))
	before := project.Snapshot(t, root)
	for _, path := range []string{"store.log", "conf/deep/ini", "big/7", "link/linked", "../top", "../../beside",
		"$ROOT/repo/app/store.log", "$ROOT/repo/top", "$ROOT/systems/start.sh", "conf/deep/link/db",
		"$ROOT/repo/link/db", "$HOME/.store/log"} {
		p := script(fmt.Sprintf(`echo more >> "%[1]s"; exit $(grep -c . "%[1]s")`, path))
		p.Project = filepath.Join(root, "systems")
		n1, n2 := t.TempDir(), t.TempDir()
		require.Equal(t, "exit status 2", runScript(t, n1, 0, p).Exit, path)
		require.Equal(t, "exit status 3", runScript(t, n1, 1, p).Exit, path)
		require.Equal(t, "exit status 2", runScript(t, n2, 0, p).Exit, path)
	}
	d := runScript(t, t.TempDir(), 0, script(`cd "$ROOT/repo"; chmod 0 top; mv top new; rm -r app/conf; mkdir app/conf`))
	require.Equal(t, "exit status 0", d.Exit, d.Log)
	require.Equal(t, before, project.Snapshot(t, root))
}

// Catches a node that writes in place to a directory of the machine, and one that cannot share a temporary file.
func TestANodeChangesOnlyItsOwnVersionOfTheMachine(t *testing.T) {
	needCopies(t)
	root, err := os.MkdirTemp("/var/lib", "coup-test-")
	if err != nil {
		t.Skip("needs root: ", err)
	}
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(root)) })
	project.Write(t, root, "store.log")
	before, n1, shared := project.Snapshot(t, root), t.TempDir(), filepath.Join(t.TempDir(), "token")
	p := script(": > " + shared + "; cd " + root + "; mkdir -p new; echo more >> store.log; exit $(grep -c . store.log)")
	require.Equal(t, "exit status 2", runScript(t, n1, 0, p).Exit)
	require.Equal(t, "exit status 3", runScript(t, n1, 1, p).Exit)
	require.Equal(t, "exit status 2", runScript(t, t.TempDir(), 0, p).Exit)
	require.Equal(t, before, project.Snapshot(t, root))
	require.FileExists(t, shared)
}

// The results are usually inside the project, and over SSH so are the node's data and its changes.
func TestTheRunsDirectoriesInsideTheProjectStayWritable(t *testing.T) {
	root := t.TempDir()
	project.Write(t, root, "go.mod", "package/file")
	t.Chdir(filepath.Join(root, "package"))
	dir := filepath.Join(root, "run")
	d := runScript(t, dir, 0, script(": > "+dir+"/kept/written; : > relative"))
	require.Equal(t, "exit status 0", d.Exit, d.Log)
	require.FileExists(t, dir+"/kept/written")
	require.FileExists(t, dir+"/data/relative")
}

// Catches a node that gets the user's files if the kernel refuses the overlay.
func TestAProjectThatCannotBeCopiedIsReadOnly(t *testing.T) {
	t.Chdir(t.TempDir())
	project.Write(t, ".", "store.log")
	before, dir := project.Snapshot(t, "."), t.TempDir()
	project.Write(t, dir, "data"+CopiesSuffix) // a file is in the way
	d := runScript(t, dir, 0, script("grep -q . store.log; echo more >> store.log"))
	require.Contains(t, fmt.Sprint(d.Log), "Read-only file system")
	require.Equal(t, before, project.Snapshot(t, "."))
}

// Catches a log in the project that is not recorded, and old lines of the user that are taken for the node's.
func TestALogInTheProjectIsRecordedWithoutItsOldLines(t *testing.T) {
	needCopies(t)
	root, dir := t.TempDir(), t.TempDir()
	t.Chdir(root)
	project.Write(t, root, "server.log")
	begun := time.Now()
	p := script("echo the node is ready >> " + root + "/server.log")
	p.FindLogs = true
	runScript(t, dir, 0, p)
	_, files := nodelog.Recent(filepath.Join(dir, "kept"), LogFile, begun.Add(-time.Minute))
	require.Contains(t, fmt.Sprint(files), "the node is ready")
	require.NotContains(t, fmt.Sprint(files), project.Content)
}

// selfForUserNamespaces returns the test program, for a test that runs it again in nested user namespaces. It skips the
// test if the machine has none.
func selfForUserNamespaces(t *testing.T) string {
	if out, err := exec.Command("unshare", "-Urm", "unshare", "-Urm", "true").CombinedOutput(); err != nil {
		t.Skip("no user namespaces: ", string(out))
	}
	self, err := os.Executable()
	require.NoError(t, err)
	return self
}

// Catches a home directory or a project that becomes read-only because of a mount. A user namespace locks the mounts
// that it inherits, and the kernel then refuses an overlay for the directories around them.
func TestAHomeWithAMountStaysUsable(t *testing.T) {
	const variable = "COUP_TEST_HOME_HAS_MOUNT"
	needCopies(t)
	if os.Getenv(variable) == "" {
		self := selfForUserNamespaces(t)
		for _, lock := range []string{"", "unshare -Urm"} {
			command := exec.Command("unshare", "-Urm", "sh", "-ec", `mkdir -p ~/mnt/disk; mount -t tmpfs test ~/mnt/disk
				exec `+lock+` "$0" -test.run "^$1$"`, self, t.Name())
			command.Env = append(command.Environ(), variable+"=1", "HOME="+t.TempDir())
			out, err := command.CombinedOutput()
			require.NoError(t, err, "%s: %s", lock, out)
		}
		return
	}
	home := os.Getenv("HOME")
	project.Write(t, home, ".profile", ".store/log", "mnt/disk/db", "app/notes")
	t.Chdir(filepath.Join(home, "app"))
	before, dir := project.Snapshot(t, home), filepath.Join(home, ".cache/run")
	p := script(`cd; grep -q . .profile; (echo more >> .profile) || true; mkdir -p .tool; : > .cache/run/kept/written
		for file in .tool/new .store/log mnt/disk/db app/notes; do echo more >> $file; done
		exit $(cat .tool/new .store/log mnt/disk/db app/notes | grep -c more)`)
	for life, want := range []string{"exit status 4", "exit status 8"} {
		d := runScript(t, dir, life, p)
		require.Equal(t, want, d.Exit, d.Log)
	}
	require.FileExists(t, dir+"/kept/written")
	require.NoError(t, os.RemoveAll(filepath.Dir(dir)))
	require.Equal(t, before, project.Snapshot(t, home))
}

// Catches a start that takes a second on a machine with many containers, and a node that changes their files.
func TestContainersOfTheMachineCostANodeFewMounts(t *testing.T) {
	const variable, containers = "COUP_TEST_HAS_CONTAINERS", 20
	needCopies(t)
	if os.Getenv(variable) == "" {
		self := selfForUserNamespaces(t)
		command := exec.Command("unshare", "-Urm", "sh", "-ec", `mount -t tmpfs test /var/lib
			for i in $(seq $2); do
				layer=/var/lib/docker/layers/$i
				mkdir -p $layer/diff $layer/work $layer/merged
				mount -t tmpfs test $layer/merged
			done
			exec unshare -Urm "$0" -test.run "^$1$"`, self, t.Name(), fmt.Sprint(containers))
		command.Env = append(command.Environ(), variable+"=1")
		out, err := command.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return
	}
	d := runScript(t, t.TempDir(), 0, script(`for dir in diff merged; do
			(: > /var/lib/docker/layers/1/$dir/new) || true
		done
		exit $(grep -c ' /var/lib/docker/layers/.* overlay ' /proc/self/mounts)`))
	require.Equal(t, "exit status 0", d.Exit, d.Log)
	require.NoFileExists(t, "/var/lib/docker/layers/1/diff/new")
	require.NoFileExists(t, "/var/lib/docker/layers/1/merged/new")
}

// Only root over SSH starts nodes outside a user namespace.
func TestANodeOfRootRenamesADirectoryOfTheProject(t *testing.T) {
	needCopies(t)
	root, dir := t.TempDir(), t.TempDir()
	if unix.Setxattr(dir, "trusted.test", []byte("y"), 0) != nil {
		t.Skip("Linux allows this only to root")
	}
	t.Chdir(root)
	project.Write(t, root, "logs/app.log")
	before := project.Snapshot(t, root)
	// mv would copy the directory if the kernel refused, and the file would then be another one.
	d := runScript(t, dir, 0, script(`cd `+root+`; was=$(stat -c %i logs/app.log); mv logs old
		test $was = $(stat -c %i old/app.log)`))
	require.Equal(t, "exit status 0", d.Exit, d.Log)
	d = runScript(t, dir, 1, script(`cd `+root+`; test ! -e logs; grep -q . old/app.log`))
	require.Equal(t, "exit status 0", d.Exit, d.Log)
	require.Equal(t, before, project.Snapshot(t, root))
}
