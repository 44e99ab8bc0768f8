package report

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/model"
	"coup/checker/record"
	"coup/checker/register"
	"coup/history"
	"coup/internal/judge"
	"coup/internal/results/rundir"
)

// Catches a violation that goes unreported because its report cannot be written.
func TestAVerdictIsReturnedFromAReadOnlyDirectory(t *testing.T) {
	run, i := recordRun(t, 2)
	for _, name := range []string{rundir.FileVerdict, fileReport} { // directories block these files, even for root
		require.NoError(t, os.MkdirAll(filepath.Join(run.Dir(), name, "taken"), 0o755))
	}
	var unwritten *rundir.UnwrittenError
	report, err := Check(t.Context(), run.Dir())
	require.ErrorAs(t, err, &unwritten)
	require.Equal(t, record.Violation, report.Verdict)

	// Findings that only run.json would have held are reported too.
	require.NoError(t, os.Remove(filepath.Join(run.Dir(), rundir.FileInfo)))
	require.NoError(t, os.MkdirAll(filepath.Join(run.Dir(), rundir.FileInfo, "taken"), 0o755))
	i.Findings = []record.Reason{{Verdict: record.Violation, Checker: "invariants", Text: "I1 does not hold."}}
	recorded, err := run.Seal(i)
	require.Error(t, err)
	report = judge.Verdict(t.Context(), recorded, judge.Options{}).Report
	require.Equal(t, "I1 does not hold.", report.Reasons[len(report.Reasons)-1].Text)
}

// Catches a run that passes unchecked because the name of a directory was treated as a glob pattern.
func TestActionLogsAreFoundBelowAnyName(t *testing.T) {
	for _, name := range []string{"job1", "job [1]", "job*"} {
		dir := filepath.Join(t.TempDir(), name)
		require.NoError(t, os.MkdirAll(filepath.Join(dir, "nodes", "n1"), 0o755))
		log := `{"number":1,"time":0,"began":1,"kind":"start","node":"n1","term":1}` + "\n"
		require.NoError(t, os.WriteFile(filepath.Join(dir, "nodes", "n1", "actions.ndjson"), []byte(log), 0o600))
		finding, err := judge.ActionLogs()(dir, time.Time{}, nil, nil, nil)
		require.NoError(t, err)
		require.NotNil(t, finding, name)
		require.Contains(t, finding.Summary, "1 actions of 1 nodes")
	}
}

// Catches a requirement of a run that is not enforced because it is never passed to the checkers.
func TestTheCheckersGetTheRunsRequirements(t *testing.T) {
	wanted := rundir.CheckOptions{
		MinOps: 1, MinBefore: 2, AllowNoFaults: true, MaxGap: 3, Failover: 5, Restart: 6, Troubled: true, ActionLogs: true,
		Members: []string{"n1"}, Model: "set", Isolation: "serializable", Client: "client.py",
		Lease: &register.LeaseBound{Drift: 4}, LeaseReads: true, Operations: []history.F{history.Read},
		Servers:       map[history.F][]string{history.Read: {"n1"}},
		SelfContained: true, Queue: model.QueueGuarantee{Delivery: model.AtLeastOnce}, Start: 7, Continued: true,
		AutoCompacts: true, ExpectedErrors: []string{"busy"}, Consistency: "stale-reads",
	}
	wanted.Processes.Start, wanted.Proven, wanted.StoppedCleanly = 7, []string{"snapshot"}, true
	wanted.Waivers, wanted.Definitions = &rundir.Waivers{}, map[string]string{"stop": "a"}
	from, to := reflect.ValueOf(wanted), reflect.ValueOf((rundir.Info{Check: wanted}).CheckOptions())
	for i := range from.NumField() {
		name := from.Type().Field(i).Name
		require.False(t, from.Field(i).IsZero(), "%s: set it here, too", name)
		// Package judge handles these.
		if name != "ActionLogs" && name != "Processes" && name != "Proven" && name != "StoppedCleanly" &&
			name != "Waivers" && name != "Definitions" {
			require.Equal(t, from.Field(i).Interface(), to.FieldByName(name).Interface(), name)
		}
	}
}

