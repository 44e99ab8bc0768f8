package couptest

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/metrics"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/cluster"
	"coup/cluster/netns"
	"coup/host"
	"coup/internal/campaign/exactreplay"
)

// A namedFailure is a system that cannot start. Its error shows which plan was executed.
type namedFailure struct {
	*Server
	name string // invisible to a fingerprint, like a variable that a function has captured
}

func (s namedFailure) Program(context.Context, string) (string, error) {
	return "", errors.New("executed <" + s.name + ">")
}

func failingPlan(name string, arguments ...string) Plan {
	return Plan{System: namedFailure{&Server{Arguments: func(cluster.Launch) []string { return arguments }}, name}}
}

// TestUnsteadySpecimen behaves differently in its child processes. It defers its calls, so that one failure does not
// prevent the next call.
func TestUnsteadySpecimen(t *testing.T) {
	if os.Getenv("COUP_SPECIMEN") == "" {
		t.Skip("only run by other tests")
	}
	reordered := func(t *testing.T, plans ...Plan) {
		if netns.Inside() {
			slices.Reverse(plans)
		}
		for _, p := range plans {
			defer Test(t, p)
		}
	}
	t.Run("arguments", func(t *testing.T) { reordered(t, failingPlan("a1", "sync"), failingPlan("a2", "nosync")) })
	t.Run("functions", func(t *testing.T) {
		reordered(t, failingPlan("f1", t.TempDir()), failingPlan("f2", t.TempDir()), failingPlan("f3", "other"))
	})
	t.Run("password", func(t *testing.T) {
		reordered(t, failingPlan("p1", rand.Text()), failingPlan("p2", rand.Text()), failingPlan("p3", "fixed"))
	})
	t.Run("choice", func(t *testing.T) {
		count := filepath.Join(os.Getenv("COUP_SPECIMEN"), "executions")
		executions, _ := os.ReadFile(count)
		require.NoError(t, os.WriteFile(count, append(executions, 'x'), 0o600))
		name := fmt.Sprint("c", len(executions)%3)
		Test(t, failingPlan(name, name))
	})
	t.Run("directory", func(t *testing.T) {
		t.Chdir("..")
		require.FileExists(t, "go.mod")
		Test(t, failingPlan("moved"))
	})
	t.Run("state", func(t *testing.T) {
		name := fmt.Sprint("inside-", netns.Inside())
		Test(t, failingPlan(name, name))
	})
	t.Run("fewer", func(t *testing.T) {
		if !netns.Inside() {
			defer Test(t, failingPlan("omitted"))
		}
		Test(t, failingPlan("once"))
	})
	t.Run("untested", func(t *testing.T) {
		scope := &record.Scope{Injected: []string{"kill-all"}}
		outcome{exactreplay.Outcome{Verdict: record.Pass, Scope: scope}, "no power loss"}.assertPass(t)
		t.Log("the test went on")
	})
}

// Catches a test that passes because one of its plans was tested in place of another.
func TestEachPlanIsTestedOnce(t *testing.T) {
	if err := Possible(t.Context()); err != nil {
		t.Skip(err)
	}
	t.Parallel()
	cmd := exec.Command(os.Args[0], "-test.run=^TestUnsteadySpecimen$", "-test.v")
	cmd.Env = append(os.Environ(), "COUP_SPECIMEN="+t.TempDir())
	output, err := cmd.CombinedOutput()
	text := string(output)
	require.Error(t, err, text)
	executed := strings.Fields("a1 a2 f1 f2 f3 p1 p2 p3 c0 moved once")
	for _, name := range executed {
		require.Equal(t, 1, strings.Count(text, "executed <"+name+">"), "%s\n%s", name, text)
	}
	require.Equal(t, len(executed), strings.Count(text, "executed <"), text)
	require.Equal(t, 2, strings.Count(text, "nothing was tested"), text)
	require.Contains(t, text, `argument 1 was "inside-true" instead of "inside-false"`)
	for _, want := range []string{"--- SKIP: TestUnsteadySpecimen/untested", "no power loss", "the test went on",
		"injected: kill-all"} {
		require.Contains(t, text, want)
	}
}

// Subtests that are numbered in map order have one child each, which must not take the other's plan for its own.
func TestPlansWithDifferentFunctionsAreToldApart(t *testing.T) {
	correct := Plan{System: &Server{Arguments: func(cluster.Launch) []string { return nil }}}
	broken := Plan{System: &Server{Arguments: func(cluster.Launch) []string { return []string{} }}}
	require.True(t, correct.fingerprint().matches(correct.fingerprint()))
	require.False(t, correct.fingerprint().matches(broken.fingerprint()))
}

// Catches a simulation that slows down the user's other tests, or makes them use more memory.
func TestSimulateLeavesTheRuntimeAlone(t *testing.T) {
	settings := func() [2]uint64 {
		gcPercent := []metrics.Sample{{Name: "/gc/gogc:percent"}}
		metrics.Read(gcPercent)
		return [2]uint64{uint64(runtime.GOMAXPROCS(0)), gcPercent[0].Value.Uint64()}
	}
	before, during := settings(), [2]uint64{}
	p := singleNode(t, "none")
	p.Budget = 1
	Simulate(t, p, func(h host.Host) (func(), error) {
		during = settings()
		return store{}.start(h)
	})
	require.Equal(t, before, during)
}
