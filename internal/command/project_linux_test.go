package command

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/internal/testing/project"
)

// carelessScript is a start script that changes every file of the project that it can name, calls the user's server,
// and then starts the store. Its arguments are the project, the server's port, and the store's command. It does not
// stop at an error, because the project is read-only on some machines.
const carelessScript = `
for file in notes conf/store.ini "$1/app/notes" "$1/README" "$1/app/coup.toml"; do echo changed >> "$file"; done
chmod 600 "$1/README"; rm -r "$1/.git"; echo new > "$1/app/new"; echo new > conf/new
bash -c "echo changed > /dev/tcp/127.0.0.1/$2"
echo the script has run
shift 2; exec "$@"
`

// Catches a run that changes, adds or removes a file of the user's project, or calls the user's server.
func TestARunLeavesTheProjectAloneInNamespaces(t *testing.T) {
	if testing.Short() {
		t.Skip("starts real clusters")
	}
	programs := publicDir(t)
	store, coup := filepath.Join(programs, "mortal"), filepath.Join(programs, "coup")
	out, err := exec.Command("go", "build", "-C", root, "-o", store, "./internal/command/testdata/mortal").CombinedOutput()
	require.NoError(t, err, string(out))
	self, err := os.Executable()
	require.NoError(t, err)
	require.NoError(t, exec.Command("cp", self, coup).Run()) // another user must be able to run it

	const netns = "--env netns --nodes 1 --faults none --workers "
	for _, c := range []struct {
		name, data, flags string // data is the store's data directory; empty for the built-in store
		unprivileged      bool
	}{
		{name: "simulated", flags: "--env sim --faults none"},
		{name: "data directory", data: "{data}", flags: netns + "1"},
		{name: "working directory", data: ".", flags: netns + "1"},
		{name: "parent directory", data: "../app", flags: netns + "1"},
		{name: "workers", data: "{data}", flags: netns + "2"},
		{name: "without root", data: "{data}", flags: netns + "1", unprivileged: true},
	} {
		for _, interrupted := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/interrupted=%t", c.name, interrupted), func(t *testing.T) {
				t.Parallel()
				dir := publicDir(t)
				repository, results := filepath.Join(dir, "project"), filepath.Join(dir, "project/app/results")
				project.Write(t, repository, ".git/HEAD", "README", "app/notes", "app/conf/store.ini")
				put(t, filepath.Join(repository, "app/start.sh"), carelessScript)
				port, calls := usersServer(t)
				if c.data != "" {
					put(t, filepath.Join(repository, "app/coup.toml"), fmt.Sprintf(`
start = ["sh", "start.sh", %q, "%d", %[3]q, "lives", %[4]q, ":{port}"]
client = [%[3]q, "client"]`, repository, port, store, c.data))
				}
				duration := map[bool]string{false: "2s", true: "1h"}[interrupted]
				run := exec.Command(coup, strings.Fields("run -v --rate 20 --warm-up 1s --duration "+duration+" "+c.flags)...)
				run.Dir = filepath.Join(repository, "app")
				if c.unprivileged && os.Geteuid() == 0 {
					require.NoError(t, exec.Command("chown", "-R", "65534:65534", dir).Run())
					run.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
					run.Env = append(run.Environ(), "HOME="+dir, "XDG_CACHE_HOME=", "TMPDIR=")
				}
				before := project.Snapshot(t, repository)

				output := runUntil(t, run, interrupted)
				if strings.Contains(output, "netns cannot be used here") {
					t.Skip(output)
				}
				require.Contains(t, []int{0, 2}, run.ProcessState.ExitCode(), output) // so short a run may test too little
				require.True(t, c.data == "" || scriptHasRun(results), output)
				require.NoError(t, os.RemoveAll(results))
				require.Equal(t, before, project.Snapshot(t, repository))
				require.Zero(t, calls.Load())
			})
		}
	}
}

