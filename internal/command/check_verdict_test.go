package command

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
)

// coupIn runs a command line in a directory. It returns its exit code and the verdict that it has printed, if any.
func coupIn(t *testing.T, dir, line string) (code int, verdict record.Verdict) {
	t.Helper()
	command := exec.Command("coup", strings.Fields(line+" --json")...)
	var messages strings.Builder
	command.Dir, command.Stderr = dir, &messages
	out, _ := command.Output()
	if strings.Contains(messages.String(), "netns cannot be used here") {
		t.Skip(messages.String())
	}
	t.Logf("coup %s\n%s", line, messages.String())
	var result struct{ Verdict record.Verdict }
	require.NoError(t, json.Unmarshal(out, &result))
	return command.ProcessState.ExitCode(), result.Verdict
}

// requireSameVerdict runs some command lines, separated by semicolons. It checks the result of each again, and requires
// a verdict of the last.
func requireSameVerdict(t *testing.T, dir, lines string, want record.Verdict) {
	var verdict record.Verdict
	for line := range strings.SplitSeq(lines, "; ") {
		code, printed := coupIn(t, dir, line)
		if line == "bisect" { // it has no verdict of its own, and keeps a run with the same failure
			require.Zero(t, code)
		} else {
			verdict = printed
			require.Equal(t, verdict.ExitCode(), code, line)
		}
		code, again := coupIn(t, dir, "check")
		require.Equal(t, verdict, again, line)
		require.Equal(t, verdict.ExitCode(), code, line)
	}
	require.Equal(t, want, verdict)
}

func TestACheckRepeatsTheVerdictOfEveryCommandInTheSimulator(t *testing.T) {
	const sweep = "sweep --first 1 --seeds 2 --ops 100"
	for lines, want := range map[string]record.Verdict{
		"run --env sim --seed 4 --duration 20s --faults split,kill-leader; replay": record.Pass,

		"verify --env sim --seed 1":   record.Pass,
		sweep:                         record.Pass,
		sweep + " --shard 1/2; merge": record.Inconclusive,
		sweep + " --shard 1/2; " + sweep + " --shard 2/2; merge": record.Pass,
	} {
		t.Run(lines, func(t *testing.T) { requireSameVerdict(t, t.TempDir(), lines, want) })
	}
}

// failingSystem is a correct store that logs a failed assertion soon after its first write. Its arguments are the
// program and further tables.
const failingSystem = `
start = ["sh", "-c", """
(until [ -s {data}/log ]; do sleep 0.1; done; sleep 2; echo assertion failed) &
exec %[1]s lives {data} :{port}"""]
client = ["%[1]s", "client"]
nodes = 1
broken = ["assertion failed"]
%[2]s`

const knownAssertion = `[[known_failures]]
signature = "crash: assertion failed"
link = "https://example.org/1"`

const twoCells = `budget = "22s"
[[cells]]
command = "run"
env = "netns"
faults = "none"
rate = 40
warm-up = "1s"
lasts = "6s"
stop-at-violation = [false, true]`

func TestACheckRepeatsTheVerdictOfEveryCommandInNamespaces(t *testing.T) {
	if testing.Short() {
		t.Skip("starts real clusters")
	}
	program := filepath.Join(t.TempDir(), "mortal")
	out, err := exec.Command("go", "build", "-o", program, "./testdata/mortal").CombinedOutput()
	require.NoError(t, err, string(out))
	const (
		load  = " --env netns --faults none --rate 40 --concurrency 2 --keys 3 --warm-up 1s --duration 4s"
		shard = "sweep --first 1 --seeds 2" + load + " --shard "
		batch = "batch --profile cells.toml"
	)
	for name, c := range map[string]struct {
		lines  string
		listed record.Verdict // if the failure is known
	}{
		"run":           {"run" + load + "; replay; bisect", record.Violation},
		"search":        {"run --keep-going" + load, record.Inconclusive},
		"workers":       {"run --workers 2" + load, record.Violation},
		"both":          {"run --workers 2 --keep-going" + load, record.Inconclusive},
		"soak":          {"soak --window 4s" + load, record.Violation},
		"sweep":         {"sweep --seeds 1" + load, record.Violation},
		"sweep's shard": {shard + "1/2; merge", record.Violation},
		"batch":         {batch, record.Pass},
		"batch's shard": {batch + " --shard 2/2; merge", record.Inconclusive},
	} {
		for _, entries := range []string{"", knownAssertion} {
			t.Run(fmt.Sprintf("%s/known=%v", name, entries != ""), func(t *testing.T) {
				t.Parallel()
				dir := t.TempDir()
				put(t, filepath.Join(dir, "coup.toml"), fmt.Sprintf(failingSystem, program, entries))
				put(t, filepath.Join(dir, "cells.toml"), twoCells)
				want := record.Violation
				if entries != "" {
					want = c.listed
				}
				requireSameVerdict(t, dir, c.lines, want)
			})
		}
	}
}
