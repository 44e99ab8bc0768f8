// Package secrets plants secrets in a project, and searches everything that coup stores or prints for them.
package secrets

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// leak returns the text around a planted secret, which may be in base64, or "" if there is none.
func leak(text []byte) string {
	for _, beginning := range []string{"planted-in", "cGxhbnRlZC1p"} {
		if i := bytes.Index(text, []byte(beginning)); i >= 0 {
			return string(text[max(0, i-60):min(len(text), i+40)])
		}
	}
	return ""
}

// unredacted matches the files that the manual exempts: a node's data in its run, and a soak's copy of the program.
var unredacted = regexp.MustCompile(`/results/runs/.*/(nodes/n1/data|program)/`)

// packed matches gzip in base64, as a page holds it.
var packed = regexp.MustCompile(`H4sI[\w+/-]+`)

// unpacked returns text, followed by all that is compressed in it.
func unpacked(t *testing.T, text []byte) []byte {
	archives := [][]byte{text}
	for _, found := range packed.FindAll(text, -1) {
		archive, err := base64.RawURLEncoding.DecodeString(strings.NewReplacer("+", "-", "/", "_").Replace(string(found)))
		require.NoError(t, err)
		archives = append(archives, archive)
	}
	for _, archive := range archives {
		if reader, err := gzip.NewReader(bytes.NewReader(archive)); err == nil {
			content, err := io.ReadAll(reader)
			require.NoError(t, err)
			text = append(text, content...)
		}
	}
	return text
}

// A plantedProject is the directory of a project with secrets.
type plantedProject struct {
	t            *testing.T
	program, dir string
}

func plant(t *testing.T) plantedProject {
	if testing.Short() {
		t.Skip("starts real clusters")
	}
	p := plantedProject{t, filepath.Join(t.TempDir(), "coup"), t.TempDir()}
	t.Setenv("CGO_ENABLED", "0") // both programs run in containers
	for program, source := range map[string]string{p.program: "coup/cmd/coup", p.dir + "/server": "testdata/server.go"} {
		output, err := exec.Command("go", "build", "-o", program, source).CombinedOutput()
		require.NoError(t, err, "%s", output)
	}
	require.NoError(t, os.CopyFS(p.dir, os.DirFS("testdata/project")))
	p.put(".env", "API_KEY=planted-in-dotenv\n")
	t.Setenv("STORE_PASSWORD", `planted-in-the-<environment>&"`)
	t.Setenv("COMMON_PASSWORD", "violation")
	return p
}

func (p plantedProject) put(name, text string) {
	require.NoError(p.t, os.WriteFile(filepath.Join(p.dir, name), []byte(text), 0o644))
}

// coup runs a command that must exit with a code, and must print no secret.
func (p plantedProject) coup(want int, line string) string {
	command := exec.Command(p.program, strings.Fields(line)...)
	command.Dir = p.dir
	output, _ := command.CombinedOutput()
	if bytes.Contains(output, []byte("cannot be used here")) {
		p.t.Skip(string(output))
	}
	require.Equal(p.t, want, command.ProcessState.ExitCode(), "%s", output)
	assert.Empty(p.t, leak(output), line)
	return string(output)
}

// search fails if a result or the bug report has a secret, or if none was on its way into a file with one of the names.
func (p plantedProject) search(names ...string) {
	masked := map[string]bool{}
	for _, dir := range []string{"results", "bug"} {
		require.NoError(p.t, filepath.WalkDir(filepath.Join(p.dir, dir), func(path string, e fs.DirEntry, err error) error {
			if err != nil || !e.Type().IsRegular() || unredacted.MatchString(path) {
				return err
			}
			text, err := os.ReadFile(path)
			text = unpacked(p.t, text)
			masked[e.Name()] = masked[e.Name()] || bytes.Contains(text, []byte("[redacted"))
			assert.Empty(p.t, leak(text), path)
			return err
		}))
	}
	for _, name := range names {
		assert.True(p.t, masked[name], "no secret was on its way into %s", name)
	}
}

func TestNoArtifactHasASecretInDocker(t *testing.T) {
	p := plant(t)
	label := fmt.Sprint("test=secrets", os.Getpid())
	p.put("Dockerfile", "FROM scratch\nLABEL "+label+"\nWORKDIR /app\nCOPY server .env ./\n")
	system, err := os.ReadFile("testdata/project/coup.toml")
	require.NoError(t, err)
	p.put("coup.toml", "build = \".\"\n"+string(system))
	t.Cleanup(func() {
		images, _ := exec.Command("docker", "images", "--quiet", "--filter", "label="+label).Output()
		_ = exec.Command("docker", append([]string{"rmi", "--force"}, strings.Fields(string(images))...)...).Run()
	})
	p.coup(1, "run --json --workers 1 --duration 3s --warm-up 1s --env docker"+flags)
	p.coup(0, "report --bug-report bug")
	p.search("history.jsonl", "node.log", "report.html", "run.json", "README.md")
}

const flags = " --faults none --rate 100 --node-flag=--password=planted-in-a-flag"

func TestNoArtifactHasASecretInNamespaces(t *testing.T) {
	p := plant(t)
	coup := p.coup
	const flags = " --env netns" + flags
	coup(1, "run --json --workers 1 --duration 3s --warm-up 1s"+flags)
	require.NotContains(t, coup(1, "check results/runs/latest"), "changed after the run")
	coup(0, "report --bug-report bug")
	variable := regexp.MustCompile(`set the variable (\w+)`).FindStringSubmatch(coup(255, "replay"))
	require.NotNil(t, variable)
	t.Setenv(variable[1], "planted-in-a-flag")
	coup(1, "replay")
	coup(1, "sweep --system coup.toml --seeds 1 --duration 3s --warm-up 1s"+flags)
	coup(1, "soak --duration 10s --window 5s"+flags)
	p.search("history.jsonl", "node.log", "report.html", "run.json", "README.md", "windows.jsonl")
}
