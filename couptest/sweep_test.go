package couptest

import (
	"fmt"
	"go/version"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func needOutside(t *testing.T) {
	if os.Getenv("COUP_OUTSIDE") == "" {
		t.Skip("compiles the standard library again, for minutes: set COUP_OUTSIDE=1")
	}
}

// command runs a program with additional environment variables, checks its exit code, and returns its output.
func command(t *testing.T, code int, environment []string, words ...string) string {
	t.Helper()
	c := exec.CommandContext(t.Context(), words[0], words[1:]...)
	c.Env = append(os.Environ(), environment...)
	output, err := c.CombinedOutput()
	require.NotNil(t, c.ProcessState, "%v", err)
	require.Equal(t, code, c.ProcessState.ExitCode(), "%s\n%s", words, output)
	return string(output)
}

// TestSweepOutside checks that each kind of failure under coup sweep can be understood and reproduced.
func TestSweepOutside(t *testing.T) {
	needOutside(t)
	coup, results := filepath.Join(t.TempDir(), "coup"), t.TempDir()
	command(t, 0, nil, "go", "build", "-o", coup, "../cmd/coup")
	sweep := func(code int, test string, environment ...string) string {
		return command(t, code, environment, coup, "sweep", "./testdata/sweep", "--run", test, "--first", "1", "--seeds", "1",
			"--results", results)
	}
	again := func(code int, verb string, environment ...string) string {
		return command(t, code, environment, coup, verb, "--results", results)
	}
	require.NotContains(t, sweep(0, "TestRestart"), "only the first call")
	require.Contains(t, sweep(2, "TestTwoCalls"), "only the first call is swept")

	sweep(1, "TestRestart", "VOLATILE=1")
	require.Contains(t, again(1, "replay", "VOLATILE=1"), "the history is identical")
	require.Contains(t, command(t, 1, []string{"VOLATILE=1"}, coup, "replay", "--json", "--results", results),
		`"match": "same"`)
	require.Contains(t, again(2, "replay"), "VOLATILE")
	require.Contains(t, command(t, 1, []string{"VOLATILE=1"}, coup, "replay", "--git-bisect", "--results", results),
		"--git-bisect tests the current commit", "the binary saved with the run is the same for every commit")

	require.Contains(t, sweep(1, "TestPanic"), "brokenInvariant")
	require.Contains(t, again(1, "replay"), "the history is identical")
	require.Contains(t, sweep(255, "TestExit"), "my last words")
	require.Contains(t, sweep(1, "TestPause"), "overslept")

	plain := []string{"VOLATILE=1", "RESULTS=" + results}
	require.Contains(t, command(t, 1, plain, "go", "test", "-run", "TestRestart", "./testdata/sweep"), "coup replay")
	require.Contains(t, again(0, "bisect", "VOLATILE=1"), "which failed in 1 of 1 run")
	require.FileExists(t, filepath.Join(results, "runs", "latest", "run.json"))
}

// TestTheTwoNewestGoReleasesOutside downloads both toolchains. It fails after a new release until the patch in package
// exactreplay supports it.
func TestTheTwoNewestGoReleasesOutside(t *testing.T) {
	needOutside(t)
	release := func(query string) string {
		return "go" + strings.TrimSpace(command(t, 0, nil, "go", "list", "-m", "-f", "{{.Version}}", "go@"+query))
	}
	newest := release("latest")
	minor, err := strconv.Atoi(strings.TrimPrefix(version.Lang(newest), "go1."))
	require.NoError(t, err)
	for _, toolchain := range []string{newest, release(fmt.Sprint("1.", minor-1))} {
		t.Run(toolchain, func(t *testing.T) {
			command(t, 0, []string{"GOTOOLCHAIN=" + toolchain, "COUP_EXACT=1"}, "go", "test", "-count=1", "../internal/campaign/exactreplay")
		})
	}
}
