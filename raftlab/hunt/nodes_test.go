package hunt

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/run/runner"
	"coup/raftlab/mutants"
)

// Catches a bug that is counted as having survived although no run tested it, because the nodes failed to start.
func TestRunsThatProveNothingEndACampaign(t *testing.T) {
	dir := t.TempDir()
	program := filepath.Join(dir, "coup")
	require.NoError(t, os.WriteFile(program, []byte(`#!/bin/sh
echo '{"schema":1,"verdict":"harness","reasons":[{"verdict":"harness","checker":"processes","text":"n1 died"}]}'
exit 3
`), 0o755))
	c := &Campaign{Environment: "netns", work: dir, Results: dir, self: program, Jobs: 2, Budget: time.Minute}
	f := found{mutant: mutants.Mutant{Name: "stale-read"}}
	require.ErrorContains(t, c.hunt(t.Context(), &f), "were inconclusive: n1 died")
	require.False(t, f.caught)
}

// Catches a table that drops the results of another Campaign, or that shows an untried mutant as having survived.
func TestColumnsOfOtherCampaignsStay(t *testing.T) {
	dir := t.TempDir()
	header := "rule: x\ndetector: y\n"
	patch := "--- a/w.go\n+++ b/w.go\n@@ -1,1 +1,1 @@\n-package w\n+package v\n"
	for name, head := range map[string]string{"a": header, "b": header, "c": header + "hidden: it is inside\n",
		"d": "rule: x\nbenign: true\n"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name+".patch"), []byte(head+patch), 0o600))
	}
	page := filepath.Join(dir, "page.md")
	told := func(f found, last attempt, runs int, took time.Duration) found {
		f.setResult(last, runs, took)
		return f
	}
	a, benign := mutants.Mutant{Name: "a"}, mutants.Mutant{Name: "d", Benign: true}
	c := Campaign{Dir: dir, Write: page, Environment: "docker"}
	require.NoError(t, c.writeReal([]found{
		told(found{mutant: a, caught: true}, attempt{verdict: record.Violation, found: []string{"I10", "votes"}}, 1,
			31*time.Second),
	}))
	c.Environment = "netns"
	require.NoError(t, c.writeReal([]found{
		told(found{mutant: a}, attempt{verdict: record.Pass}, 5, 180*time.Second),
		told(found{mutant: benign}, attempt{verdict: record.Pass}, 4, time.Minute),
	}))
	text, err := os.ReadFile(page)
	require.NoError(t, err)
	require.Contains(t, string(text), "| a | survived 180s | 31s | I10, votes |\n")
	require.Contains(t, string(text), "\nNot visible from outside, as their patches explain: 1 bug. Not tried: 1.\n")
	require.Contains(t, string(text), "| d | benign | - | no violation in 4 runs |\n")
}

// Catches a campaign over a subset of the bugs that drops the results of a full campaign, or that computes the scenario
// counts from the subset alone.
func TestRowsOfOtherSweepsStay(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"a", "b", "c"} {
		patch := "rule: x\ndetector: y\n--- a/w.go\n+++ b/w.go\n@@ -1,1 +1,1 @@\n-package w\n+package v\n"
		require.NoError(t, os.WriteFile(filepath.Join(dir, name+".patch"), []byte(patch), 0o600))
	}
	all, err := mutants.Load(dir)
	require.NoError(t, err)
	c := Campaign{Dir: dir, Write: filepath.Join(dir, "page.md"), Seed: 1}
	fails := []string{"read/by-lease"}
	require.NoError(t, c.writeSweeps([]found{
		{mutant: all[0], row: []string{"I1", "1", "2", "-"}, failing: fails},
		{mutant: all[1], row: []string{"I2", "7", "-", "-"}, failing: fails},
		{mutant: all[2], failing: fails},
	}))
	require.NoError(t, c.writeSweeps([]found{{mutant: all[1]}, {mutant: all[2], row: []string{"L1", "9", "-", "9"}}}))
	text, err := os.ReadFile(c.Write)
	require.NoError(t, err)
	require.Contains(t, string(text), "|---|---:|---:|---:|---:|\n| a | I1 | 1 | 2 | - |\n| c | L1 | 9 | - | 9 |\n<!--",
		"b is no longer caught")
	require.Contains(t, string(text), "3 of 3 seeded bugs make a scenario fail")
}

// Catches a result that is returned for the wrong input, and an endless wait once no more work is started.
func TestInOrder(t *testing.T) {
	var got []int
	for n := range inOrder(t.Context(), 3, []int{4, 3, 2, 1}, func(n int) int {
		time.Sleep(time.Duration(n) * time.Millisecond) // the last input finishes first
		return n * n
	}) {
		got = append(got, n)
	}
	require.Equal(t, []int{16, 9, 4, 1}, got)
}

// Catches a failure to extract the invariant's name from the text of a reason.
func TestFindersNameTheLaw(t *testing.T) {
	report := checker.Report{Verdict: record.Violation, Reasons: []record.Reason{
		{Verdict: record.Violation, Checker: checker.NameActions, Rule: "I9", Text: "I9: n1 claims too much."},
		{Verdict: record.Violation, Checker: checker.NameActions, Rule: "I9", Text: "I9: n2 claims too much."},
		{Verdict: record.Violation, Checker: runner.NameProcesses, Text: "n1 died: x"},
		{Verdict: record.Inconclusive, Checker: checker.NameCoverage, Text: "a hole"},
	}}
	checkers, _ := reasons(report)
	require.Equal(t, []string{"I9", "processes"}, checkers)
}

// Catches replays that are counted, or shown in the table, as failing although they proved nothing.
func TestReplaysAreCounted(t *testing.T) {
	safe, lively := mutants.Mutant{Rule: "I4: x", Detector: "I4"}, mutants.Mutant{Rule: "I4: x", Detector: "L1"}
	s := carried{found: true}
	for _, verdict := range []record.Verdict{record.Pass, record.Inconclusive, record.Harness, record.Unavailable} {
		s.count(attempt{verdict: verdict, found: []string{"run"}}, safe)
	}
	require.Equal(t, "0 of 4", s.String())
	s.count(attempt{verdict: record.Violation, found: []string{"votes"}}, safe)
	require.Equal(t, "1 of 5", s.String())
	s.count(attempt{verdict: record.Unavailable, found: []string{"run"}}, lively)
	require.Equal(t, 2, s.failed)
	require.Equal(t,
		"Of 3 failing schedules from the simulator, 1 also fail in netns. Of 2 failing schedules from netns, 1 also fail in the simulator.",
		tally("netns", [][]string{
			{"a", s.String(), carried{}.String()},
			{"b", carried{found: true, tries: 3}.String(), carried{found: true, tries: 1}.String()},
			{"c", carried{}.String(), carried{}.String()},
			{"d", "0 of 3", "2 of 20"},
		}))
}

// Catches a report that names the campaign's temporary binary, which no longer exists when the report is read.
func TestACampaignNamesNoBinaryOfItsOwn(t *testing.T) {
	c := Campaign{Called: "coup", Environment: "netns", Seed: 7}
	arguments := []string{"run", "--env", "netns", "--binary", "/tmp/coup-mutants-1/raftnode",
		"--faults", "kill,split:2"}
	require.Equal(t, "coup mutants --env netns --seed 7 stale-read", c.repeat("stale-read", arguments))
	require.Equal(t, "coup mutants --env netns --seed 7 stale-read-late", c.repeat("stale-read-late", arguments))
	require.Equal(t, "coup run --env netns --faults kill,split:2", c.repeat(sound, arguments))
}
