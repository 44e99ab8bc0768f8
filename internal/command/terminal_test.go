package command

import (
	"bytes"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/progress"
	"coup/checker/record"
	"coup/checker/stats"
	"coup/history"
	"coup/internal/command/terminal"
	"coup/internal/run/runner"
	"coup/nemesis"
)

var update = flag.Bool("update", false, "rewrite the golden files")

// story prints a run as the runner would report it.
func story(t *terminal.Terminal) {
	at := func(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
	root, _ := testApp().newRoot()
	verify, _, _ := root.Find([]string{"verify"})
	printHeader(t, verify, runner.Options{
		Environment: "netns", Nodes: 5, Duration: 65 * time.Second, Concurrency: 10, Rate: 200, Keys: 10, Seed: 271828,
		Faults: []string{"kill-leader", "isolate-leader", "split", "one-way", "pause-leader", "kill-all"},
	}, "docker cannot be used: cannot connect to the Docker daemon")
	t.Step(runner.Step{Name: "start 5 nodes", State: runner.StepBegan})
	t.Step(runner.Step{Name: "start 5 nodes", Detail: "n3", State: runner.StepUnderWay})
	t.Step(runner.Step{Name: "start 5 nodes", State: runner.StepDone, Took: at(0.41)})
	t.Leader(runner.Leadership{At: at(0.6), Node: "n2", Term: 1})
	t.Step(runner.Step{Name: "wait for a leader", Detail: "n2 in term 1", State: runner.StepDone, Took: at(0.6)})
	t.Step(runner.Step{Name: "warm up", State: runner.StepBegan})
	t.Progress(runner.Progress{Now: at(5.5), Left: at(64.2), OK: 412, Rate: 199, Leader: "n2", Term: 1})
	t.Step(runner.Step{Name: "warm up", Detail: "594 operations took effect in 3s, out of 600 requested",
		State: runner.StepDone, Took: at(3)})
	t.Fault(nemesis.Event{ID: 1, Fault: "isolate-leader", Phase: nemesis.Install, End: at(7.31), Leaders: []string{"n2"},
		Result: nemesis.ResultInstalled, Targets: []string{"n2"}})
	t.Leader(runner.Leadership{At: at(8.4), Node: "n5", Term: 2})
	t.Progress(runner.Progress{Now: at(8.6), Left: at(61), OK: 900, Rate: 100, Leader: "n5", Term: 2,
		Fault: "isolate-leader n2"})
	t.Progress(runner.Progress{Now: at(12), Left: at(57.6), OK: 12345, Fail: 3, Info: 6, Rate: 187.6,
		Fault: "isolate-leader n2"})
	t.Fault(nemesis.Event{ID: 1, Fault: "isolate-leader", Phase: nemesis.Heal, End: at(12.2),
		Result: nemesis.ResultHealed, Targets: []string{"n2"}})
	t.Fault(nemesis.Event{ID: 2, Fault: "pause-leader", Phase: nemesis.Install, End: at(14),
		Result: nemesis.ResultSkipped, Reason: "nobody leads"})
	t.Note(at(20), "n2 exited unexpectedly: exit status 2")
	t.Step(runner.Step{Name: "wait to settle", Detail: "n1 knows no leader in term 9", State: runner.StepFailed,
		Took: at(15)})
	t.Conclusion(runner.Conclusion{Dir: "results/runs/verify/20261124T091500Z", Report: failing()},
		runner.Options{Repeat: "coup verify --env netns --seed 271828"}, false)
}

func failing() checker.Report {
	return checker.Report{
		Verdict: record.Unavailable,
		Reasons: []record.Reason{{Verdict: record.Unavailable, Checker: "run",
			Text: "No quiet within 15s of healing: n1 knows no leader in term 9, although all of the others have answered that they follow n5 in term 9."}},
		Checkers: []checker.Result{
			{Name: "linearizability", Verdict: record.Pass, Summary: "12,354 operations on 61 keys are linearizable."},
			{Name: "availability", Verdict: record.Unavailable, Summary: "No quiet after healing."},
		},
		Faults: []checker.FaultCount{{Fault: "isolate-leader", Planned: 2, Installed: 2, Healed: 2}},
		Coverage: progress.Coverage{Rows: []progress.CoverageRow{{
			Fault: "isolate-leader", Windows: 2, InForce: 8100 * time.Millisecond,
			Read: progress.Count{Invoked: 600, OK: 543}, Write: progress.Count{Invoked: 300, OK: 222},
			CAS:     progress.Count{Invoked: 280, OK: 199},
			OKAfter: 3210,
		}}},
		Stats: stats.Stats{Invoked: 14_000,
			Ops: []stats.OpStats{
				{F: history.Read, Invoked: 5000, OK: 4990, Fail: 10, P50: 900 * time.Microsecond, P99: 21 * time.Millisecond,
					Max: 1400 * time.Millisecond},
				{F: history.Write, Invoked: 4000, OK: 3990, Info: 10, P50: 2300 * time.Microsecond, P99: 44 * time.Millisecond,
					Max: 1500 * time.Millisecond},
			},
			Gap: record.Span{From: 0, To: 1200 * time.Millisecond},
		},
	}
}

// Catches output that has become unreadable on a terminal or in a CI log.
func TestPlainTerminal(t *testing.T) {
	var out bytes.Buffer
	story(&terminal.Terminal{Program: "coup", Out: &out, Width: func() int { return 80 }})
	require.NotContains(t, out.String(), "\x1b", "no escape sequence where there is no terminal")
	require.NotContains(t, out.String(), "\r")
	for line := range strings.Lines(out.String()) {
		require.LessOrEqual(t, utf8.RuneCountInString(strings.TrimRight(line, "\n")), 80, line)
		require.Equal(t, strings.TrimRight(line, " \n"), strings.TrimRight(line, "\n"), "no blanks at the end")
	}
	golden := filepath.Join("testdata", "plain.golden")
	if *update {
		require.NoError(t, os.WriteFile(golden, out.Bytes(), 0o644))
	}
	want, err := os.ReadFile(golden)
	require.NoError(t, err)
	require.Equal(t, string(want), out.String())
}

// Catches a printed command line that runs something else when it is pasted.
func TestRepeat(t *testing.T) {
	cmd := testApp().newRun()
	require.NoError(t, cmd.ParseFlags([]string{
		"--duration", "2m", "--lose-unsynced=false", "--results", "my runs", "--node-flag=--tick=10ms", "--seed", "1",
		"--env", "auto",
	}))
	require.Equal(t,
		"run --duration 2m0s --lose-unsynced=false --node-flag=--tick=10ms --results 'my runs' --env netns --seed 9",
		repeat(cmd, "netns", 9, ""))
	cmd = testApp().newRun()
	require.NoError(t, cmd.ParseFlags([]string{"--faults", "network", "--nodes", "3"}))
	require.Equal(t, "run --faults loss=5%,split:2 --nodes 3 --env netns --seed 9",
		repeat(cmd, "netns", 9, "loss=5%,split:2"),
		"a group may be another elsewhere")
}
