package runner

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"coup/checker"
	"coup/cluster"
	"coup/history"
	cputime "coup/internal/process"
	"coup/systems"
	"coup/workload"
)

// RunCost is coup's own overhead in a run, measured against a system under test that takes almost no time.
type RunCost struct {
	Ops       int
	Took      time.Duration // time until all operations were recorded and checked live
	Processor time.Duration // CPU time used during Took
	// Checked is how long it took to check the history again from the run's files and to write the report.
	Checked time.Duration
}

// BenchRun measures how many operations coup can record and check. It performs an ordinary run whose only node is a set
// of registers in this process.
func BenchRun(ctx context.Context, duration time.Duration, clients int, observer Observer) (cost RunCost, err error) {
	o := Defaults()
	o.Name, o.Environment, o.System, o.Nodes, o.Seed = "bench", inProcess, inProcess, 1, 1
	o.Duration, o.Concurrency, o.Keys = duration, clients, 2*clients
	// no rate limit in practice; the overtime allows for slow machines
	o.Rate, o.WarmUp, o.Overtime = maxRate, 0, time.Second
	if err := o.Validate(nil); err != nil {
		return cost, err
	}
	if o.Results, err = os.MkdirTemp("", "coup-bench-"); err != nil {
		return cost, err
	}
	defer os.RemoveAll(o.Results)
	watch := &stopwatch{Observer: observer}
	start := func(context.Context, cluster.Options) (cluster.Cluster, error) { return lone{}, nil }
	done, err := Run(ctx, ctx, Setup{Options: o, System: &registers{held: map[string]history.Value{}},
		Start: start, Observer: watch})
	switch {
	case err != nil:
		return cost, err
	case ctx.Err() != nil:
		return cost, errors.New("interrupted: nothing was measured")
	case done.Report.Verdict != checker.Pass:
		return cost, fmt.Errorf("correct registers did not pass: %v", done.Report.Reasons)
	}
	watch.cost.Ops = done.Report.Stats.Invoked
	return watch.cost, nil
}

// stopwatch is an Observer that times the phases of a run.
type stopwatch struct {
	Observer
	begun     time.Time
	processor time.Duration
	cost      RunCost
}

// Step implements Observer.
func (s *stopwatch) Step(step Step) {
	switch {
	case step.Name == "warm up" && step.State == StepBegan:
		s.begun, s.processor = time.Now(), cputime.Time()
	case step.Name == "check" && step.State == StepBegan:
		s.cost.Took, s.cost.Processor = time.Since(s.begun), cputime.Time()-s.processor
	case step.Name == "check" && step.State == StepDone:
		s.cost.Checked = step.Took
	}
	s.Observer.Step(step)
}

// inProcess names the environment and the system of BenchRun.
const inProcess = "in-process"

// lone is a cluster with a single node that has no process of its own.
type lone struct{}

func (lone) Environment() string                 { return inProcess }
func (lone) Nodes() []cluster.Node               { return []cluster.Node{{ID: "n1"}} }
func (lone) Collect(context.Context, bool) error { return nil }
func (lone) Close(context.Context) error         { return nil }

// registers is the in-memory system that BenchRun tests. It also serves as its own connection and client.
type registers struct {
	systems.System // nil; a run calls only the methods defined below
	mu             sync.Mutex
	held           map[string]history.Value
}

func (*registers) Name() string                { return inProcess }
func (*registers) Traits() cluster.Traits      { return cluster.Traits{} }
func (*registers) Signs() systems.ExitPatterns { return systems.CommonExitPatterns() }
func (r *registers) Client() workload.Client   { return r }
func (*registers) Close()                      {}
func (r *registers) Connect(systems.Settings, func() []cluster.Node) (systems.Connection, error) {
	return r, nil
}
func (*registers) Observe(_ context.Context, node cluster.Node) checker.Observation {
	return checker.Observation{Node: node.ID}
}

// Do implements workload.Client.
func (r *registers) Do(_ context.Context, op workload.Op) history.Event {
	done := op.Invocation(0)
	done.Type = history.OK
	r.mu.Lock()
	defer r.mu.Unlock()
	held := r.held[op.Key]
	switch wanted := op.Value.(type) {
	case history.Pair:
		if held != history.Value(history.Int(wanted[0])) {
			done.Type, done.Error, done.Held = history.Fail, history.ErrorMismatch, held
			if held == nil {
				done.Held = history.Absent{}
			}
			return done
		}
		r.held[op.Key] = history.Int(wanted[1])
	case nil:
		done.Value = held
	default:
		r.held[op.Key] = wanted
	}
	return done
}