// Catches missing action logs that are treated as if they had never been requested.
func TestMissingActionLogsAreReported(t *testing.T) {
	run, i := recordRun(t, 0)
	i.Check.ActionLogs = true
	report, err := sealAndCheck(t, run, i)
	require.NoError(t, err)
	require.Equal(t, record.Inconclusive, report.Verdict)
	require.Contains(t, report.Reasons[0].Text, "The action logs were not checked")

	i.Check.Members = []string{"n1", "n2"}
	directory := filepath.Join(run.Dir(), "nodes", "n1")
	require.NoError(t, os.MkdirAll(directory, 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(directory, "actions.ndjson"),
		[]byte(`{"number":1,"time":0,"kind":"start","node":"n1","term":1}`+"\n"), 0o600))
	report, err = sealAndCheck(t, run, i)
	require.NoError(t, err)
	require.Len(t, report.Reasons, 1)
	require.Equal(t, checker.NameActions, report.Reasons[0].Checker)
	require.Contains(t, report.Reasons[0].Text, "n2 was configured to write an action log")
}

// Catches a cluster that is blamed for an outage when part of the history was lost.
func TestALostPartOfTheHistoryIsNoOutage(t *testing.T) {
	run, _ := recordRun(t, 0)
	path := filepath.Join(run.Dir(), rundir.FileHistory)
	history, err := os.ReadFile(path)
	require.NoError(t, err)
	for _, left := range []int{len(history) / 2, len(history) - 2} { // the second keeps all but the last line
		for history[left-1] != '\n' { // whole lines only, so that nothing looks torn
			left--
		}
		require.NoError(t, os.WriteFile(path, history[:left], 0o600))
		report, err := Check(t.Context(), run.Dir())
		require.NoError(t, err)
		require.Equal(t, record.Inconclusive, report.Verdict, "%v", report.Reasons)
		require.Regexp(t, `history.jsonl has lost \d+ of its \d+ lines`, report.Reasons[0].Text)
	}
}

func TestARunInProgressIsReportedAsRunning(t *testing.T) {
	begun := info()
	run, err := rundir.Create(t.TempDir(), begun)
	require.NoError(t, err)
	report, err := Check(t.Context(), run.Dir())
	require.NoError(t, err)
	require.Equal(t, record.Inconclusive, report.Verdict)
	require.NotContains(t, report.Reasons[0].Text, "is incomplete")
	begun.Timeline.Load = time.Second
	require.NoError(t, run.Update(begun))
	report, err = Check(t.Context(), run.Dir())
	require.NoError(t, err)
	require.Contains(t, report.Reasons[0].Text, "The run is still in progress")

	require.NoError(t, run.Close())
	report, err = Check(t.Context(), run.Dir())
	require.NoError(t, err)
	require.Contains(t, report.Reasons[0].Text, "The run was cut short")
}

// Catches a run that cannot start, or a later command that mistakes an old run for the latest, where symbolic links
// cannot be created.
func TestTheLatestRunNeedsNoLink(t *testing.T) {
	root := t.TempDir()
	_, err := rundir.Latest(root)
	require.ErrorIs(t, err, fs.ErrNotExist)
	first := info()
	_, err = rundir.Create(root, first)
	require.NoError(t, err)
	require.NoError(t, os.Remove(filepath.Join(root, "latest")))
	require.NoError(t, os.Mkdir(filepath.Join(root, "latest"), 0o755)) // as in a copy made without links
	second := info()
	second.Started = first.Started.Add(time.Minute)
	run, err := rundir.Create(root, second)
	require.NoError(t, err)
	latest, err := rundir.Latest(root)
	require.NoError(t, err)
	require.Equal(t, run.Dir(), latest)
}

// Catches a later command that mistakes an old run for the latest, where the link could be created earlier but cannot
// be now.
func TestNoLinkIsLeftToAnEarlierRun(t *testing.T) {
	root := t.TempDir()
	first := info()
	run, err := rundir.Create(root, first)
	require.NoError(t, err)
	require.NoError(t, run.Close())
	inTheWay := filepath.Join(root, fmt.Sprintf("%s.%d", "latest", os.Getpid()), "a file")
	require.NoError(t, os.MkdirAll(inTheWay, 0o755))
	second := info()
	second.Started = first.Started.Add(time.Minute)
	run, err = rundir.Create(root, second)
	require.NoError(t, err)
	require.NoError(t, run.Close())
	latest, err := rundir.Latest(root)
	require.NoError(t, err)
	require.Equal(t, run.Dir(), latest)
}

func sealAndCheck(t *testing.T, run *rundir.Run, info rundir.Info) (checker.Report, error) {
	_, err := run.Seal(info)
	require.NoError(t, err)
	return Check(t.Context(), run.Dir())
}
