package report

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/results/answers"
	"coup/internal/results/rundir"
	"coup/internal/testing/stored"
)

// Catches a page whose counterexample is missing, or comes after less important sections.
func TestTheProofComesFirst(t *testing.T) {
	run, _ := recordRun(t, 1)
	require.NoError(t, run.Close())
	checked, err := Check(t.Context(), run.Dir())
	require.NoError(t, err)
	require.NotEmpty(t, checked.Reasons[0].Proof)
	stamp := started.Add(checked.Reasons[0].At).Format(time.RFC3339Nano)
	put(t, filepath.Join(run.Dir(), "nodes", "n2", "node.log"), stamp+" <b>at that moment</b>\n"+
		started.Add(time.Hour).Format(time.RFC3339Nano)+" late\n")
	_, err = Check(t.Context(), run.Dir())
	require.NoError(t, err)
	page := text(t, run.Dir(), fileReport)
	last := 0
	for _, part := range []string{`<ol class="proof"`, `<li class="last"`, `id="timeline"`, `id="checked"`} {
		at := strings.Index(page, part)
		require.Greater(t, at, last, part)
		last = at
	}
	require.Regexp(t, "(?s)<b>at that moment</b>.* late$", loggedIn(t, page))
}

// Catches a page that does not show the actions that the nodes logged.
func TestAPageShowsTheMessagesBetweenNodes(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, stored.Unpack("failed.tar.gz", dir))
	checked, err := Check(t.Context(), dir)
	require.NoError(t, err)
	require.Equal(t, record.Violation, checked.Verdict)
	require.Contains(t, text(t, dir, fileReport), "Messages between nodes")
}

// Catches concurrent operations that are drawn as sequential, and the reverse.
func TestIntervalsKeepTheOrder(t *testing.T) {
	drawn := intervalsOf([]record.Operation{{Text: "a", From: 1, To: 3}, {Text: "b", From: 2, To: time.Hour},
		{Text: "c", From: 2 * time.Hour, To: 3 * time.Hour}, {Text: "d", From: 2}})
	require.Equal(t, []interval{
		{Text: "a", Time: "0.000s to 0.000s", Left: 0, Width: 40},
		{Text: "b", Time: "0.000s to 3600.000s", Left: 20, Width: 40},
		{Text: "c", Time: "7200.000s to 10800.000s", Left: 80, Width: 20, Last: true},
		{Text: "d", Time: "from 0.000s on", Left: 20, Width: 80, Open: true},
	}, drawn)
	require.Empty(t, intervalsOf(nil))
}

// Catches a hint to draw the actions of a system that records none, and the loss of the link to the timeline.
func TestOnlyRaftnodeReportsHaveTheDiagramHint(t *testing.T) {
	found := checker.Report{Reasons: []record.Reason{{Verdict: record.Unavailable, At: time.Second}}}
	for system, want := range map[string]bool{"raftnode": true, "etcd": false} {
		view := reasonViews(t.TempDir(), rundir.Info{Versions: map[string]string{system: "v1"}}, found, false)[0]
		require.Equal(t, want, view.Moment != "", system)
		require.True(t, view.Timed, system)
	}
}

func TestTheProofMarksTheSuspectBetweenItsOperations(t *testing.T) {
	proof := []record.Operation{{Text: "write", From: 1, To: 2}, {Text: "read", From: 8, To: 9}}
	lost := checker.Failure{Reasons: []int{0}, Suspects: []checker.Suspect{{Fault: "kill-all", At: 5}, {Fault: "split"}}}
	rows := failureViews([]checker.Failure{lost}, []reasonView{{R: record.Reason{Proof: proof}}}, nil,
		answers.Answers{})[0].Shown.Proof
	require.Len(t, rows, 3)
	require.True(t, rows[1].Suspect)
	require.Contains(t, rows[1].Text, "kill-all")
	require.Less(t, rows[0].Left+rows[0].Width, rows[1].Left)
	require.True(t, rows[2].Last)
}

func put(t *testing.T, path, text string) {
	t.Helper()
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
}
