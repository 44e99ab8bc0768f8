package command

import (
	"bufio"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/docker"
	"coup/internal/results/rundir"
	"coup/internal/testing/dockerlock"
)

// A composeProject is a directory with a store, its Dockerfile and its client.
type composeProject struct {
	t       *testing.T
	dir     string
	name    string // of the project, and the value of the label "test" on its images
	compose []string
}

func newComposeProject(t *testing.T) composeProject {
	if testing.Short() || docker.Ping(t.Context()) != nil {
		t.Skip("no Docker daemon, or no time")
	}
	p := composeProject{t, t.TempDir(), fmt.Sprintf("shop%d", os.Getpid()), []string{"docker", "compose"}}
	if exec.Command("docker", "compose", "version").Run() != nil {
		p.compose = []string{"docker-compose"}
	}
	if _, err := exec.LookPath(p.compose[0]); err != nil {
		t.Skip("Compose is not installed")
	}
	dockerlock.Hold(t)
	build := exec.Command("go", "build", "-o", filepath.Join(p.dir, "store"), "../../examples/stores/single")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	out, err := build.CombinedOutput()
	require.NoError(t, err, string(out))
	client, err := os.ReadFile("../../examples/stores/client.py")
	require.NoError(t, err)
	p.put("client.py", string(client))
	p.put("Dockerfile", "FROM scratch\nLABEL test="+p.name+"\nCOPY . /app\nENTRYPOINT [\"/app/store\"]\n")
	p.put("compose.yaml", "services: {store: {build: .}}")
	p.define(`compose = "compose.yaml"`)
	t.Cleanup(func() {
		_ = exec.Command("docker", append([]string{"image", "rm", "--force"}, p.images()...)...).Run()
	})
	return p
}

func (p composeProject) put(name, text string) { put(p.t, filepath.Join(p.dir, name), text) }

func (p composeProject) define(keys string) {
	p.put("coup.toml", keys+"\nport = 8080\nclient = [\"python3\", \"client.py\"]\n")
}

func (p composeProject) images() []string {
	ids := engine(p.t, "images", "--quiet", "--filter", "label=test="+p.name)
	slices.Sort(ids)
	return slices.Compact(ids) // an image is listed once for each of its names
}

// do runs a command in the project, which must succeed.
func (p composeProject) do(words ...string) string {
	p.t.Helper()
	c := exec.Command(words[0], words[1:]...)
	c.Dir = p.dir
	out, err := c.CombinedOutput()
	require.NoError(p.t, err, string(out))
	return string(out)
}

// run runs coup, and sends it a signal at its first fault unless that is 0.
func (p composeProject) run(signal syscall.Signal, flags ...string) (code int, output string) {
	p.t.Helper()
	run := exec.Command("coup", append([]string{"run", "--env", "docker", "--verbose", "--seed", "1", "--rate", "60",
		"--concurrency", "3", "--warm-up", "1s"}, flags...)...)
	run.Dir = p.dir
	pipe, err := run.StdoutPipe()
	require.NoError(p.t, err)
	run.Stderr = run.Stdout
	require.NoError(p.t, run.Start())
	for lines := bufio.NewScanner(pipe); lines.Scan(); {
		output += lines.Text() + "\n"
		if signal != 0 && strings.Contains(lines.Text(), "fault  ") {
			require.NoError(p.t, run.Process.Signal(signal))
			signal = 0
		}
	}
	_ = run.Wait()
	return run.ProcessState.ExitCode(), output
}

