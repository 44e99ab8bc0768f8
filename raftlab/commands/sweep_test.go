package commands

import (
	"bytes"
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/internal/command/terminal"
	"coup/internal/results/rundir"
	"coup/raftlab/sweep"
)

// Catches a sweep that passes although it tested nothing, and a weaker verdict that hides a stronger.
func TestJudgeSweep(t *testing.T) {
	stuck := sweep.Failure{Seed: 3, Verdict: record.Unavailable, Check: "L1"}
	broken := sweep.Failure{Seed: 5, Verdict: record.Violation, Check: "I4"}
	for _, c := range []struct {
		name                    string
		result                  sweep.Result
		everything, interrupted bool
		want                    record.Verdict
	}{
		{"some runs", sweep.Result{Runs: 10}, true, false, record.Pass},
		{"no run", sweep.Result{}, true, false, record.Inconclusive},
		{"cut short", sweep.Result{Runs: 10}, true, true, record.Inconclusive},
		{"a search without end", sweep.Result{Runs: 10, Unknown: 1}, false, false, record.Inconclusive},
		{"nothing reached", sweep.Result{Runs: sweep.Enough}, true, false, record.Inconclusive},
		{"nothing reached, and not asked for", sweep.Result{Runs: sweep.Enough}, false, false, record.Pass},
		{"no progress", sweep.Result{Runs: 10, Failed: 1, Failures: []sweep.Failure{stuck}}, true, true, record.Unavailable},
		{"a promise broken", sweep.Result{Runs: 10, Failed: 2, Failures: []sweep.Failure{stuck, broken}}, true,
			false, record.Violation},
	} {
		verdict, reasons := sweepVerdict(c.result, c.everything, c.interrupted)
		require.Equal(t, c.want, verdict, c.name)
		require.Equal(t, c.want == record.Pass, len(reasons) == 0, c.name)
	}
}

// Catches a finding that is buried in statistics, and one that does not say what to do next.
func TestAFindingEndsWithWhatToDo(t *testing.T) {
	var said bytes.Buffer
	shown := &terminal.Terminal{Program: "coup", Out: &said, Width: func() int { return 80 }}
	f := SweepFlags{Options: sweep.Options{Ops: sweep.DefaultOps}, Nodes: "3-7", FaultList: "all"}
	result := sweep.Result{Runs: 10, Failed: 1, Failures: []sweep.Failure{{Seed: 5, Verdict: record.Violation,
		Check: "I4", Text: "Two leaders.", Run: "coup run"}}}
	verdict, reasons := sweepVerdict(result, true, false)
	printSweep(shown, result, verdict, reasons, f.RepeatCommand, f.ShrinkCommand)
	require.True(t, strings.HasSuffix(said.String(), "scenario:\n  "+"coup shrink --seed 5"+"\n"), said.String())
	require.Less(t, strings.Count(said.String(), "\n"), 15, said.String())
	const headline = "A node that lacked committed entries took part in an election (I4)"
	require.Contains(t, said.String(), "VIOLATION  "+headline)
	page := sweepPage(result, verdict, reasons, rundir.Info{}, f.RepeatCommand, f.ShrinkCommand)
	require.Equal(t, headline, page.Answers.Headline)
}

// Catches a sweep that requires events of runs in which they are rarer than assumed.
func TestOnlyDefaultRunsMustReachEveryEvent(t *testing.T) {
	for arguments, want := range map[string]bool{
		"": true, "--store=memory": true, "--nodes=3": false, "--ops=100": false, "--store=pebble": false,
		"--workload=set": false, "--faults=network": false,
	} {
		f := shrinkFlags{Options: sweep.Options{Ops: sweep.DefaultOps, Seeds: 1}}
		flags := pflag.NewFlagSet("", pflag.ContinueOnError)
		f.define(flags)
		require.NoError(t, flags.Parse(strings.Fields(arguments)))
		everything, err := f.Parse()
		require.NoError(t, err)
		require.Equal(t, want, everything, arguments)
	}
}
