package command

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
)

// A mortalRun runs one node of testdata/mortal in the given mode. It returns the exit code, and the output as one line.
type mortalRun func(t *testing.T, how string, flags ...string) (code int, output string)

func buildMortal(t *testing.T) mortalRun {
	if testing.Short() {
		t.Skip("starts real clusters")
	}
	bin := t.TempDir()
	program, coup := filepath.Join(bin, "mortal"), filepath.Join(bin, "coup")
	for to, from := range map[string]string{program: "./internal/command/testdata/mortal", coup: "./cmd/coup"} {
		build := exec.Command("go", "build", "-C", root, "-o", to, from)
		build.Env = append(os.Environ(), "CGO_ENABLED=0")
		out, err := build.CombinedOutput()
		require.NoError(t, err, string(out))
	}
	return func(t *testing.T, how string, flags ...string) (int, string) {
		dir, err := os.MkdirTemp(bin, "")
		require.NoError(t, err)
		system := filepath.Join(dir, "mortal.toml")
		require.NoError(t, os.WriteFile(system, fmt.Appendf(nil,
			"start = [%q, %s, \"{data}\", \":{port}\"]\nclient = [%q, \"client\"]\n", program, how, program), 0o644))
		run := exec.Command(coup, append([]string{"run", "-v", "--env", "netns", "--system", system, "--nodes", "1",
			"--rate", "50", "--concurrency", "3", "--duration", "10s", "--warm-up", "2s", "--interval", "4s",
			"--results", filepath.Join(dir, "results")}, flags...)...)
		out, _ := run.CombinedOutput()
		if strings.Contains(string(out), "netns cannot be used here") {
			t.Skip(string(out))
		}
		return run.ProcessState.ExitCode(), strings.Join(strings.Fields(string(out)), " ")
	}
}

// A correct store may exit on its own in many ways. Catches a run that treats every such exit as a harness error or
// ignores it, and a node that is blamed for an exit that a fault requested.
func TestNodesThatEndByThemselvesInNamespaces(t *testing.T) {
	run := buildMortal(t)
	for _, c := range []struct {
		how     string
		faults  string
		want    record.Verdict
		message string
	}{
		{`"lives"`, "kill-all", record.Pass, ""},
		{`"parent", "lives"`, "kill-all", record.Pass, ""},
		{`"workers", "lives"`, "kill-all", record.Pass, ""},
		{`"unable"`, "none", record.Harness, `nodes could not run here.*exit status 127.*libnothing.*never served`},
		{`"refuses"`, "kill-all", record.Violation,
			`exit status 1.*log has a gap.*cannot restart with its own data.*signature crash: [^.]*cannot be `},
		{`"stumbles"`, "kill-all", record.Inconclusive, `an old lock is in the way.*started once more`},
		{`"parent", "refuses"`, "kill-all", record.Violation, `log has a gap.*cannot restart with its own data`},
		{`"leaves"`, "none", record.Violation, `exit status 0.*enough for now.*no fault was active`},
		{`"parent", "quits"`, "none", record.Violation, `enough for now.*restarted by its own parent`},
		{`"parent", "leaves"`, "none", record.Pass, `processes: The server on n1 exited .exit status 0. and was restarted`},
	} {
		t.Run(c.how, func(t *testing.T) {
			t.Parallel()
			code, out := run(t, c.how, "--faults", c.faults)
			require.Equal(t, c.want.ExitCode(), code, out)
			require.Regexp(t, c.message, out)
		})
	}
}

// Catches a run that goes on to its workload although it must stop, and one that stops although it need not.
func TestStopAtAFailedFirstStartInNamespaces(t *testing.T) {
	run := buildMortal(t)
	for _, stop := range []bool{false, true} {
		t.Run(fmt.Sprint(stop), func(t *testing.T) {
			t.Parallel()
			code, out := run(t, `"fragile"`, "--faults", "kill@mkdir tables=first-start+process",
				fmt.Sprint("--stop-at-violation=", stop))
			require.Equal(t, record.Unavailable.ExitCode(), code, out)
			require.Contains(t, out, "during the first start")
			require.Equal(t, !stop, strings.Contains(out, "warm up"), out)
			require.Equal(t, !stop, strings.Contains(out, "wait for a leader"), out)
		})
	}
}
