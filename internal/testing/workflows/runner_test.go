//go:build linux

package workflows

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

// runnerID is the user and the group of a runner.
const runnerID = "61001"

// A runner executes the steps of a job in a mount namespace of its own, and imitates the actions that they use.
type runner struct {
	t         *testing.T
	home      string
	workspace string
	enter     []string // the command that runs its arguments as the runner's user
	failed    bool     // a step has failed
	goModule  string   // the file that selects the version of Go
}

// A job is the result of a workflow.
type job struct {
	exitCode  int      // of the coup command
	goModule  string   // the file that had selected the version of Go by then
	summary   string   // what it has published
	artifacts []string // the names of its uploads
}

type step struct {
	If, Uses, Run string
	With          map[string]string
}

// shell runs a script of the test itself in dir, and returns its output.
func shell(t *testing.T, dir, script string) string {
	t.Helper()
	command := exec.Command("bash", "-ec", script)
	command.Dir = dir
	output, err := command.CombinedOutput()
	require.NoError(t, err, "%s\n%s", script, output)
	return strings.TrimSpace(string(output))
}

// publicDir is like t.TempDir, but other users can enter it.
func publicDir(t *testing.T) string {
	dir, err := os.MkdirTemp("", "workflow")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	require.NoError(t, os.Chmod(dir, 0o755))
	return dir
}

// newRunner returns a runner with an empty workspace. containers is whether the nodes of its job are containers.
func newRunner(t *testing.T, containers bool) *runner {
	home := publicDir(t)
	goEnv := strings.Split(shell(t, ".", "go env GOROOT GOCACHE GOMODCACHE"), "\n")
	machine := exec.Command("unshare", "--mount", "--propagation", "slave", "sh", "testdata/machine.sh", home, runnerID,
		goEnv[1], goEnv[2])
	machine.Stderr = os.Stderr
	input, err := machine.StdinPipe()
	require.NoError(t, err)
	output, err := machine.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, machine.Start())
	t.Cleanup(func() {
		_ = input.Close()
		require.NoError(t, machine.Wait())
	})
	_, err = bufio.NewReader(output).ReadString('\n')
	require.NoError(t, err)

	groups := runnerID
	if socket, err := os.Stat("/var/run/docker.sock"); err == nil {
		groups += fmt.Sprint(",", socket.Sys().(*syscall.Stat_t).Gid)
	}
	r := &runner{t: t, home: home, workspace: filepath.Join(home, "work")}
	r.enter = []string{"nsenter", "--mount", "--target", strconv.Itoa(machine.Process.Pid),
		"setpriv", "--reuid", runnerID, "--regid", runnerID, "--groups", groups,
		"env", "--ignore-environment", "--chdir", r.workspace, "HOME=" + home, "LANG=C.UTF-8", "GOPROXY=off",
		"PATH=" + home + "/go/bin:" + goEnv[0] + "/bin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
		"RUNNER_TEMP=" + home + "/temp", "GITHUB_STEP_SUMMARY=" + home + "/temp/summary", "GITHUB_REF_NAME=main",
		"COUP_SEED=" + os.Getenv("TEST_SEED"),
		"GOFLAGS=" + os.Getenv("GOFLAGS"), "CGO_ENABLED=0"} // with other settings, each job would compile all of net/http
	if containers {
		r.enter = append(r.enter, fmt.Sprintf("DOCKER_MOUNTS=/proc/%d/ns/mnt", os.Getpid()))
	}
	shell(t, home, "install -d -o "+runnerID+" -g "+runnerID+" work temp")
	return r
}

// execute runs a script as the runner's user, and returns its exit code.
func (r *runner) execute(script string) int {
	services, err := os.ReadFile("testdata/services.sh")
	require.NoError(r.t, err)
	command := exec.Command(r.enter[0], append(r.enter[1:], "bash", "-ec", string(services)+script)...)
	output, _ := command.CombinedOutput()
	r.t.Logf("$ %s\n%s", script, output)
	return command.ProcessState.ExitCode()
}

var hashFiles = regexp.MustCompile(`^hashFiles\('(.*)'\) ([!=])= ''$`)

// holds evaluates the condition of a step. It fails the test for an expression that it does not know.
func (r *runner) holds(condition string) bool {
	if condition == "cancelled()" {
		return false
	}
	if condition == "failure() || cancelled()" {
		return r.failed
	}
	rest, always := strings.CutPrefix(condition, "always()")
	rest = strings.TrimPrefix(rest, " && ")
	if rest == "" || r.failed && !always {
		return always || !r.failed
	}
	test := hashFiles.FindStringSubmatch(rest)
	require.NotNil(r.t, test, "unknown condition %q", condition)
	files, err := filepath.Glob(filepath.Join(r.workspace, test[1]))
	require.NoError(r.t, err)
	return (len(files) > 0) == (test[2] == "!")
}

// imitate returns a script that uses the same files as an action. origin is the repository of the project.
func (r *runner) imitate(s step, origin string) string {
	paths := strings.Join(strings.Fields(strings.ReplaceAll(s.With["path"], "${{ runner.temp }}", "$RUNNER_TEMP")), " ")
	switch action, _, _ := strings.Cut(s.Uses, "@"); action {
	case "actions/checkout":
		return "git config --global safe.directory '*'; git clone --quiet " + origin + " .; " +
			"if " + s.With["submodules"] + "; then git -c protocol.file.allow=always submodule --quiet update --init; fi; " +
			"rm ~/.gitconfig"
	case "actions/setup-go":
		r.goModule = s.With["go-version-file"]
		return "grep '^go ' " + r.goModule
	case "actions/cache/restore":
		return "true" // this is the first run
	case "actions/cache/save", "actions/upload-artifact":
		return "for path in " + paths + `; do [ ! -e "$path" ] || tar -cPf ~/upload.tar "$path"; done`
	}
	require.Fail(r.t, "unknown action", s.Uses)
	return ""
}

var coupCommand = regexp.MustCompile(`\bcoup (run|batch) `)

// run runs a workflow of the repository origin. Only its coup command may fail.
func (r *runner) run(origin, name string) (result job) {
	text, err := os.ReadFile(filepath.Join(origin, ".github/workflows", name))
	require.NoError(r.t, err)
	var workflow struct {
		Jobs map[string]struct{ Steps []step }
	}
	require.NoError(r.t, yaml.Unmarshal(text, &workflow))
	result.exitCode = -1
	for _, s := range workflow.Jobs["coup"].Steps {
		switch {
		case !r.holds(s.If):
		case s.Uses != "":
			require.Zero(r.t, r.execute(r.imitate(s, origin)), s.Uses)
			if name := s.With["name"]; name != "" {
				result.artifacts = append(result.artifacts, name)
			}
		case coupCommand.MatchString(s.Run):
			result.goModule = r.goModule
			result.exitCode = r.execute(s.Run)
			r.failed = result.exitCode != 0
		default:
			require.Zero(r.t, r.execute(s.Run), s.Run)
		}
	}
	summary, err := os.ReadFile(filepath.Join(r.home, "temp/summary"))
	require.NoError(r.t, err)
	result.summary = string(summary)
	return result
}
