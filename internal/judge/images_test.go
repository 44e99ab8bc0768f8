package judge

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/judge/failure"
	"coup/internal/judge/imagetrial"
	"coup/internal/results/rundir"
	"coup/nemesis"
)

func TestFailuresOfImagesKeepTheirSignatureAndCanBeKnown(t *testing.T) {
	found := checker.Failure{Signature: "lost write after a crash", Cause: "crash point fsync log", At: 5,
		Verdict: record.Violation, Proof: []string{"k1 is not linearizable."}, Suspects: []checker.Suspect{{ID: 7}}}
	info := rundir.Info{ImageFailures: []rundir.ImageFailure{{Failure: found, Events: []nemesis.Event{{ID: 7}}}}}
	reasons := []record.Reason{{Verdict: record.Inconclusive},
		{Verdict: record.Violation, Checker: checker.NameCrashPoints, Text: found.Proof[0], At: 5}}
	failures := groupFailures(info, reasons,
		failure.Run{Known: []checker.KnownFailure{{Signature: found.Signature, Link: "report"}}})
	found.Reasons, found.Known = []int{1}, "report"
	require.Equal(t, []checker.Failure{found}, failures)
	_, ok := info.ImageFailureOf(failures[0])
	require.True(t, ok)
}

func TestTheIncidentsOfImagesAreJudgedAgain(t *testing.T) {
	for want, incident := range map[record.Verdict]record.Incident{
		record.Violation:    {Kind: record.IncidentExit, Node: "n1", At: 9, Exit: &record.Exit{Status: "signal: aborted"}},
		record.Inconclusive: {Kind: record.IncidentExit, Node: "n1", At: 9, Exit: &record.Exit{Status: "signal: killed"}},
		record.Unavailable:  {Kind: record.IncidentDeadline, At: 9},
	} {
		image := rundir.ImageFailure{Signature: "stored", Verdict: record.Violation,
			Proof:  []string{"?"},
			Trials: []imagetrial.Record{{Events: []nemesis.Event{{ID: 7}}, Incidents: []record.Incident{incident}}}}
		text, err := json.Marshal(rundir.Info{Schema: rundir.Schema, ImageFailures: []rundir.ImageFailure{image},
			Findings: []record.Reason{image.Reason()}})
		require.NoError(t, err)
		path := filepath.Join(t.TempDir(), rundir.FileInfo)
		require.NoError(t, os.WriteFile(path, text, 0o644))
		info, _, err := Load(filepath.Dir(path))
		require.NoError(t, err)
		require.Equal(t, want, info.Findings[0].Verdict)
		failures := groupFailures(info, info.Findings, failure.Run{})
		require.Equal(t, want == record.Inconclusive, len(failures) == 0)
		for _, f := range failures {
			require.NotEqual(t, "stored", f.Signature)
		}
	}
}
