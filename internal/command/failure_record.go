package command

import (
	"cmp"
	"os"
	"time"

	"github.com/spf13/cobra"

	"coup/checker"
	"coup/internal/campaign/series"
	"coup/internal/command/cli"
	"coup/internal/command/testbed"
	"coup/internal/process"
	"coup/internal/results/archive"
	"coup/internal/results/failurerecord"
	"coup/internal/results/web"
	"coup/internal/run/runner"
	"coup/internal/spec"
	"coup/raftlab/commands"
	"coup/systems/raftnode"
)

// isChild reports whether another coup has started this command. That one then updates the record of failures.
func isChild() bool { return os.Getenv(process.ChildVariable) != "" }

// remember adds a test to the record of failures. A problem with the record does not change the verdict.
func remember(results string, test *failurerecord.Test) {
	observe := func(r *failurerecord.Record) { archive.Observe(results, r, test) }
	if err := failurerecord.Update(results, observe); err != nil {
		cli.Warnf("warning: %v", err)
	}
	_ = web.WriteIndex(results) // the test's own report already covers write errors
}

// useRecord makes a planned run or soak feed the record of failures. A run that chooses its faults as it goes also
// learns which of them the system has had.
func (f *runFlags) useRecord(cmd *cobra.Command, e testbed.Environment) {
	subject, record := f.readRecord(cmd, e)
	if !isChild() {
		f.subject = &subject
	}
	if record != nil && f.searches && f.Options.Adaptive {
		f.Options.Turns = record.History(record.Recognize(subject)).Turns
	}
}

// readRecord tells a planned run or soak which commits have passed its test. The record is nil if none applies.
func (f *runFlags) readRecord(cmd *cobra.Command,
	e testbed.Environment) (failurerecord.Subject, *failurerecord.Record) {
	subject, results := f.app.subjectOf(cmd, f.System, f.Options.System, e.Name), f.Options.Results
	if isChild() {
		results = os.Getenv(runner.BatchResultsVariable)
	}
	if results == "" || e.Name == testbed.Simulator {
		return subject, nil
	}
	record, _ := failurerecord.Load(results) // the update after the run reports errors
	f.EarlierPasses = record.Passes(subject)
	return subject, record
}

// rememberRun adds the verdict of the run, search or soak in dir to the record of failures, if useRecord asked for it.
func (f *runFlags) rememberRun(dir string, verdict checker.Report) {
	if f.subject != nil && dir != "" {
		test := failurerecord.NewTest(*f.subject, time.Now(), dir)
		test.AddRun(dir, verdict)
		remember(f.Options.Results, test)
	}
}

// rememberSweep adds a sweep to the record of failures, and to the record of its shard. fill adds its runs to a test.
func (f *sweepFlags) rememberSweep(cmd *cobra.Command, dir string, fill func(*failurerecord.Test)) {
	system, err := f.app.FindSystem(cmp.Or(f.system, raftnode.Name))
	if err != nil || isChild() && f.record == nil {
		return
	}
	test := failurerecord.NewTest(f.app.subjectOf(cmd, system, f.system, f.environment), f.begun, dir)
	fill(test)
	if remember(f.results, test); f.record != nil {
		f.record.Test = test
		_ = f.record.Write(f.results) // the sweep has written it before, and reports errors
	}
}

// rememberFailures returns a series.Series.SoFar that records each failure when it first shows, in case the sweep is
// killed. The runs are counted at its end.
func (f *sweepFlags) rememberFailures(cmd *cobra.Command, dir string) func(series.Report) {
	seen := map[[3]string]bool{}
	var firsts series.Report
	return func(soFar series.Report) {
		run, before := soFar.Runs[len(soFar.Runs)-1], len(seen)
		for _, found := range run.DistinctFailures {
			seen[[3]string{found.Signature, found.Cause, found.Known}] = true
		}
		if len(seen) == before {
			return
		}
		if firsts.Runs = append(firsts.Runs, run); f.record != nil {
			f.record.Series = &soFar
		}
		f.rememberSweep(cmd, dir, func(t *failurerecord.Test) {
			firsts.AddTo(t)
			t.Runs = 0
		})
	}
}

// rememberSimulation is rememberSweep for a sweep in the simulator.
func (f *sweepFlags) rememberSimulation(cmd *cobra.Command, result commands.SweepReport) {
	one := specOf(cmd).Only(spec.Schedule).With("env", testbed.Simulator)
	var seeds []failurerecord.Seed
	for _, failed := range result.Failures {
		seeds = append(seeds, failurerecord.Seed{Verdict: failed.Verdict, Check: failed.Check, Text: failed.Text,
			Command: one.With("first", failed.Seed).With("seeds", 1).Args()})
	}
	f.rememberSweep(cmd, "", func(t *failurerecord.Test) { t.AddSimulation(result.Verdict, seeds) })
}
