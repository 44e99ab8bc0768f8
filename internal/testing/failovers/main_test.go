//go:build linux

package failovers

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/stats"
	"coup/internal/command"
	"coup/internal/results/rundir"
)

// password has characters that a URL must encode, as in encodedPassword.
const password, encodedPassword = "tr0ub/4dor@x", "tr0ub%2F4dor%40x"

// TestMain acts as coup if the test binary is started under that name.
func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) == "coup" {
		command.Main(nil)
	}
	os.Exit(m.Run())
}

// A site is a directory with the servers, scripts and results of one test.
type site struct {
	*testing.T
	dir string
}

var clientVariable = regexp.MustCompile(`^(PG|MYSQL_|MARIADB_|REDISCLI_|COUP_PASSWORD)`)

// newSite skips the test unless it was asked for, and the programs are installed.
func newSite(t *testing.T, programs ...string) site {
	if os.Getenv("COUP_ENDPOINT_TESTS") == "" {
		t.Skip("it starts real databases: run make endpoint-tests")
	}
	for _, program := range programs {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip(err)
		}
	}
	dir, err := os.MkdirTemp("", "coup-failovers-") // a server's own user could not enter t.TempDir
	require.NoError(t, err)
	require.NoError(t, os.Chmod(dir, 0o755))
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	t.Setenv("XDG_CACHE_HOME", filepath.Join(dir, "cache"))
	t.Setenv("HOME", dir) // no setting of the person who runs the test may lead a client to another server
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); clientVariable.MatchString(name) {
			t.Setenv(name, "")
			require.NoError(t, os.Unsetenv(name))
		}
	}
	return site{t, dir}
}

func (s site) path(name string) string { return filepath.Join(s.dir, name) }

func (s site) write(name, text string) {
	require.NoError(s, os.WriteFile(s.path(name), []byte(text), 0o755))
}

// sh runs a script in the site's directory, and returns its output.
func (s site) sh(script string) string {
	s.Helper()
	var stderr bytes.Buffer
	run := exec.Command("sh", "-ec", script)
	run.Dir, run.Stderr = s.dir, &stderr
	output, err := run.Output()
	require.NoError(s, err, "%s\n%s%s", script, output, &stderr)
	return strings.TrimSpace(string(output))
}

// serve starts a server that runs until the test ends.
func (s site) serve(words ...string) *exec.Cmd {
	server := exec.Command(words[0], words[1:]...)
	server.Dir, server.SysProcAttr = s.dir, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	require.NoError(s, server.Start())
	s.Cleanup(func() {
		_ = server.Process.Kill()
		_ = server.Wait()
	})
	return server
}

// await repeats a script until it succeeds.
func (s site) await(script string) {
	s.Helper()
	require.Eventually(s, func() bool {
		run := exec.Command("sh", "-ec", script)
		run.Dir = s.dir
		return run.Run() == nil
	}, 2*time.Minute, 200*time.Millisecond, script)
}

// as returns the words that run a command as a user, if the test runs as root.
func (s site) as(name string) string {
	if os.Geteuid() != 0 {
		return ""
	}
	if _, err := user.Lookup(name); err != nil {
		s.Skip(err)
	}
	return fmt.Sprintf("setpriv --reuid %s --regid %[1]s --init-groups", name)
}

func (s site) freePort() string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(s, err)
	defer l.Close()
	return strconv.Itoa(l.Addr().(*net.TCPAddr).Port)
}

// certificate writes cert.pem and key.pem for localhost.
func (s site) certificate() {
	s.sh("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost " +
		"-addext subjectAltName=DNS:localhost -keyout key.pem -out cert.pem")
}

// A process is a running coup.
type process struct {
	site
	*exec.Cmd
	output *bytes.Buffer
}

func (s site) start(arguments ...string) process {
	self, err := os.Executable()
	require.NoError(s, err)
	p := process{s, &exec.Cmd{Path: self, Args: append([]string{"coup"}, arguments...), Dir: s.dir}, new(bytes.Buffer)}
	p.Stdout, p.Stderr, p.SysProcAttr = p.output, p.output, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	require.NoError(s, p.Start())
	s.Cleanup(func() { _ = p.Process.Kill() })
	return p
}

// wait returns the exit code and the output. Neither that nor any result may have the password.
func (p process) wait() (int, string) {
	p.Helper()
	if err := p.Wait(); !errors.As(err, new(*exec.ExitError)) {
		require.NoError(p, err)
	}
	p.Log(p.output)
	leaks := func(text []byte) bool {
		return bytes.Contains(text, []byte(password)) || bytes.Contains(text, []byte(encodedPassword))
	}
	require.False(p, leaks(p.output.Bytes()))
	for _, dir := range []string{"results", "cache"} {
		_ = filepath.WalkDir(p.path(dir), func(path string, _ fs.DirEntry, _ error) error {
			text, _ := os.ReadFile(path)
			require.False(p, leaks(text), path)
			return nil
		})
	}
	return p.ProcessState.ExitCode(), p.output.String()
}

// coup runs a command that must end with the given code, and returns its output.
func (s site) coup(code int, arguments ...string) string {
	s.Helper()
	got, output := s.start(arguments...).wait()
	require.Equal(s, code, got)
	return output
}

// light makes a run short and cheap.
var light = []string{"--rate", "60", "--concurrency", "4", "--warm-up", "2s"}

func (s site) latest() string { return s.path("results/runs/latest") }

func (s site) verdict() checker.Report {
	r, err := rundir.LoadVerdict(s.latest())
	require.NoError(s, err)
	return r
}

// changes returns the failovers of the latest run in which the primary changed. A busy machine adds plain outages.
func (s site) changes() (all []stats.Failover) {
	for _, f := range s.verdict().Failovers {
		if f.To != "" {
			all = append(all, f)
		}
	}
	return all
}