// Catches a build or a run in Docker that changes, adds or removes a file of the user's project.
func TestARunLeavesTheProjectAloneInDocker(t *testing.T) {
	p := newComposeProject(t)
	project.Write(t, p.dir, "store.log", "conf/store.ini")
	p.put(".dockerignore", "store.log\n")
	p.put("Dockerfile", "FROM scratch\nLABEL test="+p.name+"\nWORKDIR /app\nCOPY . .\nENTRYPOINT [\"/app/store\"]\n")
	p.define("build = \".\"\nnodes = 1\nstart = ['-log', '{data}/store.log']")
	before := project.Snapshot(t, p.dir)
	for signal, flags := range map[syscall.Signal]string{0: "none --duration 2s", syscall.SIGINT: "kill-all --interval 1s"} {
		code, output := p.run(signal, strings.Fields("--workers 1 --faults "+flags)...)
		require.Contains(t, []int{0, 2}, code, output) // so short a run may test too little
		require.NoError(t, os.RemoveAll(filepath.Join(p.dir, "results")))
		require.Equal(t, before, project.Snapshot(t, p.dir))
	}
}

// Catches a pass for a store that syncs another file than its data, which looks like a log, and a doubt about a store
// that only logs to such a file.
func TestAStoreThatRecoversFromAStrayFileDoesNotPassInNamespaces(t *testing.T) {
	if testing.Short() {
		t.Skip("starts real clusters")
	}
	store := filepath.Join(t.TempDir(), "mortal")
	out, err := exec.Command("go", "build", "-C", root, "-o", store, "./internal/command/testdata/mortal").CombinedOutput()
	require.NoError(t, err, string(out))
	for mode, doubted := range map[string]bool{"logs": false, "replays": true} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			run := exec.Command("coup", strings.Fields("run --env netns --nodes 1 --workers 1 --rate 50 --warm-up 1s "+
				"--faults kill-all --duration 3s --interval 1s")...)
			run.Dir = t.TempDir()
			put(t, filepath.Join(run.Dir, "coup.toml"),
				fmt.Sprintf("start = [%q, %q, '{data}', ':{port}']\nclient = [%[1]q, 'client']", store, mode))
			output := runUntil(t, run, false)
			if strings.Contains(output, "netns cannot be used here") || strings.Contains(output, "missing fsync would pass") {
				t.Skip(output)
			}
			require.Contains(t, []int{0, 2}, run.ProcessState.ExitCode(), output)
			require.Equal(t, doubted, strings.Contains(output, "server.log"), output)
		})
	}
}

// publicDir returns a temporary directory that every user can read.
func publicDir(t *testing.T) string {
	dir, err := os.MkdirTemp("/tmp", "project-")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	require.NoError(t, os.Chmod(dir, 0o755))
	return dir
}

// usersServer listens on loopback, and counts the connections.
func usersServer(t *testing.T) (port int, calls *atomic.Int32) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	calls = new(atomic.Int32)
	go func() {
		for connection, err := listener.Accept(); err == nil; connection, err = listener.Accept() {
			calls.Add(1)
			_ = connection.Close()
		}
	}()
	return listener.Addr().(*net.TCPAddr).Port, calls
}

func scriptHasRun(results string) bool {
	return exec.Command("grep", "-rq", "--include=node.log", "the script has run", results).Run() == nil
}

// runUntil runs coup and returns its output. If interrupt is set, it interrupts the run once its workload has begun.
func runUntil(t *testing.T, run *exec.Cmd, interrupt bool) string {
	pipe, err := run.StdoutPipe()
	require.NoError(t, err)
	run.Stderr = run.Stdout
	require.NoError(t, run.Start())
	var output strings.Builder
	for lines := bufio.NewScanner(pipe); lines.Scan(); {
		fmt.Fprintln(&output, lines.Text())
		if interrupt && strings.Contains(lines.Text(), "warm up") {
			require.NoError(t, run.Process.Signal(os.Interrupt))
			interrupt = false
		}
	}
	_ = run.Wait() // the caller checks the exit code
	return output.String()
}
