package report

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster"
	"coup/internal/judge/actions"
	"coup/internal/results/rundir"
	"coup/nemesis"
)

func TestReportsShowAFailureWithItsSuspect(t *testing.T) {
	crash := record.Reason{Verdict: record.Violation, Checker: checker.NameProcesses, At: 7 * time.Second,
		Text: "n1 exited unexpectedly (exit status 2): panic: <b>boom</b>.",
		Anomaly: &record.Anomaly{Kind: record.AnomalyExit, Nodes: []string{"n1"}, At: 7 * time.Second,
			Crash: &record.Crash{Status: "exit status 2", Line: "panic: <b>boom</b>"}}}
	info := rundir.Info{Name: "run", Check: rundir.CheckOptions{Members: []string{"n1"}},
		Findings: []record.Reason{crash},
		KeptData: []rundir.KeptData{{Finding: "another wording", At: crash.At, Path: "nodes/n1/data-before-start"}},
		Known:    []checker.KnownFailure{{Signature: "crash: panic: <b>boom</b>", Link: "https://example.org/1"}}}
	run, err := rundir.Create(t.TempDir(), info)
	require.NoError(t, err)
	log := filepath.Join(run.Dir(), "nodes", "n1", "node.log")
	require.NoError(t, os.MkdirAll(filepath.Dir(log), 0o755))
	require.NoError(t, os.WriteFile(log, []byte("warning: no TLS\n"), 0o644))
	require.NoError(t, run.Fault(nemesis.Event{ID: 4, Fault: "kill-all", Phase: nemesis.Install, Start: 5 * time.Second,
		End: 6 * time.Second, Result: nemesis.ResultInstalled, Targets: []string{"n1"},
		Processes: map[string]cluster.ProcessState{"n1": {State: "dead"}}}))
	require.NoError(t, os.WriteFile(log, []byte("warning: no TLS\nwarning: no TLS\nwarning: no ID\n"), 0o644))
	require.NoError(t, run.Close())

	_, err = run.Seal(info)
	require.NoError(t, err)
	checked, err := Check(t.Context(), run.Dir())
	require.NoError(t, err)
	require.Equal(t, record.Violation, checked.Verdict, "a known failure keeps the verdict of a plain run")
	f := checked.DistinctFailures[0]
	require.Equal(t, "https://example.org/1", f.Known)
	require.Equal(t, []string{"nodes/n1/data-before-start"}, f.Data)
	require.Equal(t, []string{"n1: warning: no ID"}, f.Suspects[0].Log, "the log has no timestamps")
	require.False(t, f.Suspects[0].Confirmed)
	for _, name := range []string{fileReport, fileSummary} {
		text, err := os.ReadFile(filepath.Join(run.Dir(), name))
		require.NoError(t, err)
		require.Contains(t, string(text), "n1 was killed at 5.0s")
		require.NotContains(t, string(text), "<b>boom")
		require.Equal(t, name == fileReport, strings.Contains(string(text), `data-moment="4.300-7.700"`))
	}

	require.NoError(t, os.WriteFile(filepath.Join(run.Dir(), rundir.FileMinimized), []byte(
		`{"schema": 1, "signature": "crash: panic: <b>boom</b>", "reproduced": true, "finished": true,
		"faults": [{"id": 4}]}`), 0o644))
	checked, err = Check(t.Context(), run.Dir())
	require.NoError(t, err)
	require.True(t, checked.DistinctFailures[0].Suspects[0].Confirmed)
	require.Equal(t, f.Suspects[0].Log, checked.DistinctFailures[0].Suspects[0].Log)
}

