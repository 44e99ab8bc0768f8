package command

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/internal/command/cli"
	"coup/internal/run/runner"
	"coup/nemesis"
	"coup/raftlab/commands"
	"coup/raftlab/mutants"
)

// Catches a replay that differs from the recorded run. In the simulator the two must be identical.
func TestAReplayedRunIsTheSame(t *testing.T) {
	for name, arguments := range map[string][]string{
		"one after the other": {"--seed", "4", "--duration", "20s", "--faults", "split,kill-leader"},
		"that overlap":        {"--seed", "5", "--duration", "90s", "--faults", "network,process", "--overlap"},
	} {
		t.Run("faults "+name, func(t *testing.T) { replayed(t, arguments) })
	}
}

func replayed(t *testing.T, arguments []string) {
	results := t.TempDir()
	require.Equal(t, 0, execute(slices.Concat([]string{"run", "--env", "sim", "--results", results}, arguments)))
	first, err := filepath.EvalSymlinks(filepath.Join(results, "runs", "latest"))
	require.NoError(t, err)
	require.Equal(t, 0, execute([]string{"replay", "--results", results, first}))
	again, err := filepath.EvalSymlinks(filepath.Join(results, "runs", "latest"))
	require.NoError(t, err)
	require.NotEqual(t, first, again)
	for _, file := range []string{"history.jsonl", "faults.jsonl"} {
		want, err := os.ReadFile(filepath.Join(first, file))
		require.NoError(t, err)
		got, err := os.ReadFile(filepath.Join(again, file))
		require.NoError(t, err)
		require.Equal(t, string(want), string(got), file)
	}
	require.Equal(t, 0, execute([]string{"replay", "--results", results, "--seed", "77", first}))
	other, err := os.ReadFile(filepath.Join(results, "runs", "latest", "history.jsonl"))
	require.NoError(t, err)
	same, err := os.ReadFile(filepath.Join(first, "history.jsonl"))
	require.NoError(t, err)
	require.NotEqual(t, string(same), string(other), "with another seed")
	require.Equal(t, 0, execute([]string{"bisect", "--results", results, first}), "nothing was wrong with it")
}

func TestReplayRefuses(t *testing.T) {
	results := t.TempDir()
	require.Equal(t, cli.ExitUsage, execute([]string{"replay", "--results", results}), "nothing was run yet")
	require.Equal(t, 0, execute([]string{"run", "--env", "sim", "--seed", "1", "--duration", "10s", "--faults", "none",
		"--results", results}))
	require.Equal(t, cli.ExitUsage, execute([]string{"replay", "--results", results}), "no fault was installed")
	dir, err := filepath.EvalSymlinks(filepath.Join(results, "runs", "latest"))
	require.NoError(t, err)
	for what, line := range map[string]string{
		"another version": `{"id":1,"fault":"split","phase":"install","start":4000000000,"end":4000000000,"result":"installed"}`,
		"unknown fault":   `{"id":1,"fault":"meteorite","seed":1,"phase":"install","start":4000000000,"end":4000000000,"result":"installed"}`,
		"no install":      `{"id":1,"fault":"split","seed":1,"phase":"heal","start":4000000000,"end":4000000000,"result":"healed"}`,
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, "faults.jsonl"), []byte(line+"\n"), 0o600))
		require.Equal(t, cli.ExitUsage, execute([]string{"replay", "--results", results}), what)
	}
}

// withBug builds this program with a seeded bug in it.
func withBug(t *testing.T, name, dir string) string {
	chosen, err := commands.ChooseMutants("../../raftlab/mutants", []string{name})
	require.NoError(t, err)
	binary := filepath.Join(dir, name)
	require.NoError(t, chosen[0].Build(t.Context(), "../..", mutants.Suite, binary))
	return binary
}

// A run with a bug that needs a fault fails under a schedule of many faults, and bisection finds the one that matters.
func TestBisectASeededBug(t *testing.T) {
	if os.Getenv("COUP_MUTANTS") == "" {
		t.Skip("it builds this program with a bug: make seeded-tests")
	}
	dir := t.TempDir()
	binary := withBug(t, "heartbeat-commits-all", dir)
	run := func(args ...string) (string, error) {
		out, err := exec.Command(binary, append(args, "--results", dir)...).CombinedOutput()
		return string(out), err
	}
	for _, seed := range []string{"1", "2", "3", "4", "5", "6", "7", "8"} {
		_, err := run("run", "--env", "sim", "--faults", "split,isolate-leader,kill-all,pause-leader", "--seed", seed)
		var exit *exec.ExitError
		if !errors.As(err, &exit) || exit.ExitCode() != 1 {
			continue
		}
		if text, err := os.ReadFile(filepath.Join(dir, "runs", "latest", "faults.jsonl")); err != nil || len(text) == 0 {
			continue
		}
		out, err := run("bisect")
		require.NoError(t, err, out)
		require.Contains(t, out, "1 fault of ")
		require.Contains(t, out, "which failed in 1 of 1 run")
		kept, err := filepath.Glob(filepath.Join(dir, "bisect", "runs", "bisect", "*"))
		require.NoError(t, err)
		require.Len(t, kept, 1, "of the runs only the last that failed is kept")
		return
	}
	require.Fail(t, "the bug was not seen under a fault")
}

// Catches a number that loses precision when it is saved and loaded.
func TestOptionsComeBackAsTheyWere(t *testing.T) {
	o := runner.Defaults()
	o.Seed = 1<<64 - 3
	o.Schedule = []nemesis.Planned{{ID: 3, Seed: 1<<63 + 1, Fault: "split", At: time.Second, HealAt: 2 * time.Second}}
	text, err := json.Marshal(o)
	require.NoError(t, err)
	var back runner.Options
	require.NoError(t, json.Unmarshal(text, &back))
	back.Results = o.Results
	require.Equal(t, o, back)
}
