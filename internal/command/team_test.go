package command

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/internal/campaign/search"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
)

// mainWithIdleCPUs runs coup on a machine that seems to have the memory for two small additional clusters, and CPUs in
// abundance.
func mainWithIdleCPUs() {
	a := testApp()
	a.room = func(time.Duration, float64) search.Room { return search.Room{CPUs: 64, Idle: 64, Memory: 420 << 20} }
	os.Exit(guardExitCode(func() int { return a.execute(os.Args[1:]) }))
}

func TestAdditionalClustersInNamespaces(t *testing.T) {
	if testing.Short() {
		t.Skip("starts real clusters")
	}
	program := filepath.Join(t.TempDir(), "mortal")
	out, err := exec.Command("go", "build", "-o", program, "./testdata/mortal").CombinedOutput()
	require.NoError(t, err, string(out))
	// run tests a node that first executes a script, in which $out is a directory of the machine.
	run := func(t *testing.T, script string, flags ...string) (result runResult, latest, output string) {
		work, outside := t.TempDir(), t.TempDir()
		put(t, filepath.Join(work, "coup.toml"), fmt.Sprintf(`
start = ["sh", "-ec", '''out=%[2]s; %[3]s; exec %[1]s lives {data} :{port}''']
watch_writes = true
client = ["%[1]s", "client"]`, program, outside, script))
		command := exec.Command("coup-with-idle-cpus", "run", "--json", "--env", "netns", "--nodes", "1", "--rate", "50",
			"--concurrency", "3", "--duration", "18s", "--faults", "default,-disk,-clock", "--lose-unsynced=false",
			"--stop-at-violation", "--seed", "1")
		command.Args = append(command.Args, flags...)
		var messages strings.Builder
		command.Dir, command.Stderr = work, &messages
		out, _ := command.Output()
		if output = strings.Join(strings.Fields(messages.String()), " "); strings.Contains(output, "cannot be used here") ||
			strings.Contains(output, "cannot give each cluster") {
			t.Skip(output)
		}
		require.NoError(t, json.Unmarshal(out, &result), messages.String())
		require.Equal(t, result.Report.Verdict.ExitCode(), command.ProcessState.ExitCode(), messages.String())
		latest, err := rundir.Latest(filepath.Join(work, "results", "runs"))
		require.NoError(t, err)
		require.Equal(t, filepath.Base(result.Run), filepath.Base(latest))
		again, err := report.Check(t.Context(), latest)
		require.NoError(t, err)
		require.Equal(t, result.Report.Verdict, again.Verdict)
		require.Equal(t, result.Scope.Injections, again.Scope.Injections)
		if len(result.Clusters) > 0 {
			all, err := search.Check(t.Context(), latest)
			require.NoError(t, err)
			require.Equal(t, result.Report.Verdict, all.Report.Verdict)
			require.Equal(t, result.Scope.Injections, all.Report.Scope.Injections)
		}
		t.Log(messages.String())
		return result, latest, output
	}

	t.Run("each has its own /tmp", func(t *testing.T) {
		mark := fmt.Sprint("/tmp/coup-test-", os.Getpid())
		put(t, mark+".pid", "1")
		defer os.Remove(mark + ".pid")
		t.Setenv("TMPDIR", t.TempDir())
		put(t, filepath.Join(os.TempDir(), "seed"), strings.Repeat("x", 1000))
		result, _, _ := run(t, fmt.Sprintf(`for f in %[1]s $TMPDIR/new; do [ -e $f ] || echo {data} >$f; `+
			`grep -qx {data} $f; done; for f in %[1]s.pid $TMPDIR/seed %[2]s; do [ -e $f ]; [ ! -L $f ]; done`,
			mark, filepath.Dir(filepath.Dir(program))))
		require.Equal(t, record.Pass, result.Report.Verdict)
		require.Len(t, result.Clusters, 3)
		require.Equal(t, result.Clusters[0].Run, result.Run)
		for _, c := range result.Clusters {
			require.Contains(t, []record.Verdict{record.Pass, record.Inconclusive}, c.Verdict)
		}
		require.NoFileExists(t, mark)
	})
	t.Run("only coup writes to the working directory of an additional cluster", func(t *testing.T) {
		// The script lists the directory, because its overlay would remember that a name was missing.
		result, latest, _ := run(t, `work=$(dirname $(readlink coup.toml)); [ -w $out ] || { touch $work/own token; `+
			`timeout 25 sh -c "until ls $work | grep -qx token; do sleep 0.1; done"; }`)
		require.NoFileExists(t, filepath.Join(latest, "../../../own"))
		require.Len(t, result.Clusters, 3)
		require.Equal(t, record.Pass, result.Report.Verdict)
	})
	t.Run("a system that writes elsewhere runs alone", func(t *testing.T) {
		result, _, output := run(t, `date >>$out/starts`)
		require.Equal(t, record.Pass, result.Report.Verdict)
		require.Empty(t, result.Clusters)
		require.Regexp(t, `runs alone, because the system writes to /\S+, outside`, output)
	})
	t.Run("a refused write is seen, whatever the node says", func(t *testing.T) {
		result, _, output := run(t, `[ -w $out ] || touch $out/state 2>/dev/null`)
		require.Equal(t, record.Pass, result.Report.Verdict)
		require.Regexp(t, `cluster 2 is ruled out: the system writes to /\S+, outside`, output)
	})
	t.Run("a violation in an additional cluster fails the run", func(t *testing.T) {
		// Only the first cluster may write there. The violation ends the run.
		result, latest, _ := run(t, `[ -w $out ] || rm -f {data}/log`, "--duration", "55s")
		require.Equal(t, record.Violation, result.Report.Verdict)
		require.NotEqual(t, result.Clusters[0].Run, result.Run)
		require.FileExists(t, filepath.Join(latest, "history.jsonl"))
	})
}
