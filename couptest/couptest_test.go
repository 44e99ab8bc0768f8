package couptest_test

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster/netns"
	"coup/couptest"
)

// outside creates an external module that contains the example, and returns its directory. The module has the same
// requirements as coup, so nothing is fetched from the network.
func outside(t *testing.T) string {
	if os.Getenv("COUP_OUTSIDE") == "" {
		t.Skip("recompiles all packages, which takes minutes: set COUP_OUTSIDE=1")
	}
	if err := couptest.Possible(t.Context()); err != nil {
		t.Skip(err)
	}
	here, err := filepath.Abs("..")
	require.NoError(t, err)
	mine := t.TempDir()
	require.NoError(t, os.CopyFS(mine, os.DirFS("../examples/own")))
	sums, err := os.ReadFile("../go.sum")
	require.NoError(t, err)
	module, err := os.ReadFile("../go.mod")
	require.NoError(t, err)
	text := strings.Replace(string(module), "module coup", "module mine", 1) +
		"\nrequire coup v0.0.0\n\nreplace coup => " + here + "\n"
	require.NoError(t, os.WriteFile(filepath.Join(mine, "go.mod"), []byte(text), 0o644))
	require.NoError(t, os.WriteFile(filepath.Join(mine, "go.sum"), sums, 0o644))
	return mine
}

// lie changes the example's client to return values that were never written.
func lie(t *testing.T, mine string) {
	path := filepath.Join(mine, "main.go")
	source, err := os.ReadFile(path)
	require.NoError(t, err)
	wrong := strings.Replace(string(source), "return held, err", "return held + 1000, err", 1)
	require.NotEqual(t, string(source), wrong)
	require.NoError(t, os.WriteFile(path, []byte(wrong), 0o644))
}

var custom = flag.String("custom", "", "for TestSpecimen")

// missing returns a plan whose system's program does not exist. Test then fails with a message that names the program.
func missing(program string) couptest.Plan {
	return couptest.Plan{System: &couptest.Server{SystemName: "store", Path: "./program-" + program}, Faults: "none"}
}

// TestSpecimen is run by TestEachCallRunsItsOwnPlan.
func TestSpecimen(t *testing.T) {
	if os.Getenv("COUP_SPECIMEN") == "" {
		t.Skip("only run by other tests")
	}
	for i, name := range specimens {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fmt.Println("a line of the test")
			couptest.Test(t, missing(fmt.Sprint(i)))
		})
	}
	t.Run("flags", func(t *testing.T) {
		program := fmt.Sprintf("%s-%t-%t-%v", *custom, testing.Short(), testing.Verbose(), flag.Args())
		if netns.Inside() {
			program += os.Getenv("http_proxy")
		}
		couptest.Test(t, missing(program))
	})
	t.Run("twice", func(t *testing.T) {
		defer couptest.Test(t, missing("second"))
		couptest.Test(t, missing("first"))
	})
	t.Run("below", func(t *testing.T) {
		defer t.Run("it", func(t *testing.T) { couptest.Test(t, missing("child")) })
		couptest.Test(t, missing("parent"))
	})
	t.Run("never reached", func(t *testing.T) {
		if netns.Inside() {
			t.Skip("no reason")
		}
		couptest.Test(t, missing("never"))
	})
}

var specimens = []string{
	"plain", "plain", "plain#01", "three nodes (quiet)", "a/b", "a", "[x", "x]", "a+b|c", `\d`, "d", "^$", "", "ü\n*",
}

// Each call of Test starts its own run with the flags of the outer program, regardless of the test's name and of
// parallel tests. Catches tests that run each other's clusters, and tests that pass because nothing ran.
func TestEachCallRunsItsOwnPlan(t *testing.T) {
	if err := couptest.Possible(t.Context()); err != nil {
		t.Skip(err)
	}
	profile := filepath.Join(t.TempDir(), "profile")
	run := func(flags ...string) string {
		flags = append([]string{"-test.run=^TestSpecimen$", "-test.parallel", "4"}, flags...)
		cmd := exec.Command(os.Args[0], flags...)
		cmd.Env = append(os.Environ(), "COUP_SPECIMEN=1", "http_proxy=none-reaches-nodes")
		out, err := cmd.CombinedOutput()
		require.Error(t, err)
		return string(out)
	}
	quiet := run("-test.short", "-test.cpuprofile", profile, "-custom", "mine", "rest")
	for i := range specimens {
		require.Equal(t, 1, strings.Count(quiet, fmt.Sprintf(`"./program-%d"`, i)), "%d\n%s", i, quiet)
	}
	require.Equal(t, len(specimens)+5, strings.Count(quiet, "--- FAIL: TestSpecimen/"), quiet)
	for _, program := range []string{"mine-true-false-[rest]", "first", "second", "parent", "child"} {
		require.Equal(t, 1, strings.Count(quiet, `"./program-`+program+`"`), "%s\n%s", program, quiet)
	}
	require.Equal(t, 1, strings.Count(quiet, "nothing was tested"), quiet)
	require.NotContains(t, quiet, "program-never")
	require.Equal(t, len(specimens), strings.Count(quiet, "a line of the test"), quiet)
	verbose := run("-test.v=test2json")
	require.Contains(t, verbose, `"./program--false-true-[]"`)
	require.Equal(t, 1, strings.Count(verbose, "nothing was tested"), verbose)
}

// The example passes in an external module, and fails there when the client returns values that were never written.
// Catches a test that passes whatever the cluster does, and a package that works only inside this repository.
func TestTheExampleOutside(t *testing.T) {
	mine := outside(t)
	run := func() (string, error) {
		cmd := exec.Command("go", "test", "-mod=mod", "-v", ".")
		cmd.Dir = mine
		cmd.Env = append(os.Environ(), "TMPDIR="+t.TempDir())
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	out, err := run()
	require.NoError(t, err, out)
	require.Contains(t, out, "pass after")
	out, err = run() // a server that has changed since must be noticed
	require.NoError(t, err, out)
	require.NotContains(t, out, "(cached)")
	lie(t, mine)
	out, err = run()
	require.Error(t, err, out)
	require.Contains(t, out, "not linearizable")
}

// An external program with all of coup's commands builds, passes a correct server, and replays the run. Catches
// commands that test raftnode instead of the program's own system, and commands that pass whatever the responses are.
func TestCustomCommandOutside(t *testing.T) {
	mine := outside(t)
	run := func(program string, arguments ...string) (string, int) {
		cmd := exec.Command(program, arguments...)
		cmd.Dir = mine
		cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
		out, err := cmd.CombinedOutput()
		if exit, ended := err.(*exec.ExitError); ended {
			return string(out), exit.ExitCode()
		}
		require.NoError(t, err)
		return string(out), 0
	}
	build := func() {
		out, code := run("go", "build", "-mod=mod", "-o", "test-it", ".")
		require.Zero(t, code, out)
	}
	out, code := run("go", "build", "-mod=mod", "-o", "single", "coup/examples/stores/single")
	require.Zero(t, code, out)
	build()
	short := []string{"run", "--env", "netns", "--nodes", "1", "--faults", "kill-all",
		"--duration", "10s", "--interval", "4s"}
	out, code = run("./test-it", short...)
	require.Zero(t, code, out)
	require.Contains(t, out, "my-server")
	out, code = run("./test-it", "replay")
	require.Zero(t, code, out)
	out, code = run("./test-it", "check")
	require.Zero(t, code, out)
	lie(t, mine)
	build()
	out, code = run("./test-it", short...)
	require.Equal(t, 1, code, out)
	require.Contains(t, out, "not linearizable")
}
