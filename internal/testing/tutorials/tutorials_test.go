//go:build linux

package tutorials

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/couptest"
)

var (
	fenced  = regexp.MustCompile("(?ms)^```(\\w+)(?: file=(\\S+))?\n(.*?)^```$")
	verdict = regexp.MustCompile(`(?m)^(PASS|VIOLATION|FAIL)\b`)
)

func TestFirstTutorialInNamespaces(t *testing.T) {
	t.Parallel()
	requireNamespaces(t)
	bin := t.TempDir()
	out, err := exec.Command("go", "build", "-C", "../../..", "-o", bin, "./cmd/coup").CombinedOutput()
	require.NoError(t, err, "%s", out)
	follow(t, "first-test.md", "PATH="+bin+":/usr/bin:"+os.Getenv("PATH"))
}

func TestGoTutorialInNamespaces(t *testing.T) {
	t.Parallel()
	requireNamespaces(t)
	follow(t, "go-test.md")
}

func requireNamespaces(t *testing.T) {
	if err := couptest.Possible(t.Context()); err != nil {
		t.Skip(err)
	}
}

// follow does the steps of a tutorial in an empty directory next to this checkout.
func follow(t *testing.T, page string, environment ...string) {
	root, err := filepath.Abs("../../..")
	require.NoError(t, err)
	text, err := os.ReadFile(filepath.Join(root, "docs/tutorials", page))
	require.NoError(t, err)
	parent := t.TempDir()
	dir := filepath.Join(parent, "work")
	require.NoError(t, os.Mkdir(dir, 0o755))
	require.NoError(t, os.Symlink(root, filepath.Join(parent, "coup")))
	// A tutorial shows failing Go tests on purpose. In a verbose log, they would look like failures of this suite.
	var transcript strings.Builder
	defer func() {
		if t.Failed() {
			t.Log(transcript.String())
		}
	}()
	verdicts := 0
	for _, block := range fenced.FindAllStringSubmatch(string(text), -1) {
		switch language, file, content := block[1], block[2], block[3]; {
		case language == "diff":
			apply(t, filepath.Join(dir, file), content)
		case file != "":
			require.NoError(t, os.WriteFile(filepath.Join(dir, file), []byte(content), 0o644))
		case language == "console":
			for _, step := range strings.Split("\n"+content, "\n$ ")[1:] {
				line, shown, _ := strings.Cut(step, "\n")
				command := exec.CommandContext(t.Context(), "sh", "-c", line)
				command.Dir, command.Env = dir, append(append(os.Environ(), "TMPDIR="+parent), environment...)
				out, err := command.CombinedOutput()
				fmt.Fprintf(&transcript, "$ %s\n%s", line, out)
				want := verdict.FindString(shown)
				if want != "" {
					verdicts++
					require.Equal(t, want, verdict.FindString(string(out)))
				}
				require.Equal(t, want == "" || want == "PASS", err == nil, "%s: %v", line, err)
			}
		}
	}
	require.GreaterOrEqual(t, verdicts, 2, "a tutorial shows a failure and then a pass")
}

// apply applies a diff without headers, whose context must occur exactly once.
func apply(t *testing.T, path, diff string) {
	var before, after string
	for line := range strings.Lines(diff) {
		if line[0] != '+' {
			before += line[1:]
		}
		if line[0] != '-' {
			after += line[1:]
		}
	}
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, 1, strings.Count(string(text), before), before)
	require.NoError(t, os.WriteFile(path, []byte(strings.Replace(string(text), before, after, 1)), 0o644))
}
