package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"coup/checker/record"
	"coup/cluster"
	cputime "coup/internal/process"
	"coup/internal/results/report"
	"coup/internal/run/runner"
	"coup/systems/inprocess"
)

// overheadCost is coup's own overhead in a run, measured against a system under test that takes almost no time.
type overheadCost struct {
	Ops       int
	Took      time.Duration // time until all operations were recorded and checked live
	Processor time.Duration // CPU time used during Took
	// Checked is how long it took to check the history again from the run's files and to write the report.
	Checked time.Duration
}

// measureOverhead measures how many operations coup can record and check. It performs an ordinary run whose only node
// is a set of registers in this process.
func measureOverhead(ctx context.Context, duration time.Duration, clients int,
	observer runner.Observer) (cost overheadCost, err error) {
	o := runner.Defaults()
	o.Name, o.Environment, o.System, o.Nodes, o.Seed = "bench", inprocess.Name, inprocess.Name, 1, 1
	o.Duration, o.Concurrency, o.Keys = duration, clients, 2*clients
	// no rate limit in practice; the overtime allows for slow machines
	o.Rate, o.WarmUp, o.Overtime = runner.MaxRate, 0, time.Second
	if err := o.Validate(nil); err != nil {
		return cost, err
	}
	if o.Results, err = os.MkdirTemp("", "coup-bench-"); err != nil {
		return cost, err
	}
	defer os.RemoveAll(o.Results)
	watch := &stopwatch{Observer: observer}
	start := func(context.Context, cluster.Options) (cluster.Cluster, error) { return inprocess.Cluster{}, nil }
	done, err := runner.Run(ctx, ctx, runner.Setup{Options: o, System: inprocess.NewRegisters(),
		Start: start, Observer: watch}, report.Render)
	switch {
	case err != nil:
		return cost, err
	case ctx.Err() != nil:
		return cost, errors.New("interrupted: nothing was measured")
	case done.Report.Verdict != record.Pass:
		return cost, fmt.Errorf("correct registers did not pass: %v", done.Report.Reasons)
	}
	watch.cost.Ops = done.Report.Stats.Invoked
	return watch.cost, nil
}

// stopwatch is an Observer that times the phases of a run.
type stopwatch struct {
	runner.Observer
	begun time.Time
	cpu   time.Duration
	cost  overheadCost
}

// Step implements Observer.
func (s *stopwatch) Step(step runner.Step) {
	switch {
	case step.Name == "warm up" && step.State == runner.StepBegan:
		s.begun, s.cpu = time.Now(), cputime.Time()
	case step.Name == "check" && step.State == runner.StepBegan:
		s.cost.Took, s.cost.Processor = time.Since(s.begun), cputime.Time()-s.cpu
	case step.Name == "check" && step.State == runner.StepDone:
		s.cost.Checked = step.Took
	}
	s.Observer.Step(step)
}
