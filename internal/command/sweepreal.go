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
	"coup/internal/format"
	"coup/internal/report"
	"coup/internal/series"
	"coup/internal/web"
	"coup/raftlab/sweep"
	"coup/systems/raftnode"
)

// realOps is how many operations a run on real nodes asks for when nobody says: it then lasts one or two minutes.
const realOps = 9000

// simulatorOnly are the flags of a sweep that mean nothing on real nodes, and realOnly those that mean nothing
// elsewhere.
var (
	simulatorOnly = []string{"store", "only"}
	realOnly      = []string{"write", "failed-first"}
)

// onRealNodes does the sweep there.
func (f *sweepFlags) onRealNodes(cmd *cobra.Command) error {
	for _, flag := range simulatorOnly {
		if cmd.Flags().Changed(flag) {
			return misuse("--%s: it is for --env sim", flag)
		}
	}
	if err := sound(cmd, f.environment); err != nil {
		return err
	}
	e, err := chooseEnvironment(cmd.Context(), f.environment)
	if err != nil {
		return err
	}
	if err := e.real("a sweep with --env " + f.environment); err != nil {
		return err
	}
	if !cmd.Flags().Changed("ops") {
		f.options.Ops = realOps
	}
	if !cmd.Flags().Changed("nodes") {
		f.nodes = "3-5"
	}
	o := &f.options
	if err := f.count(); err != nil {
		return err
	}
	if err := f.divide(cmd, false); err != nil {
		return err
	}
	chosen, err := f.choose.choose()
	if err != nil {
		return err
	}
	dryRuns := map[int]cluster.Cluster{}
	for nodes := o.MinNodes; nodes <= o.MaxNodes; nodes++ {
		dryRuns[nodes] = e.dryRun(cmd.Context(), nodes, raftnode.System{})
	}
	faults, left, err := chosen.on(dryRuns[o.MaxNodes])
	if err != nil {
		return err
	}
	real := sweep.Real{
		Environment: e.name, MinNodes: o.MinNodes, MaxNodes: o.MaxNodes, Faults: faults, Ops: o.Ops, Workload: o.Workload,
		DryRun: func(nodes int) cluster.Cluster { return dryRuns[nodes] },
	}
	s := series.Series{
		Environment: e.name, Draw: func(seed uint64) series.Drawn {
			run := real.Draw(seed)
			return series.Drawn{Options: run.Options, Arguments: run.Arguments()}
		},
		First: o.First, Seeds: o.Seeds, Workers: max(1, o.Workers), Budget: o.Budget, KeepGoing: o.KeepGoing,
	}
	t := newTerminal(forPeople(f.json))
	if s.Program, err = os.Executable(); err != nil {
		return fmt.Errorf("find this program: %w", err)
	}
	if f.failedFirst {
		if s.Again, err = series.Failed(filepath.Join(f.results, "runs"), e.name); err != nil {
			return err
		}
	}
	begun := time.Now()
	if s.Results, err = report.CreateSeries(filepath.Join(f.results, "runs"), "sweep", begun); err != nil {
		return &usageError{err}
	}
	t.Printf("%s  first seed %s\n", t.paint(bold, cmd.CommandPath()), t.paint(bold, fmt.Sprint(o.First)))
	f.faults = chosen.list
	t.say("%s", f.describe()+"; on "+e.name)
	t.leftOut(left)
	if len(s.Again) > 0 {
		t.say("first the seeds that did not pass last time: %s", strings.Trim(fmt.Sprint(s.Again), "[]"))
	}
	stopCtx, killCtx, release := interrupts(cmd.Context(), t)
	defer release()
	s.SoFar = func(r series.Report) {
		r.Verdict, r.Took = checker.Worst(r.Verdict, checker.Inconclusive), time.Since(begun)
		page := seriesPage(r, f.about(begun), s.Results)
		page.Notes = []string{notEnded}
		_ = page.Write(s.Results) // at the end it is written again
	}
	s.SoFar(series.Report{Environment: e.name, First: o.First})
	all := s.Run(stopCtx, killCtx, func(done int, r series.Run) {
		t.Printf("%s", seriesLine(r, time.Since(begun), done))
	})
	unwritten := errors.Join(report.WriteJSON(filepath.Join(s.Results, series.FileReport), all),
		seriesPage(all, f.about(begun), s.Results).Write(s.Results))
	_ = web.WriteIndex(f.results)
	if f.record != nil {
		f.record.Series, f.record.Ended = &all, stopCtx.Err() == nil && len(all.Runs) >= f.record.Seeds
		unwritten = errors.Join(unwritten, f.record.Write(f.results))
	}
	if !f.json {
		t.series(all, s.Results)
	}
	if f.write != "" {
		unwritten = errors.Join(unwritten, all.Write(f.write, strings.Join(lineOf(cmd), " ")))
	}
	return ended(all.Verdict, unwritten, f.json, all)
}

// series tells what came of all.
func (t *terminal) series(r series.Report, dir string) {
	t.Printf("\n%s\n  %s\n\n", t.table(r.Kinds()), r.Summary())
	colour := green
	if r.Verdict != checker.Pass {
		colour = red
	}
	t.Printf("%s\n\n  report  %s\n", t.paint(colour, strings.ToUpper(string(r.Verdict))), relative(report.Page(dir)))
}

// line tells of a run that has ended.
func seriesLine(r series.Run, since time.Duration, done int) string {
	text := fmt.Sprintf("  %8s  run %-4d seed %-10d %-13s %d nodes  %7s ok  %2d faults\n",
		since.Round(time.Second), done, r.Seed, r.Verdict, r.Nodes, format.Count(r.OK), r.Faults)
	for _, reason := range r.Reasons {
		text += fmt.Sprintf("            %s, %s: %s\n", reason.Verdict, reason.Checker, reason.Text)
	}
	if r.Dir != "" {
		text += fmt.Sprintf("            %s\n            %s\n", relative(r.Dir), pasted(r.Repeat))
	}
	return text
}
