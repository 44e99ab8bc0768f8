package nights

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
)

func TestCheckAgreesWithEveryCommand(t *testing.T) {
	coup := os.Getenv("COUP_NIGHTS")
	if coup == "" {
		t.Skip("run it with make nights-test")
	}
	const store = " --system coup.toml --env netns --faults none --concurrency 2 --rate 60"
	const run = store + " --warm-up 1s --duration 2s --overtime 0s"
	const sweep = "sweep --first 1 --seeds 2" + run
	const night = "batch --profile nightly.toml"
	for name, commands := range map[string][]string{
		"run":     {"run" + run, "replay"},
		"search":  {"run --keep-going" + run},
		"workers": {"run --workers 2" + run},
		"soak":    {"soak --duration 10s --window 10s" + store},
		"sweep":   {sweep + " --shard 1/2", "merge", sweep + " --shard 2/2", "merge"},
		"batch":   {night + " --shard 1/2", "merge", night + " --shard 2/2", "merge"},
	} {
		for state, number := range map[string]int{"new": 1, "known": listedOn} {
			t.Run(name+"/"+state, func(t *testing.T) {
				root := t.TempDir()
				require.NoError(t, os.Mkdir(filepath.Join(root, fmt.Sprint(number-1)), 0o755))
				overflow := &bug{name: "overflow", present: func(int) bool { return true }}
				t.Chdir(checkOut(t, root, number, []*bug{overflow}))
				buildForAnyValue(t)
				for _, line := range commands {
					want := verdictOf(t, coup, strings.Fields(line)...)
					require.Equal(t, want, verdictOf(t, coup, "check"), line)
				}
				require.FileExists(t, filepath.Join(root, overflow.name), "the bug must have shown")
				if name == "batch" {
					searches, err := filepath.Glob("results/runs/batch/*/cells/*/runs/run/*/clusters.json")
					require.NoError(t, err)
					require.Len(t, searches, 1)
					require.Equal(t, verdictOf(t, coup, "check"), verdictOf(t, coup, "check", filepath.Dir(searches[0])))
				}
			})
		}
	}
}

// buildForAnyValue builds a store that overflows with values of any size, since a soak cannot choose that.
func buildForAnyValue(t *testing.T) {
	source, err := os.ReadFile("store.py")
	require.NoError(t, err)
	require.NoError(t, os.Mkdir("build", 0o755))
	require.NoError(t, os.WriteFile("build/store.py", bytes.Replace(source, []byte("> 100"), []byte("> 0"), 1), 0o644))
}

// verdictOf returns the verdict that a command prints, after it has compared it with the exit code.
func verdictOf(t *testing.T, coup string, arguments ...string) record.Verdict {
	cmd := exec.CommandContext(t.Context(), coup, append(arguments, "--json")...)
	cmd.Stderr = t.Output()
	output, _ := cmd.Output() // the exit code says more
	var result struct{ Verdict record.Verdict }
	require.NoError(t, json.Unmarshal(output, &result), arguments)
	require.Equal(t, result.Verdict.ExitCode(), cmd.ProcessState.ExitCode(), arguments)
	return result.Verdict
}
