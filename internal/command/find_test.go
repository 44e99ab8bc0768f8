package command

import (
	"cmp"
	"os"
	"path/filepath"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/command/cli"
	"coup/internal/results/report"
)

// Catches a name from the list of runs that a command does not accept. The name of a soak refers to the window that was
// kept.
func TestASoakStandsForTheWindowThatWasKept(t *testing.T) {
	results, err := filepath.EvalSymlinks(t.TempDir())
	require.NoError(t, err)
	soak := filepath.Join(results, "runs", "soak", "20261221T210052Z")
	write := func(name, text string) {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(soak, name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(soak, name), []byte(text), 0o644))
	}
	write("windows.jsonl", `{"begun":{"info":{"schema":1,"environment":"netns"}}}`+"\n")
	_, err = cli.FindSingleRun(results, "soak/20261221T210052Z")
	require.ErrorContains(t, err, "none of them was kept")
	write("windows/20261221T210054Z/run.json", `{"schema":1}`)
	dir, err := cli.FindSingleRun(results, "soak/20261221T210052Z")
	require.NoError(t, err)
	require.Equal(t, filepath.Join(soak, "windows", "20261221T210054Z"), dir)
	write("windows/20261221T210154Z/run.json", `{"schema":1}`)
	_, err = cli.FindSingleRun(results, "20261221T210052Z")
	require.ErrorContains(t, err, "windows/20261221T210054Z")

	// The directory is checked as a soak, and its record is not a valid one.
	require.Equal(t, cli.ExitHarness, execute([]string{"check", "soak/20261221T210052Z", "--results", results}))
}

// Catches a name given with --name that commands do not accept, or accept only if nothing else has that name.
func TestANameStandsForItsNewestRun(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, run := range []string{"20260101T000000Z", "20260102T000000Z"} {
		dir := filepath.Join("results", "runs", "stuck", run)
		require.NoError(t, os.MkdirAll(dir, 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, "run.json"), []byte(`{"schema":1}`), 0o644))
	}
	find := func(name string) string {
		dir, err := cli.FindRun("results", name)
		require.NoError(t, err)
		return filepath.Base(dir)
	}
	require.Equal(t, "20260102T000000Z", find("stuck"))
	require.NoError(t, os.WriteFile("stuck", nil, 0o644))
	require.Equal(t, "20260102T000000Z", find("stuck"))
	require.Equal(t, "20260101T000000Z", find("stuck/20260101T000000Z"))
}

// Catches a command that looks for another failure than the one that the verdict of a search gives that number.
func TestASearchStandsForTheRunOfItsFailure(t *testing.T) {
	results, err := filepath.EvalSymlinks(t.TempDir())
	require.NoError(t, err)
	known := checker.Failure{Title: "known", Signature: "outage", Known: "x", In: "../a", Proof: []string{"x"}}
	fresh := checker.Failure{Title: "new", Signature: "outage", In: "../a", Proof: []string{"x"}}
	last := checker.Failure{Title: "last", Signature: "stale value", In: "../b", Proof: []string{"x"}}
	verdictOf := func(failures ...checker.Failure) *checker.Report {
		return &checker.Report{Verdict: record.Violation, DistinctFailures: failures}
	}
	search := filepath.Join(results, "search")
	require.NoError(t, os.Mkdir(search, 0o755))
	require.NoError(t, report.Series{Verdict: record.Violation, Checked: verdictOf(known, fresh, last)}.Write(search))
	for name, verdict := range map[string]*checker.Report{"a": verdictOf(known, fresh), "b": verdictOf(last)} {
		dir := filepath.Join(results, name)
		require.NoError(t, os.Mkdir(dir, 0o755))
		require.NoError(t, report.Series{Verdict: record.Violation, Checked: verdict}.Write(dir))
		require.NoError(t, os.WriteFile(filepath.Join(dir, "run.json"), []byte(`{"schema":1}`), 0o644))
	}
	for number, want := range map[string]string{"": "new", "1": "known", "2": "new", "3": "last"} {
		f := testApp().newReplayFlags()
		cmd := new(cobra.Command)
		cmd.Flags().IntVar(&f.failure.Number, "failure", 1, "")
		if number != "" {
			require.NoError(t, cmd.Flags().Set("failure", number))
		}
		require.NoError(t, f.find(cmd, []string{search}))
		target, err := f.target(cmd)
		require.NoError(t, err)
		require.Equal(t, want, target.Title, cmp.Or(number, "by default"))
	}
}
