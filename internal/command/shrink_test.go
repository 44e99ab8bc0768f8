package command

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/internal/command/cli"
	"coup/raftlab/scenario"
	"coup/raftlab/shrink"
)

// A failing run is minimized to a scenario that fails the same check, and in which every line is playable and
// necessary. `coup mutants --env sim --play` does this for every seeded bug.
func TestShrinkASeededBug(t *testing.T) {
	if os.Getenv("COUP_MUTANTS") == "" {
		t.Skip("it builds this program with a bug: make seeded-tests")
	}
	dir := t.TempDir()
	t.Chdir("../..")
	require.Equal(t, 0, execute([]string{"mutants", "--env", "sim", "--shrink", "--scenarios", dir, "--seed", "1",
		"--jobs", "1", "stale-read"}))
	text, err := os.ReadFile(filepath.Join(dir, "mutants", "stale-read.txt"))
	require.NoError(t, err)
	require.True(t, strings.HasPrefix(string(text), "# I16: "), string(text))
	parsed, err := scenario.Parse("shrunk", string(text))
	require.NoError(t, err)
	require.LessOrEqual(t, len(parsed.Lines), shrink.Short)
	require.True(t, parsed.Run(scenario.Options{}).Passed, "it passes without the bug")
}

// Catches a run that is not minimized when no scenario reproduces its failure. In a scripted scenario, a watch never
// times out.
func TestShrinkTheFaultsOfASeededBug(t *testing.T) {
	if os.Getenv("COUP_MUTANTS") == "" {
		t.Skip("it builds this program with a bug: make seeded-tests")
	}
	dir := t.TempDir()
	cut := exec.Command(withBug(t, "first-watch-ends-the-count", dir), "shrink", "--hunt", "1", "-o", "faults.txt")
	cut.Dir = dir
	out, err := cut.CombinedOutput()
	require.NoError(t, err, string(out))
	require.Regexp(t, `minimizing its faults instead(.|\n)*It fails without any fault, in 1 of 1 run`, string(out))
	text, err := os.ReadFile(filepath.Join(dir, "faults.txt"))
	require.NoError(t, err)
	require.Contains(t, string(text), "It fails without any fault")
}

// A scenario that passes all checks is not minimized to nothing.
func TestShrinkRefusesWhatPasses(t *testing.T) {
	file := filepath.Join(t.TempDir(), "passes.txt")
	require.NoError(t, os.WriteFile(file, []byte("# It passes.\ncluster of 3\ntick until cluster.hasLeader\n"), 0o600))
	require.Zero(t, execute([]string{"shrink", file}), "nothing is wrong, and that is no error")
	require.Zero(t, execute([]string{"shrink", "--first", "1", "--hunt", "1", "--nodes", "3", "--ops", "300",
		"--faults", "none", "--budget", "2s"}))
	require.Zero(t, execute([]string{"shrink", "--seed", "1", "--workload", "lock", "--nodes", "3", "--ops", "300",
		"--faults", "none", "--budget", "20s"}))
	require.Equal(t, cli.ExitUsage, execute([]string{"shrink", "--seed", "1", "--workload", "padlock"}))
	require.Equal(t, cli.ExitUsage, execute([]string{"shrink", "--budget", "0s", file}))
}
