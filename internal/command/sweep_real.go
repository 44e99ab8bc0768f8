package command

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"coup/checker"
	"coup/cluster"
	"coup/internal/cli"
	"coup/internal/format"
	"coup/internal/report"
	"coup/internal/series"
	"coup/internal/terminal"
	"coup/internal/web"
	"coup/raftlab/sweep"
	"coup/systems/raftnode"
)

// realOps is the default number of operations per run on real nodes. Such a run lasts one or two minutes.
const realOps = 9000

// simulatorOnly and realOnly list the sweep flags that apply only to the simulator and only to real nodes.
var (
	simulatorOnly = []string{"store", "only"}
	realOnly      = []string{"write", "failed-first"}
)

// onRealNodes runs the sweep on real nodes.
func (f *sweepFlags) onRealNodes(cmd *cobra.Command) error {
	for _, flag := range simulatorOnly {
		if cmd.Flags().Changed(flag) {
			return cli.Usagef("--%s applies only to --env sim", flag)
		}
	}
	if err := f.app.validate(cmd, f.environment); err != nil {
		return err
	}
	e, err := f.app.chooseEnvironment(cmd.Context(), f.environment)
	if err != nil {
		return err
	}
	if err := e.real("a sweep with --env " + f.environment); err != nil {
		return err
	}
	if !cmd.Flags().Changed("ops") {
		f.Options.Ops = realOps
	}
	if !cmd.Flags().Changed("nodes") {
		f.Nodes = "3-5"
	}
	o := &f.Options
	if err := f.ParseCounts(); err != nil {
		return err
	}
	if err := f.divide(cmd, false); err != nil {
		return err
	}
	chosen, err := f.Faults.Choose()
	if err != nil {
		return err
	}
	dryRuns := map[int]cluster.Cluster{}
	for nodes := o.MinNodes; nodes <= o.MaxNodes; nodes++ {
		dryRuns[nodes] = e.dryRun(cmd.Context(), nodes, raftnode.System{})
	}
	faults, left, err := chosen.On(dryRuns[o.MaxNodes])
	if err != nil {
		return err
	}
	real := sweep.Real{
		Environment: e.name, MinNodes: o.MinNodes, MaxNodes: o.MaxNodes, Faults: faults, Ops: o.Ops, Workload: o.Workload,
		DryRun: func(nodes int) cluster.Cluster { return dryRuns[nodes] },
	}
	s := series.Series{
		Environment: e.name, Choose: func(seed uint64) series.Choice {
			run := real.Draw(seed)
			return series.Choice{Options: run.Options, Arguments: run.Arguments()}
		},
		First: o.First, Seeds: o.Seeds, Workers: max(1, o.Workers), Budget: o.Budget, KeepGoing: o.KeepGoing,
	}
	t := f.app.terminal(cli.HumanOutput(f.json))
	if s.Program, err = os.Executable(); err != nil {
		return fmt.Errorf("locate the coup executable: %w", err)
	}
	if f.failedFirst {
		if s.Again, err = series.Failed(filepath.Join(f.results, "runs"), e.name); err != nil {
			return err
		}
	}
	begun := time.Now()
	if s.Results, err = report.CreateSeries(filepath.Join(f.results, "runs"), "sweep", begun); err != nil {
		return cli.Usage(err)
	}
	t.Printf("%s  first seed %s\n", t.Paint(terminal.Bold, cmd.CommandPath()), t.Paint(terminal.Bold, fmt.Sprint(o.First)))
	f.FaultList = chosen.List
	t.Wrapf("%s", f.Describe()+"; on "+e.name)
	printSkipped(t, left)
	if len(s.Again) > 0 {
		t.Wrapf("starting with the seeds that did not pass last time: %s", strings.Trim(fmt.Sprint(s.Again), "[]"))
	}
	stopCtx, killCtx, release := terminal.Interrupts(cmd.Context(), t)
	defer release()
	s.SoFar = func(r series.Report) {
		r.Verdict, r.Took = checker.Worst(r.Verdict, checker.Inconclusive), time.Since(begun)
		page := r.Page(f.about(begun), s.Results)
		page.Notes = []string{notEnded}
		_ = page.Write(s.Results) // it is written again at the end
	}
	s.SoFar(series.Report{Environment: e.name, First: o.First})
	all := s.Run(stopCtx, killCtx, func(done int, r series.Run) {
		t.Printf("%s", f.app.seriesLine(r, time.Since(begun), done))
	})
	unwritten := errors.Join(report.WriteJSON(filepath.Join(s.Results, series.FileReport), all),
		all.Page(f.about(begun), s.Results).Write(s.Results))
	_ = web.WriteIndex(f.results)
	if f.record != nil {
		f.record.Series, f.record.Ended = &all, stopCtx.Err() == nil && len(all.Runs) >= f.record.Seeds
		unwritten = errors.Join(unwritten, f.record.Write(f.results))
	}
	if !f.json {
		printSeries(t, all, s.Results)
	}
	if f.write != "" {
		unwritten = errors.Join(unwritten, all.Write(f.write, strings.Join(lineOf(cmd), " ")))
	}
	return cli.Finish(all.Verdict, unwritten, f.json, all)
}

// printSeries prints the result of a sweep on real nodes.
func printSeries(t *terminal.Terminal, r series.Report, dir string) {
	t.Printf("\n%s\n  %s\n\n", t.Table(r.Kinds()), r.Summary())
	color := terminal.Green
	if r.Verdict != checker.Pass {
		color = terminal.Red
	}
	t.Printf("%s\n\n  report  %s\n", t.Paint(color, strings.ToUpper(string(r.Verdict))), terminal.RelativePath(report.Page(dir)))
}

// seriesLine formats the result of one finished run.
func (a *app) seriesLine(r series.Run, since time.Duration, done int) string {
	text := fmt.Sprintf("  %8s  run %-4d seed %-10d %-13s nodes %d  %7s ok  faults %d\n",
		since.Round(time.Second), done, r.Seed, r.Verdict, r.Nodes, format.Count(r.OK), r.Faults)
	for _, reason := range r.Reasons {
		text += fmt.Sprintf("            %s, %s: %s\n", reason.Verdict, reason.Checker, reason.Text)
	}
	if r.Dir != "" {
		text += fmt.Sprintf("            %s\n            %s\n", terminal.RelativePath(r.Dir), a.program.Command(r.Repeat))
	}
	return text
}
