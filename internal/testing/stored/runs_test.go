package stored

import (
	"encoding/json"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster/crashpoint"
	"coup/internal/campaign/replay"
	"coup/internal/results/failurerecord"
	"coup/nemesis/catalogue"
	_ "coup/systems/raftnode/faults" // registers the faults that the runs name
)

// A verdict is the part of verdict.json that no release may change for a stored run.
type verdict struct {
	Verdict  string
	Stats    struct{ OK int }
	Failures []struct {
		Signature, Cause string
		Controlled       bool // these two come from control.json
		NeedsNoFault     bool `json:"needs_no_fault"`
	} `json:"distinct_failures"`
}

// storedVerdicts returns the verdict of each run, soak and group of clusters in a project, by its directory.
func storedVerdicts(t *testing.T, project string) map[string]verdict {
	all := map[string]verdict{}
	require.NoError(t, filepath.WalkDir(project, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.Name() != "verdict.json" || filepath.Base(filepath.Dir(filepath.Dir(path))) == "windows" {
			return err
		}
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		var v verdict
		require.NoError(t, json.Unmarshal(text, &v))
		all[filepath.Dir(path)] = v
		return nil
	}))
	require.NotEmpty(t, all)
	return all
}

// Catches a stored run or soak that cannot be checked, or that loses its verdict, a signature, a cause or its control.
func TestRunsKeepTheirVerdicts(t *testing.T) {
	const archives = "*-run *-run-with-groups *-simulation *-replay *-crash-points " +
		"*-clusters *-control *-soak* 04ec85d7-batch"
	forEach(t, archives, func(t *testing.T, project string) {
		for dir, want := range storedVerdicts(t, project) {
			var got struct {
				verdict
				OK int // a soak prints this instead of stats
			}
			coupJSON(t, project, &got, "check", dir)
			got.Stats.OK += got.OK
			if want.Failures == nil && want.Verdict == "unavailable" { // failures had no signatures before 1494570
				require.Len(t, got.Failures, 1)
				want.Failures = got.Failures
			}
			require.Equal(t, want, got.verdict, dir)
		}
	})
}

// Catches a minimization that no longer confirms the suspect of its run.
func TestMinimizationsConfirmTheirSuspects(t *testing.T) {
	const archives = "1494570-simulation df6e438-simulation e68afe1-simulation 538fdd4-simulation 04ec85d7-simulation"
	forEach(t, archives, func(t *testing.T, project string) {
		var got struct {
			Failures []struct{ Suspects []struct{ Confirmed bool } } `json:"distinct_failures"`
		}
		coupJSON(t, project, &got, "check", filepath.Dir(only(t, project, "results/runs/run/*/minimized.json")))
		require.Len(t, got.Failures, 1)
		require.NotEmpty(t, got.Failures[0].Suspects)
		require.True(t, got.Failures[0].Suspects[0].Confirmed)
	})
}

// Catches a simulated run whose replay has another result, or misses its failure.
func TestSimulatedRunsAreReplayed(t *testing.T) {
	forEach(t, "*-simulation", func(t *testing.T, project string) {
		for dir, want := range storedVerdicts(t, project) {
			var got struct {
				Verdict    string
				Reproduced bool
			}
			coupJSON(t, project, &got, "replay", dir)
			require.Equal(t, want.Verdict, got.Verdict, dir)
			require.Equal(t, want.Verdict != "pass", got.Reproduced, dir)
		}
	})
}

// Catches a run on real nodes whose replay would refuse its options, drop a fault, or test another program than the one
// that its command line named.
func TestRunsOnRealNodesCanBeReplayed(t *testing.T) {
	for archive, want := range map[string]struct {
		faults int
		binary string
	}{
		"68a2bfc-crash-points":     {1, ""},
		"e68afe1-control":          {1, ""},
		"04ec85d7-control":         {1, "bin/raftnode"},
		"04ec85d7-run":             {5, "bin/raftnode"},
		"04ec85d7-run-with-groups": {1, ""},
	} {
		t.Run(archive, func(t *testing.T) {
			recording, err := replay.Load(only(t, unpack(t, archive), "results/runs/run/*"))
			require.NoError(t, err)
			require.Len(t, recording.Options.Schedule, want.faults)
			require.Equal(t, want.binary, recording.NamedBinary())
			var names []string
			for _, planned := range recording.Options.Schedule {
				names = append(names, recording.Spell(planned.Fault))
			}
			faults, err := catalogue.Parse(strings.Join(names, ","))
			require.NoError(t, err)
			require.NoError(t, recording.Options.Validate(faults))
		})
	}
}

// Catches a replay that no longer leads to the run that it was a replay of.
func TestAReplayKeepsItsOrigin(t *testing.T) {
	project := unpack(t, "df6e438-replay")
	run, signature := replay.Original(filepath.Join(project, "results"), only(t, project, "results/runs/replay/*"))
	require.Equal(t, only(t, project, "results/runs/run/*"), run)
	require.Contains(t, signature, "the leader reached its leadership limit")
}

// Catches a record of failures that loses an entry or its reproducer.
func TestRecordsKeepTheirReproducers(t *testing.T) {
	forEach(t, "*-batch *-control e68afe1-simulation 04ec85d7-simulation", func(t *testing.T, project string) {
		record, err := failurerecord.Load(filepath.Join(project, "results"))
		require.NoError(t, err)
		require.Len(t, record.Entries, 1)
		require.True(t, record.Entries[0].Reproducer.Exists())
	})
}

// Catches a coverage file that loses the crash points that were seen or hit.
func TestCoverageKeepsItsCrashPoints(t *testing.T) {
	forEach(t, "*-crash-points", func(t *testing.T, project string) {
		summary, err := crashpoint.Summarize(only(t, project, "results/crash-points/*.json"))
		require.NoError(t, err)
		require.NotEmpty(t, summary.NeverHit)
		require.Greater(t, len(summary.Seen), len(summary.NeverHit))
	})
}

// Catches a minimized scenario that no longer plays. This one has the setting atMaxReign.
func TestAMinimizedScenarioPlays(t *testing.T) {
	scenario := filepath.Join(unpack(t, "322cf55-scenario"), "minimized.txt")
	output, err := exec.CommandContext(t.Context(), "coup", "scenario", scenario).CombinedOutput()
	require.NoError(t, err, "%s", output)
}
