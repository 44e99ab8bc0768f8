package migrate

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/nemesis"
)

func TestARunGetsTodaysNamesExceptForItsOwnFaults(t *testing.T) {
	dir := t.TempDir()
	custom := `{"id":1,"fault":"rehang","kind":{"class":"other"},"phase":"install"}` + "\n"
	require.NoError(t, os.WriteFile(filepath.Join(dir, "faults.jsonl"), []byte(custom), 0o644))
	var info struct {
		Seed    uint64
		Command []string
		Plan    []record.Plan
		Options struct {
			Schedule []nemesis.Planned
			Share    map[string]int
		}
	}
	require.NoError(t, DecodeRunInfo(filepath.Join(dir, "run.json"), []byte(`{"schema":1,"record_version":2,
		"seed":18446744073709551615, "command":["coup","run","--raftnode","x"],
		"plan":[{"fault":"island"},{"fault":"rehang"}],
		"options":{"share":{"workers":2,"seed":7},"schedule":[{"fault":"kill-node","brief":true}]}}`), &info))
	require.Equal(t, ^uint64(0), info.Seed)
	require.Equal(t, []string{"coup", "run", "--binary", "x"}, info.Command)
	require.Equal(t, []record.Plan{{Fault: "isolated-removal"}, {Fault: "rehang"}}, info.Plan)
	require.Equal(t, "burst", info.Options.Schedule[0].Load)
	require.Equal(t, map[string]int{"workers": 2}, info.Options.Share)

	events := OpenRun(dir, 2).Faults([]Event{{Fault: "island"}, {Fault: "rehang"}})
	require.Equal(t, []nemesis.Event{{Fault: "isolated-removal"}, {Fault: "rehang"}}, events)
}

func TestAVerdictIsConvertedByItsOwnVersion(t *testing.T) {
	const fields = `"faults":[{"fault":"island"}], "scope":{"injected_faults":["strangers"]},
		"distinct_failures":[{"signature":"island","suspects":[{"id":-1,"fault":"island"}]}],
		"reasons":[{"verdict":"violation","checker":"linearizability","text":"k3 is not linearizable."}]}`
	path := filepath.Join(t.TempDir(), "verdict.json")
	var old, current checker.Report
	require.NoError(t, DecodeVerdict(path, []byte(`{"schema":1,`+fields), &old))
	require.Equal(t, "isolated-removal", old.Faults[0].Fault)
	require.Equal(t, []string{"unknown-members"}, old.Scope.Injected)
	require.Equal(t, "island", old.DistinctFailures[0].Signature)
	require.Equal(t, []checker.Suspect{{ID: -1, Fault: "isolated-removal", FirstStart: true}},
		old.DistinctFailures[0].Suspects)
	require.Equal(t, "k3", old.Reasons[0].Anomaly.Key)

	require.NoError(t, DecodeVerdict(path, []byte(`{"schema":1,"record_version":3,`+fields), &current))
	require.Equal(t, "island", current.Faults[0].Fault)
}

func TestALaterOrDamagedRunFileIsAnError(t *testing.T) {
	for text, want := range map[string]string{
		`{"schema":1,"record_version":4}`:       "use a newer coup",
		`{"schema":2}`:                          "has schema 2",
		`{"schema":1,"reasons":7,"findings":7}`: "file.json",
		`{"schema":1`:                           "file.json",
	} {
		require.ErrorContains(t, DecodeRunInfo("file.json", []byte(text), new(checker.Report)), want)
		require.ErrorContains(t, DecodeVerdict("file.json", []byte(text), new(checker.Report)), want)
	}
}

func TestARunThatStoredNoTimeForAParentsRestartWaitedAMinute(t *testing.T) {
	type checked struct {
		Processes struct {
			Waited time.Duration `json:"parent_restart_ns"`
		}
	}
	for rules, want := range map[string]time.Duration{
		`null`: time.Minute, `{"start_ns":9}`: time.Minute, `{"parent_restart_ns":7}`: 7,
	} {
		var run struct{ Check checked }
		text := `{"schema":1,"record_version":2,"check":{"processes":` + rules + `}}`
		require.NoError(t, DecodeRunInfo(filepath.Join(t.TempDir(), "run.json"), []byte(text), &run))
		require.Equal(t, want, run.Check.Processes.Waited)

		var soak struct{ Ended checked }
		text = `{"schema":2,"ended":{"processes":` + rules + `}}`
		require.NoError(t, json.Unmarshal([]byte(text), SoakRecords().Into(&soak)))
		require.Equal(t, want, soak.Ended.Processes.Waited)
	}
}
