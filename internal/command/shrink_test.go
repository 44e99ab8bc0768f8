package command

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/raftlab/scenario"
	"coup/raftlab/shrink"
)

// A run that fails is cut down to a scenario that fails by the same check, of which every line can be played and none
// can be left out. `coup mutants --env sim --play` does this for every seeded bug.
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

// Catches a run that is left as it is where no scenario fails: by hand the time of a watch never ends.
func TestShrinkTheFaultsOfASeededBug(t *testing.T) {
	if os.Getenv("COUP_MUTANTS") == "" {
		t.Skip("it builds this program with a bug: make seeded-tests")
	}
	dir := t.TempDir()
	cut := exec.Command(withBug(t, "first-watch-ends-the-count", dir), "shrink", "--hunt", "1", "-o", "faults.txt")
	cut.Dir = dir
	out, err := cut.CombinedOutput()
	require.NoError(t, err, string(out))
	require.Regexp(t, `its faults are cut down(.|\n)*It fails without any fault, in 1 of 1 run`, string(out))
	text, err := os.ReadFile(filepath.Join(dir, "faults.txt"))
	require.NoError(t, err)
	require.Contains(t, string(text), "It fails without any fault")
}

// A scenario that fails by no check is not cut down to nothing.
func TestShrinkRefusesWhatPasses(t *testing.T) {
	file := filepath.Join(t.TempDir(), "passes.txt")
	require.NoError(t, os.WriteFile(file, []byte("# It passes.\ncluster of 3\ntick until cluster.hasLeader\n"), 0o600))
	require.Zero(t, execute([]string{"shrink", file}), "nothing is wrong, and that is no error")
	require.Zero(t, execute([]string{"shrink", "--first", "1", "--hunt", "1", "--nodes", "3", "--ops", "300",
		"--faults", "none", "--budget", "2s"}))
	require.Zero(t, execute([]string{"shrink", "--seed", "1", "--workload", "lock", "--nodes", "3", "--ops", "300",
		"--faults", "none", "--budget", "20s"}))
	require.Equal(t, exitUsage, execute([]string{"shrink", "--seed", "1", "--workload", "padlock"}))
	require.Equal(t, exitUsage, execute([]string{"shrink", "--budget", "0s", file}))
}

// Catches another failure that is passed off as the run's: what fails by hand in no other way has to do, and says so.
func TestShrinkSaysWhenItIsAnotherFailure(t *testing.T) {
	lines := []string{"cluster of 3", "crash all", "wipe 1,2", "start all"}
	for check, instead := range map[string]string{"L1": "", "I4": "I4"} {
		result, err := cutDown([]found{{lines, check, "", "a run", ""}}, shrink.Options{}, time.Now().Add(time.Second))
		require.NoError(t, err)
		require.Equal(t, "L1", result.Check)
		require.Equal(t, instead, result.Instead)
		f := shrinkFlags{out: filepath.Join(t.TempDir(), "cut.txt")}
		require.NoError(t, f.tell(newTerminal(os.Stderr), result))
		text, err := os.ReadFile(f.out)
		require.NoError(t, err)
		require.Equal(t, instead != "", strings.Contains(string(text), "another failure than the run's: I4"))
	}
}

// Catches a run that is lost because there was no time to play it, and one that floods a terminal.
func TestShrinkEndsWithWhatItHas(t *testing.T) {
	lines := append([]string{"cluster of 3"}, slices.Repeat([]string{"tick"}, 5000)...)
	result, err := cutDown([]found{{lines, "I4", "Two leaders.", "coup shrink --seed 7", ""}}, shrink.Options{}, time.Now())
	require.NoError(t, err)
	require.Equal(t, lines, result.Lines)
	require.False(t, result.Ended)

	var shown bytes.Buffer
	person := &terminal{out: &shown, live: true, width: func() int { return 80 }}
	f := shrinkFlags{budget: time.Second, out: filepath.Join(t.TempDir(), "cut.txt")}
	require.NoError(t, f.tell(person, result))
	require.Less(t, strings.Count(shown.String(), "\n"), 80)
	require.Contains(t, shown.String(), "These are all 5,001 lines")
	require.Contains(t, shown.String(), f.out)
	text, err := os.ReadFile(f.out)
	require.NoError(t, err)
	require.True(t, strings.HasPrefix(string(text), "# I4: Two leaders.\n# Again: coup shrink --seed 7\n"))
	require.Equal(t, len(lines)+3, strings.Count(string(text), "\n"))

	shown.Reset()
	require.NoError(t, f.tell(&terminal{out: &shown, width: person.width}, result))
	require.Contains(t, shown.String(), string(text), "a file gets all of it")
}
