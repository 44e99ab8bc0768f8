package command

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/internal/results/rundir"
	"coup/internal/run/runner"
	"coup/nemesis/catalogue"
)

// A run that has no time for most fault types must say so in every output, also when it is checked again.
func TestEveryOutputStatesTheScope(t *testing.T) {
	results := t.TempDir()
	out, _ := exec.Command("coup", "run", "-v", "--env", "sim", "--nodes", "3", "--rate", "50", "--duration", "15s",
		"--seed", "1", "--faults", "network,process", "--results", results).CombinedOutput()
	dir := filepath.Join(results, "runs", "latest")
	verdict, err := rundir.LoadVerdict(dir)
	require.NoError(t, err, string(out))
	require.NotEmpty(t, verdict.Scope.Injected)
	require.NotEmpty(t, verdict.Scope.Skipped)
	require.Subset(t, verdict.Scope.UntestedClasses, []string{"disk", "clock"})

	again, _ := exec.Command("coup", "check", dir).CombinedOutput()
	_, ending, _ := strings.Cut(string(out), strings.ToUpper(string(verdict.Verdict))+"  ")
	outputs := map[string]string{"coup run": ending, "coup check": string(again)}
	for _, name := range []string{"summary.md", "junit.xml", "report.html"} {
		text, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		outputs[name] = string(text)
	}
	for name, text := range outputs {
		text = strings.Join(strings.Fields(text), " ")
		for _, want := range []string{"skipped", verdict.Scope.Skipped[0].Fault, "disk, clock",
			"Porcupine", "values of "} {
			require.Contains(t, text, want, name)
		}
	}
}

func TestPowerOffNeedsLossOfUnsyncedWrites(t *testing.T) {
	faults, err := catalogue.Parse("power-off")
	require.NoError(t, err)
	o := runner.Defaults()
	o.LoseUnsynced = true
	require.NoError(t, o.Validate(faults))
	o.LoseUnsynced = false
	require.ErrorContains(t, o.Validate(faults), "--lose-unsynced=false")
}
