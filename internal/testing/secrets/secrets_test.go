// Package secrets plants secrets in a project, and searches everything that coup stores or prints for them.
package secrets

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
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

func TestNoArtifactHasASecretInNamespaces(t *testing.T) {
	if testing.Short() {
		t.Skip("starts real clusters")
	}
	program, project := filepath.Join(t.TempDir(), "coup"), t.TempDir()
	output, err := exec.Command("go", "build", "-o", program, "coup/cmd/coup").CombinedOutput()
	require.NoError(t, err, "%s", output)
	require.NoError(t, os.CopyFS(project, os.DirFS("testdata/project")))
	require.NoError(t, os.WriteFile(filepath.Join(project, ".env"), []byte("API_KEY=planted-in-dotenv\n"), 0o644))
	t.Setenv("STORE_PASSWORD", `planted-in-the-<environment>&"`)
	t.Setenv("COMMON_PASSWORD", "violation")
	coup := func(want int, line string) string {
		command := exec.Command(program, strings.Fields(line)...)
		command.Dir = project
		output, _ := command.CombinedOutput()
		if bytes.Contains(output, []byte("netns cannot be used here")) {
			t.Skip(string(output))
		}
		require.Equal(t, want, command.ProcessState.ExitCode(), "%s", output)
		assert.Empty(t, leak(output), line)
		return string(output)
	}

	const flags = " --env netns --faults none --rate 100 --node-flag=--password=planted-in-a-flag"
	coup(1, "run --json --workers 1 --duration 3s --warm-up 1s"+flags)
	require.NotContains(t, coup(1, "check results/runs/latest"), "changed after the run")
	coup(0, "report --bug-report bug")
	variable := regexp.MustCompile(`set the variable (\w+)`).FindStringSubmatch(coup(255, "replay"))
	require.NotNil(t, variable)
	t.Setenv(variable[1], "planted-in-a-flag")
	coup(1, "replay")
	coup(1, "sweep --system coup.toml --seeds 1 --duration 3s --warm-up 1s"+flags)
	coup(1, "soak --duration 10s --window 5s"+flags)

	masked := map[string]bool{}
	for _, dir := range []string{"results", "bug"} {
		require.NoError(t, filepath.WalkDir(filepath.Join(project, dir), func(path string, e fs.DirEntry, err error) error {
			if err != nil || !e.Type().IsRegular() || unredacted.MatchString(path) {
				return err
			}
			text, err := os.ReadFile(path)
			text = unpacked(t, text)
			masked[e.Name()] = masked[e.Name()] || bytes.Contains(text, []byte("[redacted"))
			assert.Empty(t, leak(text), path)
			return err
		}))
	}
	for _, name := range []string{"history.jsonl", "node.log", "report.html", "run.json", "README.md", "windows.jsonl"} {
		assert.True(t, masked[name], "no secret was on its way into %s", name)
	}
}
