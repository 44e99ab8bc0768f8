package command

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
)

// Catches workers that share a network or the files that their nodes publish, and a verdict that cannot be derived
// again from the directory.
func TestWorkersInNamespaces(t *testing.T) {
	if testing.Short() {
		t.Skip("starts real clusters")
	}
	dir, work := t.TempDir(), t.TempDir()
	program, seen := filepath.Join(dir, "mortal"), filepath.Join(dir, "seen")
	out, err := exec.Command("go", "build", "-C", root, "-o", program, "./internal/command/testdata/mortal").CombinedOutput()
	require.NoError(t, err, string(out))
	put(t, filepath.Join(work, "coup.toml"), fmt.Sprintf(`
start = ["sh", "-c", "echo {data} > token; exec %[1]s lives {data} :{port}"]
client = ["sh", "-c", "(sleep 2; cat token >> %[2]s) >/dev/null 2>&1 & exec %[1]s client"]`, program, seen))
	coup := func(args ...string) (result runResult) {
		command := exec.Command("coup", append(args, "--json", "--results", filepath.Join(dir, "results"))...)
		var messages strings.Builder
		command.Dir, command.Stderr = work, &messages
		out, err := command.Output()
		if strings.Contains(messages.String(), "netns cannot be used here") {
			t.Skip(messages.String())
		}
		require.NoError(t, err, messages.String())
		require.NoError(t, json.Unmarshal(out, &result))
		require.Equal(t, record.Pass, result.Report.Verdict)
		return result
	}
	ran := coup("run", "--workers", "2", "--env", "netns", "--nodes", "1",
		"--faults", "none", "--rate", "50", "--concurrency", "3", "--duration", "6s", "--warm-up", "1s")
	require.Contains(t, ran.Checkers[0].Summary, "2 clusters")
	require.Equal(t, ran.Stats.Invoked, coup("check").Stats.Invoked)

	tokens, err := os.ReadFile(seen)
	require.NoError(t, err)
	require.Len(t, slices.Compact(slices.Sorted(strings.FieldsSeq(string(tokens)))), 2, "each client must read its own node's file")
	left, err := os.ReadDir(work)
	require.NoError(t, err)
	require.Len(t, left, 1, "only coup.toml may be left")
}