func TestReportsShowAHintAndNoSuspectBeforeAnyFault(t *testing.T) {
	stale := record.Reason{Verdict: record.Violation, Checker: checker.NameLinearizability, At: time.Second,
		Text: "k1 is not linearizable.", Hint: "Check the client."}
	info := rundir.Info{Name: "run", Findings: []record.Reason{stale}}
	run, err := rundir.Create(t.TempDir(), info)
	require.NoError(t, err)
	require.NoError(t, run.Close())
	_, err = run.Seal(info)
	require.NoError(t, err)
	_, err = Check(t.Context(), run.Dir())
	require.NoError(t, err)
	for _, name := range []string{fileReport, fileSummary} {
		text, err := os.ReadFile(filepath.Join(run.Dir(), name))
		require.NoError(t, err)
		require.Contains(t, string(text), stale.Hint)
		require.False(t, strings.Contains(string(text), "from the suspect to"), name)
	}
}

func TestRequestsDoNotCrowdOutAnActiveFault(t *testing.T) {
	done := slices.Concat([]actions.Action{{Name: "kill", Cleared: 1}, {Name: "split", Begun: 1, Cleared: 9}},
		slices.Repeat([]actions.Action{{Name: "add", Request: true, Begun: 2, Cleared: 3}}, 20),
		[]actions.Action{{Name: "pause", Begun: 6, Cleared: 9}})
	lines := strings.Join(leadUp(checker.Failure{At: 5}, done), "\n")
	require.Contains(t, lines, "split")
	require.NotRegexp(t, "kill|pause", lines)
}

func TestAnOutageThatOutlastedTheFaultsListsTheLastActions(t *testing.T) {
	outage := checker.Failure{Verdict: record.Unavailable, Suspects: []checker.Suspect{{Fault: "split"}}}
	require.Len(t, leadUp(outage, []actions.Action{{Name: "split", Begun: 1, Cleared: 2}}), 1)
}

// Catches a page whose headline, evidence and picture belong to different failures.
func TestThePageOpensWithOneFailure(t *testing.T) {
	known := checker.Failure{Title: "Known", Signature: "a", Verdict: record.Violation, Known: "link", At: 5 * time.Second,
		Proof: []string{"first proof"}}
	fresh := checker.Failure{Title: "New", Signature: "b", Verdict: record.Violation, At: 20 * time.Second,
		Moment: 50 * time.Second, Observed: []string{"n1 had led term 4 for 37ms."}, Proof: []string{"second proof"},
		Suspects: []checker.Suspect{{At: 6 * time.Second, Text: "The membership was changed.", Action: "n2 was killed.",
			ActionAt: 45 * time.Second}}}
	failed := checker.Report{Verdict: record.Violation, DistinctFailures: []checker.Failure{known, fresh}}
	run, dir := record.Evidence{Timeline: record.Timeline{End: time.Minute}}, t.TempDir()
	var page strings.Builder
	require.NoError(t, writeReport(&page, dir, rundir.Info{}, run, failed, drawTimeline(run, failed), nil,
		Answers(dir, failed)))
	rest := page.String()
	for _, next := range []string{"</b> New</h1>", "n2 was killed.", "n1 had led term 4", `data-moment="44.000-51.000"`,
		"second proof", `<figure`, "first proof"} {
		var found bool
		_, rest, found = strings.Cut(rest, next)
		require.True(t, found, next)
	}
	require.NotContains(t, page.String(), "The membership was changed")
}

func TestAJUnitFailureSaysWhatWentWrong(t *testing.T) {
	failed := checker.Report{Checkers: []checker.Result{{Name: "keys", Verdict: record.Violation, Summary: "20 are fine"}},
		Reasons: []record.Reason{{Checker: "keys", Verdict: record.Violation, Text: "k1 is not linearizable."}}}
	var text strings.Builder
	require.NoError(t, writeJUnit(&text, rundir.Info{}, failed))
	require.Contains(t, text.String(), `message="k1 is not linearizable."`)
	failed.DistinctFailures = []checker.Failure{{Checker: "keys", Verdict: record.Violation, Title: "A write was lost"}}
	require.NoError(t, writeJUnit(&text, rundir.Info{}, failed))
	require.Contains(t, text.String(), `message="A write was lost"`)
}
