package couptest_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A module that uses a Raft library can also depend on coup, after `go mod tidy`. Catches a dependency that coup
// requires in a version that a library cannot be built with.
func TestBesideRaftLibrariesOutside(t *testing.T) {
	if os.Getenv("COUP_OUTSIDE") == "" {
		t.Skip("downloads libraries, and compiles coup with each: set COUP_OUTSIDE=1")
	}
	here, err := filepath.Abs("..")
	require.NoError(t, err)
	for name, packages := range map[string]string{
		"hashicorp":        "github.com/hashicorp/raft@v1.8.0 github.com/hashicorp/raft-boltdb/v2@v2.3.0",
		"hashicorp before": "github.com/hashicorp/raft@v1.7.3 github.com/hashicorp/raft-boltdb/v2@v2.3.1",
		"etcd":             "go.etcd.io/raft/v3@v3.7.0",
		"dragonboat":       "github.com/lni/dragonboat/v4@v4.0.0-20240618143154-6a1623140f27",
	} {
		t.Run(name, func(t *testing.T) {
			module := "module example.org/mine\n\ngo 1.27\n\nreplace coup => " + here + "\n\nrequire coup v0.0.0\n"
			source := "package mine\n\nimport (\n\t_ \"coup\"\n"
			for p := range strings.FieldsSeq(packages) {
				path, version, _ := strings.Cut(p, "@")
				module += "require " + path + " " + version + "\n"
				source += "\t_ \"" + path + "\"\n"
			}
			mine := t.TempDir()
			require.NoError(t, os.WriteFile(filepath.Join(mine, "go.mod"), []byte(module), 0o644))
			require.NoError(t, os.WriteFile(filepath.Join(mine, "mine.go"), []byte(source+")\n"), 0o644))
			for _, arguments := range [][]string{{"mod", "tidy"}, {"build", "."}} {
				cmd := exec.Command("go", arguments...)
				cmd.Dir = mine
				out, err := cmd.CombinedOutput()
				require.NoError(t, err, "go %s: %s", arguments, out)
			}
		})
	}
}

// The hashicorp/raft example passes both as processes and in simulation, and its injected bugs are found. A failing
// seed reproduces exactly, and bisection minimizes it. Catches a version of Go or of a library with randomness that the
// seed does not control.
func TestTheSimulatedExampleOutside(t *testing.T) {
	if os.Getenv("COUP_OUTSIDE") == "" {
		t.Skip("recompiles all packages and the standard library: set COUP_OUTSIDE=1")
	}
	program, results := filepath.Join(t.TempDir(), "coup"), t.TempDir()
	run := func(dir, program string, arguments ...string) (string, int) {
		cmd := exec.Command(program, arguments...)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "MISTAKE=stale")
		out, err := cmd.CombinedOutput()
		if exit, ended := err.(*exec.ExitError); ended {
			return string(out), exit.ExitCode()
		}
		require.NoError(t, err)
		return string(out), 0
	}
	out, code := run("..", "go", "build", "-o", program, "./cmd/coup")
	require.Zero(t, code, out)
	out, code = run("../examples/raft", "go", "test", "-run", "TestProcesses|TestMistakes|TestLaggingVoter", ".")
	require.Zero(t, code, out)
	out, code = run("../examples/raft", program, "sweep", ".", "-run", "TestSimulated", "--first", "1", "--results", results)
	require.Equal(t, 1, code, out)
	// The reason includes the times of operations to the millisecond.
	reason := regexp.MustCompile(`(?m)^  linearizability: .*$`).FindString(out)
	require.NotEmpty(t, reason, out)
	for range 5 {
		out, code = run("..", program, "replay", "--results", results)
		require.Equal(t, 1, code, out)
		require.Contains(t, out, reason)
	}
	out, code = run("..", program, "bisect", "--results", results)
	require.Zero(t, code, out)
	require.Contains(t, out, "which failed in 1 of 1 run")
}
