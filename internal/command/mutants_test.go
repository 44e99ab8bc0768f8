package command

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/nemesis/catalogue"
	"coup/raftlab/hunt"
)

// Catches a variant that coup run rejects, or in which some of its faults are never injected.
func TestEveryVariantIsARun(t *testing.T) {
	for _, v := range hunt.Variants() {
		t.Run(v.Name, func(t *testing.T) {
			f := testApp().newRunFlags()
			cmd := f.command()
			require.NoError(t, cmd.ParseFlags(append(v.Arguments(), "--env", "netns")))
			require.NoError(t, f.parse(cmd))
			chosen, err := f.faults.Choose()
			require.NoError(t, err)
			faults, err := catalogue.Parse(chosen.List)
			require.NoError(t, err)
			for f.Options.Seed = 0; f.Options.Seed < 300; f.Options.Seed++ {
				require.NoError(t, f.Options.Validate(faults), "seed %d, on a kernel that has it all", f.Options.Seed)
			}
			require.True(t, f.Options.ActionLog)
		})
	}
}

// Catches a search that treats a run without any injected fault as a schedule.
func TestFaultsOfARecordedRun(t *testing.T) {
	results := t.TempDir()
	require.Equal(t, 0, execute([]string{"run", "--env", "sim", "--seed", "4", "--duration", "20s",
		"--faults", "split,kill-leader", "--results", results}))
	require.NotZero(t, hunt.Repeatable(filepath.Join(results, "runs", "latest")))
	require.Equal(t, 0, execute([]string{"run", "--env", "sim", "--seed", "4", "--duration", "10s", "--faults", "none",
		"--results", results}))
	require.Zero(t, hunt.Repeatable(filepath.Join(results, "runs", "latest")))
	require.Zero(t, hunt.Repeatable(results))
}
