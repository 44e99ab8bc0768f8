package command

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/internal/testing/stored"
)

// examplePage has a terminal session that investigates a failed run. The run is in the archive failed.tar.gz.
const examplePage = "../../docs/guides/reproduce.md"

var (
	session   = regexp.MustCompile(`(?s)<!-- a failed run: begin -->\n(.*?)<!-- a failed run: end -->`)
	stopwatch = regexp.MustCompile(`(?m)(✓ .*?) +[0-9.]+m?s$`) // how long a step took
)

// The test runs each line of the session that begins with "$ coup", and its output must match the lines below it.
// Catches an outdated page, and a report that does not lead to the time, the rule and the operations of a violation.
// With -update, the test rewrites the page.
func TestAFailedRunIsExplained(t *testing.T) {
	page, err := filepath.Abs(examplePage)
	require.NoError(t, err)
	text, err := os.ReadFile(page)
	require.NoError(t, err)
	shown := session.FindStringSubmatch(string(text))
	require.NotNil(t, shown, "the page has no session")

	dir := t.TempDir()
	runs := filepath.Join(dir, "results", "runs")
	require.NoError(t, stored.Unpack("failed.tar.gz", filepath.Join(runs, "run", "20260102T030405Z")))
	require.NoError(t, os.Symlink("run/20260102T030405Z", filepath.Join(runs, "latest")))
	t.Chdir(dir)
	printed := playSession(shown[1])
	if *update {
		require.NoError(t, os.WriteFile(page, []byte(strings.Replace(string(text), shown[1], printed, 1)), 0o644))
		return
	}
	require.Equal(t, printed, shown[1], "go test ./command -run TestAFailedRunIsExplained -update writes the page")
}

// playSession returns the session with the current output of its commands. The text between commands is kept.
func playSession(text string) string {
	var b strings.Builder
	answered := false // the following lines are a command's output
	for line := range strings.Lines(text) {
		command, asked := strings.CutPrefix(line, "    $ coup ")
		switch {
		case asked:
			b.WriteString(line)
			answered = true
			out, _ := exec.Command("coup", strings.Fields(command)...).CombinedOutput() // the exit code reflects the verdict
			for printed := range strings.Lines(stopwatch.ReplaceAllString(strings.Trim(string(out), "\n"), "$1")) {
				b.WriteString(strings.TrimRight("    "+printed, " \n") + "\n")
			}
			b.WriteString("\n")
		case answered && (strings.TrimSpace(line) == "" || strings.HasPrefix(line, "    ")):
		default:
			b.WriteString(line)
			answered = false
		}
	}
	return b.String()
}
