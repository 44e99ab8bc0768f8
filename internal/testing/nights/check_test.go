package nights

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
)

func TestCheckAgreesWithEveryCommand(t *testing.T) {
	coup := os.Getenv("COUP_NIGHTS")
	if coup == "" {
		t.Skip("run it with make nights-test")
	}
	const store = " --system coup.toml --env netns --faults none --value-size 200 --concurrency 2 --rate 60"
	const run = store + " --warm-up 1s --duration 2s --overtime 0s"
	const night = "batch --profile nightly.toml"
	for name, commands := range map[string][]string{
		"run":     {"run" + run, "replay"},
		"search":  {"run --keep-going" + run},
		"workers": {"run --workers 2" + run},
		"soak":    {"soak --duration 10s --window 10s" + store},
		"sweep":   {"sweep --seeds 2 --shard 1/2" + run, "merge", "sweep --seeds 2 --shard 2/2" + run, "merge"},
		"batch":   {night + " --shard 1/2", "merge", night + " --shard 2/2", "merge"},
	} {
		for state, number := range map[string]int{"new": 1, "known": listedOn} {
			t.Run(name+"/"+state, func(t *testing.T) {
				root := t.TempDir()
				require.NoError(t, os.Mkdir(filepath.Join(root, fmt.Sprint(number-1)), 0o755))
				overflow := &bug{name: "overflow", present: func(int) bool { return true }}
				t.Chdir(checkOut(t, root, number, []*bug{overflow}))
				require.NoError(t, exec.Command("install", "-D", "store.py", "build/store.py").Run())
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

// verdictOf returns the verdict that a command prints, after it has compared it with the exit code.
func verdictOf(t *testing.T, coup string, arguments ...string) checker.Verdict {
	cmd := exec.CommandContext(t.Context(), coup, append(arguments, "--json")...)
	cmd.Stderr = t.Output()
	output, _ := cmd.Output() // the exit code says more
	var result struct{ Verdict checker.Verdict }
	require.NoError(t, json.Unmarshal(output, &result), arguments)
	require.Equal(t, result.Verdict.ExitCode(), cmd.ProcessState.ExitCode(), arguments)
	return result.Verdict
}
