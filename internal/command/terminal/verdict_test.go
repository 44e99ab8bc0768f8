package terminal

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
)

// Catches a hint to draw the actions of a system that records none, and the loss of the other hint along with it.
func TestOnlyRaftnodeGetsTheDiagramHint(t *testing.T) {
	violation := checker.Report{Verdict: record.Violation, Reasons: []record.Reason{
		{Verdict: record.Violation, Checker: checker.NameLinearizability, At: time.Second}}}
	for system, want := range map[string]bool{"raftnode": true, "etcd": false} {
		dir := t.TempDir()
		info := rundir.Info{Schema: 1, Versions: map[string]string{"coup": "v1", system: "v1"}}
		require.NoError(t, rundir.WriteJSON(filepath.Join(dir, "run.json"), info))
		var out strings.Builder
		(&Terminal{Program: "coup", Out: &out}).NextSteps(dir, violation)
		require.Equal(t, want, strings.Contains(out.String(), "coup diagram"), system)
		require.Contains(t, out.String(), "coup explain linearizability", system)
	}
}

// Catches a verdict that is printed twice, and a late failure that an early verdict hides.
func TestAProvenVerdictIsRepeatedOnlyIfItChanges(t *testing.T) {
	lost := checker.Failure{Signature: "lost write"}
	early := checker.Report{Verdict: record.Violation, DistinctFailures: []checker.Failure{lost}}
	crashed := early
	crashed.DistinctFailures = []checker.Failure{lost, {Signature: "crash: exit status 2"}}
	leftOver := early
	leftOver.Reasons = []record.Reason{{Verdict: record.Harness, Text: "The cluster could not be removed."}}
	for name, c := range map[string]struct {
		final checker.Report
		times int
	}{"unchanged": {early, 1}, "a node crashed": {crashed, 2}, "the removal failed": {leftOver, 2}} {
		var out strings.Builder
		terminal := &Terminal{Program: "coup", Out: &out, Width: func() int { return 80 }}
		dir := t.TempDir()
		terminal.Proven(runner.Conclusion{Report: early, Dir: dir}, runner.Options{}, false)
		require.Equal(t, 1, strings.Count(out.String(), "VIOLATION"), name)
		terminal.Conclusion(runner.Conclusion{Report: c.final, Dir: dir}, runner.Options{}, false)
		require.Equal(t, c.times, strings.Count(out.String(), "VIOLATION"), name)
	}
}