// Catches a run that changes the user's running project, or leaves something of its own, whether it finishes, is
// interrupted, or is killed and followed by `coup clean`.
func TestARunLeavesTheUsersProjectAloneInDocker(t *testing.T) {
	p := newComposeProject(t)
	p.put("bound/store.log", "balance=100\n")
	p.put("one.log", "balance=200\n")
	p.put("compose.yaml", strings.ReplaceAll(`
services:
  store:
    build: .
    image: NAME
    container_name: NAME-store
    command: [-log, /data/store.log]
    ports: ["127.0.0.1::8080"]
    volumes: ["data:/data"]
    networks: [raft]
  bound: {image: NAME, build: ., command: [-log, /bound/store.log], volumes: ["./bound:/bound"], networks: [raft]}
  file: {image: NAME, build: ., command: [-log, /one.log], volumes: ["./one.log:/one.log"], networks: [raft]}
networks: {raft: {name: NAME-raft}}
volumes: {data: {name: NAME-data}}`, "NAME", p.name))
	compose := func(words ...string) { p.do(append(append(p.compose, "-p", p.name), words...)...) }
	t.Cleanup(func() { compose("down", "--volumes", "--timeout", "0") })
	compose("build", "store")
	p.do("touch", "--date", "2000-01-01", "bound/store.log", "one.log")
	compose("up", "--detach")
	// Each store touches its log while it starts.
	address := strings.TrimSpace(p.do("docker", "port", p.name+"-store", "8080"))
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		response, err := http.Get("http://" + address)
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		for _, name := range []string{"bound/store.log", "one.log"} {
			info, err := os.Stat(filepath.Join(p.dir, name))
			require.NoError(t, err)
			require.Greater(t, info.ModTime().Year(), 2000, name)
		}
	}, time.Minute, 50*time.Millisecond)
	world := func() string {
		return p.do("docker", "inspect", "--format", "{{.Id}} {{.State.Status}} {{.State.StartedAt}}", p.name+"-store") +
			p.do("docker", "network", "inspect", p.name+"-raft") + p.do("docker", "volume", "inspect", p.name+"-data") +
			p.do("docker", "image", "inspect", "--format", "{{.Id}}", p.name) +
			p.do("docker", "cp", p.name+"-store:/data", "-") + p.do("tar", "-c", "bound", "one.log")
	}
	before := world()
	for _, c := range []struct {
		node   string
		signal syscall.Signal
		code   int
	}{
		{"store", 0, 0},
		{"bound", syscall.SIGINT, record.Inconclusive.ExitCode()},
		{"file", syscall.SIGKILL, -1},
	} {
		p.define(fmt.Sprintf("compose = \"compose.yaml\"\nnodes = [%q]", c.node))
		name := p.name + c.node
		code, output := p.run(c.signal, "--name", name, "--faults", "kill-all", "--duration", "7s", "--interval", "4s",
			"--window", "1s")
		require.Equal(t, c.code, code, output)
		leftovers := func() (all string) {
			for _, kind := range []string{"container ls --all", "network ls", "volume ls"} {
				all += p.do(strings.Fields("docker " + kind + " --format {{.Labels}}")...)
			}
			return all
		}
		if c.signal == syscall.SIGKILL {
			require.Contains(t, leftovers(), "coup.run="+name)
			p.do("coup", "clean")
		}
		require.NotContains(t, leftovers(), "coup.run="+name)
		require.Equal(t, before, world(), c.node)
	}
}

// Catches a project without a commit, an identity that follows the results or the builder's cache instead of the code,
// and a build whose output is lost.
func TestTheBuildOfAnImageIsRecordedInDocker(t *testing.T) {
	p := newComposeProject(t)
	p.put("version", "1")
	p.do("git", "init")
	p.do("git", "add", "version")
	p.do("git", "-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "--message", "first")
	commit := p.do("git", "rev-parse", "HEAD")[:12]
	short := []string{"--faults", "none", "--duration", "2s"}
	build := func(flags ...string) string {
		code, output := p.run(0, append(flags, short...)...)
		require.Contains(t, []int{0, record.Inconclusive.ExitCode()}, code, output)
		info, err := rundir.LoadInfo(filepath.Join(p.dir, "results", "runs", "latest"))
		require.NoError(t, err)
		require.Contains(t, info.Commit, commit)
		return info.Build
	}
	first := build()
	require.FileExists(t, filepath.Join(p.dir, "results", "runs", "latest", "build.log"))
	images := p.images()
	p.do("git", "tag", "changes-only-git")
	require.Equal(t, first, build("--keep-going"))
	require.Equal(t, images, p.images(), "it was rebuilt")
	p.do(append([]string{"docker", "image", "rm", "--force"}, images...)...)
	require.Equal(t, first, build(), "as on a fresh runner")
	p.put("version", "2")
	p.define("compose = \"compose.yaml\"\nshared = [\"ports\"]") // the flag of the generated workflow must still work
	require.NotEqual(t, first, build("--keep-going"))

	p.define("build = \".\"\nnodes = 1")
	first = build()
	images = p.images()
	require.Equal(t, first, build())
	require.Equal(t, images, p.images(), "it was rebuilt")

	p.put("Dockerfile", "FROM scratch\nLABEL test="+p.name+"\nCOPY store /\nRUN [\"/store\", \"-no-such-flag\"]\n")
	for _, key := range []string{`build = "."`, `compose = "compose.yaml"`} {
		p.define(key)
		_, output := p.run(0, short...)
		require.Contains(t, output, "flag provided but not defined", key)
		require.Contains(t, output, filepath.Join("results", "builds"), key)
		left := engine(t, "ps", "--all", "--quiet", "--filter", "label=test="+p.name)
		if strings.HasPrefix(key, "compose") && p.compose[0] == "docker" && len(left) > 0 {
			p.do(append([]string{"docker", "rm"}, left...)...) // without buildx, the plugin ignores --force-rm
			continue
		}
		require.Empty(t, left, "the failed step's container")
	}
}
