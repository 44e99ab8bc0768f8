package stored

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/internal/campaign/soak"
	"coup/internal/results/report"
)

const soakLoad = "soak --resume auto --env netns --rate 10 --concurrency 2 --seed 1 --duration 1h "

// soakCommands has the command line of each stored soak, as a user would write it today. The last one was started with
// --raftnode, --max-reign, --at-max-reign abdicate, a synonym in --consistency, and former names of faults.
var soakCommands = map[string]string{
	"e1fe2d5-soak": soakLoad + "--nodes 3 --faults none --window 4s --max-leadership 0",
	"e68afe1-soak": soakLoad + "--nodes 3 --faults none --window 4s --max-leadership 0",
	"538fdd4-soak": soakLoad + "--nodes 3 --faults none --window 2s --warm-up 200ms --max-leadership 0",
	"04ec85d7-soak": soakLoad + "--nodes 5 --binary bin/raftnode --consistency linearizable --max-leadership 5s " +
		"--faults isolated-removal,switch-upstream,unknown-members,superseded-snapshot,joint-reconfig,joint-reconfig," +
		"corruption,kill-leader --node-flag=--at-max-leader-ticks --node-flag=step-down " +
		"--window 7s --interval 1s --warm-up 200ms --overtime 0s",
}

// Catches an interrupted soak that cannot be resumed.
func TestSoaksAreResumable(t *testing.T) {
	forEach(t, "*-soak*", func(t *testing.T, project string) {
		require.NoError(t, soak.Resumable(only(t, project, "results/runs/soak/*")))
	})
}

// Catches a service that starts a new soak beside its interrupted one, because a flag or a fault has been renamed.
func TestTodaysCommandLineFindsItsSoak(t *testing.T) {
	for archive, command := range soakCommands {
		t.Run(archive, func(t *testing.T) {
			project := unpack(t, archive)
			found, err := soak.Latest(filepath.Join(project, "results"), strings.Fields(command), "")
			require.NoError(t, err)
			require.Equal(t, only(t, project, "results/runs/soak/*"), found)
			// Beside a coup.toml, --binary replaces the program of that system, which --raftnode did not.
			found, err = soak.Latest(filepath.Join(project, "results"), strings.Fields(command), "coup.toml")
			require.NoError(t, err)
			require.Empty(t, found)
		})
	}
}

// The changelog tells users to replace the file with --faults, and to add --system beside a coup.toml.
func TestASoakIsFoundAfterTheStepsOfTheChangelog(t *testing.T) {
	project := unpack(t, "04ec85d7-soak-with-file")
	require.NoError(t, os.Remove(filepath.Join(project, "faults.toml")))
	command := soakLoad + "--nodes 3 --faults isolated-removal,kill-leader --max-leadership 0 --window 2s " +
		"--interval 1s --warm-up 200ms --overtime 0s --system "
	for system, want := range map[string]string{"raftnode": only(t, project, "results/runs/soak/*"), "etcd": ""} {
		found, err := soak.Latest(filepath.Join(project, "results"), strings.Fields(command+system), system)
		require.NoError(t, err)
		require.Equal(t, want, found)
	}
}

// Catches a soak that loses its measurements, which cannot be computed again.
func TestASoakKeepsItsMeasurements(t *testing.T) {
	course, err := report.LoadCourse(only(t, unpack(t, "04ec85d7-soak"), "results/runs/soak/*"))
	require.NoError(t, err)
	require.NotEmpty(t, course.Stretches)
	require.NotZero(t, course.Growth)
}
