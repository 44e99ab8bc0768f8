package commands

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"time"

	"coup/internal/command/terminal"
	"coup/internal/format"
	"coup/internal/process"
	"coup/internal/run/runner"
	"coup/nemesis/catalogue"
	"coup/raftlab/sim"
	"coup/raftlab/sweep"
)

// simulatedRun returns the run used to benchmark the simulator: 5 nodes, 10 clients, slightly more than 2,000
// operations, 10 faults, and all background faults.
func simulatedRun(seed uint64) sweep.Run {
	o := runner.Defaults()
	o.Seed, o.Environment, o.Nodes, o.Concurrency = seed, simulated, 5, 10
	o.Rate, o.WarmUp, o.Interval, o.Duration = 200, time.Second, 1400*time.Millisecond, 22*time.Second
	o.Trouble = sim.Troubles()
	faults, _ := catalogue.Parse(benchFaults)
	return sweep.Run{Options: o, Faults: faults}
}

// benchFaults is a fixed list, so that results stay comparable.
const benchFaults = "kill-leader,isolate-leader,split,one-way,pause-leader,kill-all,crash-bridge"

// BenchSimulator measures the simulator with all checks for budget, then repeats the same runs without invariants. It
// returns a description of the measurement and a table of figures.
func BenchSimulator(ctx context.Context, t *terminal.Terminal, budget time.Duration) (string, [][]string, error) {
	t.Printf("%s  the simulator\n", t.Paint(terminal.Bold, "coup bench"))
	tuneGC()
	o := sweep.Options{First: 1, Budget: budget, Shape: simulatedRun, KeepGoing: true}
	begun := process.Time()
	checked := sweep.Sweep(ctx, o, func(r sweep.Result) { t.Status(r.Took, SweepStatus(r)) })
	between := process.Time()
	o.Only, o.Budget, o.Seeds = sweep.Linearizability, 0, checked.Runs
	sweep.Sweep(ctx, o, nil)
	with, without := between-begun, process.Time()-between
	switch {
	case ctx.Err() != nil:
		return "", nil, errors.New("interrupted: nothing was measured")
	case checked.Runs == 0:
		return "", nil, fmt.Errorf("no run finished within %v: raise --duration", budget)
	case checked.Failed > 0:
		return "", nil, fmt.Errorf("a run failed, so nothing was measured: seed %d: %s", checked.Failures[0].Seed,
			checked.Failures[0].Text)
	}
	runs := float64(checked.Runs)
	histories := float64(checked.Judging) / float64(checked.Playing+checked.Judging)
	invariants := max(0, float64(with-without)/float64(with))
	share := func(part float64) string { return fmt.Sprintf("%.0f %%", 100*part) }
	text := fmt.Sprintf(`The simulator ran %s tests on %d CPUs, each with 5 nodes and 10 clients, scheduled faults and all
background faults. All invariants were checked after every step of every node, and the history at
the end.`, format.Count(checked.Runs), runtime.GOMAXPROCS(0))
	return text, [][]string{
		{"", "figure"},
		{"runs per minute", format.Count(int(runs / checked.Took.Minutes()))},
		{"operations per run", format.Count(checked.Ops / checked.Runs)},
		{"faults proven per run", fmt.Sprintf("%.1f", float64(checked.Faults)/runs)},
		{"messages per run", format.Count(checked.Reached.Messages / checked.Runs)},
		{"ratio of simulated to real time", fmt.Sprintf("%.0f", checked.Simulated.Seconds()/checked.Took.Seconds())},
		{"CPU time per run", format.Latency(time.Duration(float64(with) / runs))},
		{"share of time in the nodes and the simulator", share(1 - histories - invariants)},
		{"share of time in invariant checks", share(invariants)},
		{"share of time in history checks", share(histories)},
	}, nil
}
