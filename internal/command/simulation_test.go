package command

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/docker"
	"coup/nemesis"
	"coup/raftlab/sim"
	"coup/raftlab/sweep"
	"coup/systems/raftnode"
)

// Catches a fault that goes wrong by itself and is not chosen as all others are, or is asked of real nodes and silently
// left out.
func TestAmbientFaultsAreChosenAsOthers(t *testing.T) {
	for list, want := range map[string]string{
		"all": strings.Join(slices.Sorted(slices.Values(sim.Troubles())), " "), "split,disk": "disk",
		"messages,crashes": "crashes messages", "none": "",
		"all,-disk": "clocks crashes eclipses membership messages operator pauses", "kill-leader,partition": "",
		"membership": "membership",
	} {
		f := faultFlags{list: list}
		chosen, err := f.choose()
		require.NoError(t, err, list)
		require.Equal(t, want, strings.Join(chosen.troubles(), " "), list)
		_, _, err = chosen.on(sim.DryRun(5))
		require.NoError(t, err, list)
	}
	for _, list := range []string{"disk=5%", "crashes:2", "disk,-disk"} {
		f := faultFlags{list: list}
		_, err := f.choose()
		require.Error(t, err, list)
	}
	chosen, err := (&faultFlags{list: "kill-leader,crashes"}).choose()
	require.NoError(t, err)
	_, _, err = chosen.on(docker.Environment{}.DryRun(t.Context(), 5, raftnode.System{}))
	require.EqualError(t, err, "--faults: crashes needs the simulator: use --env sim")
}

// Catches a command line that does another run than the one that failed.
func TestTheCommandOfARunIsThatRun(t *testing.T) {
	possible, err := nemesis.Parse("all,-half-open,loss=7%,split:2")
	require.NoError(t, err)
	o := sweep.Options{MinNodes: 3, MaxNodes: 7, Faults: possible, Troubles: sim.Troubles(), Ops: sweep.DefaultOps}
	for seed := range uint64(200) {
		run := o.Draw(seed)
		f := newRunFlags()
		cmd := f.command()
		require.NoError(t, cmd.ParseFlags(strings.Fields(run.Command())[2:]))
		require.NoError(t, f.parse(cmd))
		require.NoError(t, f.fit(cmd, inSimulator))
		got, want := f.options, run.Options
		for _, o := range []*string{&got.Name, &got.Environment, &got.Repeat, &want.Name, &want.Environment, &want.Repeat} {
			*o = ""
		}
		slices.Sort(want.Trouble) // their order changes nothing
		require.Equal(t, want, got)
	}
}

// Catches a sweep that passes although it tested nothing, and a weaker verdict that hides a stronger.
func TestJudgeSweep(t *testing.T) {
	stuck := sweep.Failure{Seed: 3, Verdict: checker.Unavailable, Check: "L1"}
	broken := sweep.Failure{Seed: 5, Verdict: checker.Violation, Check: "I4"}
	for _, c := range []struct {
		name                    string
		result                  sweep.Result
		everything, interrupted bool
		want                    checker.Verdict
	}{
		{"some runs", sweep.Result{Runs: 10}, true, false, checker.Pass},
		{"no run", sweep.Result{}, true, false, checker.Inconclusive},
		{"cut short", sweep.Result{Runs: 10}, true, true, checker.Inconclusive},
		{"a search without end", sweep.Result{Runs: 10, Unknown: 1}, false, false, checker.Inconclusive},
		{"nothing reached", sweep.Result{Runs: sweep.Enough}, true, false, checker.Inconclusive},
		{"nothing reached, and not asked for", sweep.Result{Runs: sweep.Enough}, false, false, checker.Pass},
		{"no progress", sweep.Result{Runs: 10, Failed: 1, Failures: []sweep.Failure{stuck}}, true, true, checker.Unavailable},
		{"a promise broken", sweep.Result{Runs: 10, Failed: 2, Failures: []sweep.Failure{stuck, broken}}, true,
			false, checker.Violation},
	} {
		verdict, reasons := judgeSweep(c.result, c.everything, c.interrupted)
		require.Equal(t, c.want, verdict, c.name)
		require.Equal(t, c.want == checker.Pass, len(reasons) == 0, c.name)
	}
}

// Catches a finding that is buried under figures, and one that does not say what to do next.
func TestAFindingEndsWithWhatToDo(t *testing.T) {
	var said bytes.Buffer
	shown := &terminal{out: &said, width: func() int { return 80 }}
	f := sweepFlags{options: sweep.Options{Ops: sweep.DefaultOps}, nodes: "3-7", faults: "all"}
	result := sweep.Result{Runs: 10, Failed: 1, Failures: []sweep.Failure{{Seed: 5, Verdict: checker.Violation,
		Check: "I4", Text: "Two leaders.", Run: "coup run"}}}
	verdict, reasons := judgeSweep(result, true, false)
	shown.sweep(result, verdict, reasons, f.again, (&shrinkFlags{sweepFlags: f}).again)
	require.True(t, strings.HasSuffix(said.String(), "takes:\n  "+pasted("coup shrink --seed 5")+"\n"), said.String())
	require.Less(t, strings.Count(said.String(), "\n"), 15, said.String())
}
