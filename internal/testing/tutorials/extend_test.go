//go:build linux

package tutorials

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const example = "../../../examples/reservations"

// A module is a copy of the example of docs/guides/extend.md, in a module of its own.
type module struct {
	t   *testing.T
	dir string
}

// newModule copies the example. A workspace joins it with this checkout, because the go command can then reuse the
// packages that it has compiled for the other tests. It still forbids imports of coup's internal packages.
func newModule(t *testing.T) module {
	root, err := filepath.Abs("../../..")
	require.NoError(t, err)
	m := module{t, t.TempDir()}
	require.NoError(t, os.CopyFS(m.dir, os.DirFS(example)))
	m.write("node/main.go", strings.ReplaceAll(m.read("node/main.go"), "coup/examples/", "example.com/"))
	version := regexp.MustCompile(`(?m)^go .*$`).FindString(module{t, root}.read("go.mod"))
	m.write("go.mod", "module example.com/reservations\n\n"+version+"\n")
	m.write("go.work", fmt.Sprintf("%s\n\nuse .\n\nuse %q\n", version, root))
	return m
}

func (m module) read(name string) string {
	text, err := os.ReadFile(filepath.Join(m.dir, name))
	require.NoError(m.t, err)
	return string(text)
}

func (m module) write(name, text string) {
	require.NoError(m.t, os.WriteFile(filepath.Join(m.dir, name), []byte(text), 0o644))
}

// run runs a shell command in the module, checks its exit code, and returns its output on one line.
func (m module) run(code int, command string) string {
	m.t.Helper()
	c := exec.CommandContext(m.t.Context(), "sh", "-c", command)
	c.Dir, c.Env = m.dir, append(os.Environ(), "GOWORK=", "OVERSELL=", "TMPDIR="+m.dir, "PATH=/usr/bin:"+os.Getenv("PATH"))
	output, err := c.CombinedOutput()
	require.NotNil(m.t, c.ProcessState, "%v", err)
	text := strings.Join(strings.Fields(string(output)), " ")
	require.Equal(m.t, code, c.ProcessState.ExitCode(), "%s: %s", command, text)
	return text
}

const violation = "which the model of reservations allows in no ordering"

func TestExampleWorkloadIsSimulatedInAnotherModule(t *testing.T) {
	t.Parallel()
	m := newModule(t)
	m.run(0, "go test -vet=off -c -o tests")
	require.Contains(t, m.run(0, "./tests -test.v -test.run Simulated"), "PASS: TestSimulated")
	require.Contains(t, m.run(1, "OVERSELL=1 ./tests -test.run Simulated"), violation)
}

func TestExampleWorkloadInAnotherModuleInNamespaces(t *testing.T) {
	t.Parallel()
	requireNamespaces(t)
	m := newModule(t)
	m.run(0, "go test -vet=off -c -o tests")
	t.Run("correct", func(t *testing.T) {
		t.Parallel()
		passed := module{t, m.dir}.run(0, "./tests -test.v -test.run InNamespaces")
		require.Contains(t, passed, "PASS: TestProcessesInNamespaces")
		require.Regexp(t, `injected: [^:]*backup`, passed, "the user's fault was injected")
	})
	t.Run("faulty", func(t *testing.T) {
		t.Parallel()
		require.Contains(t, module{t, m.dir}.run(1, "OVERSELL=1 ./tests -test.run InNamespaces"), violation)
	})
}

// Catches a workload that client programs cannot perform, and a run that plain coup checks or replays without its
// model.
func TestExampleProgramInNamespaces(t *testing.T) {
	t.Parallel()
	requireNamespaces(t)
	m := newModule(t)
	build := exec.Command("go", "build", "-C", "../../..", "-o", m.dir+"/bin/", "./examples/reservations/...", "./cmd/coup")
	out, err := build.CombinedOutput()
	require.NoError(t, err, "%s", out)
	m.write("faulty.toml", m.read("box-office.toml")+"\n[environment]\nOVERSELL = '1'\n")
	const run = "bin/tester run --system faulty.toml --env netns --faults kill-all --rate 50 --concurrency 3 --seed 1"
	found := m.run(1, run+" --interval 3s --duration 10m --stop-at-violation")
	require.Contains(t, found, violation)
	require.Contains(t, m.read("results/runs/latest/report.html"), `href="linearizability/k`)

	verdict := m.read("results/runs/latest/verdict.json")
	for _, command := range []string{"check", "replay", "bisect"} {
		require.Contains(t, m.run(254, "bin/coup "+command), "(built from coup/examples/reservations/tester)")
	}
	require.Contains(t, m.run(0, "bin/coup report --print"), "reservations/tester")
	require.Contains(t, m.run(2, "bin/coup check results/runs"), "reservations/tester")
	require.Contains(t, m.run(254, "bin/coup check results/runs/latest/history.jsonl"), "reservations has its own model")
	require.Equal(t, verdict, m.read("results/runs/latest/verdict.json"))

	require.Contains(t, m.run(1, "bin/tester check"), violation)
	require.Contains(t, m.run(1, "bin/tester check results/runs/latest/history.jsonl"), violation)
}

// Catches code in the guide that differs from the example that the other tests run.
func TestExtendGuideIsUpToDate(t *testing.T) {
	var source strings.Builder
	for _, pattern := range []string{"*.go", "*/*.go"} {
		names, err := fs.Glob(os.DirFS(example), pattern)
		require.NoError(t, err)
		for _, name := range names {
			source.WriteString(module{t, example}.read(name))
		}
	}
	blocks := 0
	for _, block := range fenced.FindAllStringSubmatch(module{t, "../../../docs"}.read("guides/extend.md"), -1) {
		if block[1] == "go" {
			blocks++
			require.True(t, strings.Contains(source.String(), block[3]), "examples/reservations lacks:\n%s", block[3])
		}
	}
	require.Positive(t, blocks)
}
