package batch

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/checker/stats"
	"coup/internal/campaign/series"
	"coup/internal/judge/failure"
	"coup/internal/judge/outcome"
	"coup/internal/results/rundir"
)

const listingProfile = `
budget = "1h"
[[cells]]
command = "run"
[[cells.known_failures]]
signature = "lost write after a crash"
causes = ["power loss"]
link = "https://example.org/1"
[[cells]]
command = "run"
keep-going = true
[[known_failures]]
signature = "outage"
log = 'waiting for "\d"'
link = "https://example.org/2"
`

func TestACellIsExpectedOnlyIfEntriesExplainAllFailures(t *testing.T) {
	p, err := Read("p", []byte(listingProfile))
	require.NoError(t, err)
	lost := checker.Failure{Signature: "lost write after a crash", Cause: "power loss"}
	outage := checker.Failure{Signature: "outage", Proof: []string{`waiting for "1"`}}
	listed := func(c Cell, failures ...checker.Failure) []string {
		return c.withFacts(violation("", failures...), Execution{}).WithKnown(c.Entries).Listed
	}
	require.Equal(t, []string{"https://example.org/1", "https://example.org/2"}, listed(p.Cells[0], lost, outage))
	require.Nil(t, listed(p.Cells[0], lost, checker.Failure{Signature: lost.Signature, Cause: "kill"}))
	require.Nil(t, listed(p.Cells[0]))
	broken := violation("", lost)
	broken.Reasons = []record.Reason{{Verdict: record.Harness}}
	require.Nil(t, broken.WithKnown(p.Cells[0].Entries).Listed)

	// A search merges some causes of a signature, so it has to do the matching itself.
	require.Nil(t, listed(p.Cells[1], outage))
	flag, err := p.Cells[1].knownFlag("run", t.TempDir())
	require.NoError(t, err)
	path := strings.TrimPrefix(flag[0], "--known=")
	require.FileExists(t, path)
	passed, err := failure.ReadFile(path)
	require.NoError(t, err)
	require.Len(t, passed, 1)
	require.True(t, failure.Matches(passed[0], outage))
}

func TestAListedFailureDoesNotExcuseACellThatTestedLittle(t *testing.T) {
	p, err := Read("p", []byte(listingProfile))
	require.NoError(t, err)
	for name, c := range map[string]struct {
		lasted time.Duration
		ok     int
		want   record.Verdict
	}{
		"long enough":  {3 * time.Minute, 9, record.Pass},
		"ended early":  {5 * time.Second, 9, record.Inconclusive},
		"never served": {10 * time.Minute, 0, record.Inconclusive},
	} {
		dir := t.TempDir()
		require.NoError(t, rundir.WriteJSON(filepath.Join(dir, "run.json"), rundir.Info{Timeline: record.Timeline{End: c.lasted}}))
		r := Result{Cell: p.Cells[0], Execution: &Execution{Arguments: []string{"run", "--duration=10m"}}}
		run := violation(dir, checker.Failure{Signature: "lost write after a crash", Cause: "power loss"})
		run.Stats.OK = c.ok
		r.setOutcome(run)
		batch := Report{Cells: []Result{r}}
		batch.decideVerdict()
		require.Equal(t, c.want, batch.Verdict, name)
	}
}

func TestInvalidEntriesOfAProfileAreRefused(t *testing.T) {
	for want, edit := range map[string][2]string{
		"cell 1: known_failures, entry 1: link is missing": {`link = "https://example.org/1"`, ""},
		`unknown field "cause"`:                            {"causes", "cause"},
		"no failure can have the signature":                {`"outage"`, `"downtime"`},
	} {
		_, err := Read("p", []byte(strings.Replace(listingProfile, edit[0], edit[1], 1)))
		require.ErrorContains(t, err, want)
	}
}

// violation returns the outcome of a run that has served, and then failed.
func violation(dir string, failures ...checker.Failure) outcome.Outcome {
	return outcome.OfRun(dir,
		checker.Report{Verdict: record.Violation, DistinctFailures: failures, Stats: stats.Stats{OK: 9}})
}

func TestAKnownFailureExcusesNothingElse(t *testing.T) {
	for name, c := range map[string]struct {
		search   bool
		checker  string
		accepted bool
	}{
		"the system file lists it":        {false, checker.NameRun, true},
		"an unexplained exit":             {false, checker.NameProcesses, false},
		"a search that tested too little": {true, checker.NameCoverage, false},
		"an unexplained exit in a search": {true, checker.NameProcesses, false},
	} {
		run := violation(t.TempDir(), checker.Failure{Verdict: record.Violation, Known: "1"})
		run.Reasons = []record.Reason{{Verdict: record.Inconclusive, Checker: c.checker}}
		if c.search {
			run.Verdict = record.Inconclusive
		}
		r := Result{Command: []string{"run"}, KeepGoing: c.search, Execution: &Execution{}}
		r.setOutcome(run)
		require.Equal(t, c.accepted, r.AsExpected(), name)
	}
}

func TestAListedFailureDoesNotExcuseASweepThatTestedLittle(t *testing.T) {
	for name, c := range map[string]struct {
		lasted, passed        time.Duration
		injected              int
		interrupted, accepted bool
	}{
		"long enough":        {lasted: time.Minute, injected: 1, accepted: true},
		"other seeds passed": {lasted: time.Second, passed: time.Minute, accepted: true},
		"ended early":        {lasted: time.Second, injected: 1},
		"no fault":           {lasted: time.Minute},
		"interrupted":        {lasted: time.Minute, injected: 1, interrupted: true},
	} {
		dir := t.TempDir()
		runs := []series.Run{{Verdict: record.Pass, Took: c.passed},
			{Verdict: record.Violation, Dir: dir, OK: 9, Took: c.lasted, DistinctFailures: []checker.Failure{{Known: "1"}}}}
		require.NoError(t, errors.Join(
			rundir.WriteJSON(filepath.Join(dir, "run.json"),
				rundir.Info{Schema: rundir.Schema, Timeline: record.Timeline{End: c.lasted},
					Options: []byte(`{"duration_ns":60000000000}`)}),
			os.WriteFile(filepath.Join(dir, "verdict.json"), fmt.Appendf(nil,
				`{"schema":1,"verdict":"violation","stats":{"ok":9},"coverage":{"rows":[{"windows":%d}]}}`, c.injected), 0o644)))
		r := Result{Command: []string{"sweep"},
			Execution: &Execution{Arguments: []string{"sweep", "--duration=1m"}, Interrupted: c.interrupted}}
		r.setOutcome(series.Report{Runs: runs}.Outcome())
		require.Equal(t, c.accepted, r.AsExpected(), name)
	}
}
