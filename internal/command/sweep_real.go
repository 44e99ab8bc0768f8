package command

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"coup/internal/campaign/search"
	"coup/internal/campaign/series"
	"coup/internal/command/cli"
	"coup/internal/command/launch"
	"coup/internal/command/terminal"
	"coup/internal/command/testbed"
	"coup/internal/format"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
	"coup/internal/spec"
)

// onRealNodes runs the sweep on real nodes.
func (f *sweepFlags) onRealNodes(cmd *cobra.Command) error {
	if flag := specOf(cmd).First(spec.NeedsSimulator); flag != "" {
		return cli.Usagef("--%s applies only to --env sim", flag)
	}
	if e, err := f.app.FindEnvironment(f.environment); err == nil && !canSweep(e) {
		return cli.Usagef("--env %s: a sweep starts its own nodes: use %s, or test existing nodes with coup run",
			e.Name, testbed.Names(canSweep))
	}
	if f.knownFile != "" {
		if _, err := search.ReadKnown(f.knownFile); err != nil {
			return cli.Usagef("--known: %w", err)
		}
	}
	plan := f.planSystem
	if f.ofRaftnode() {
		plan = f.planRaftnode
	}
	p, err := plan(cmd)
	if err == nil {
		err = f.divide(cmd, false)
	}
	if err != nil {
		return err
	}
	o, t := f.Options, f.app.terminal(cli.HumanOutput(f.json))
	s := launch.Sweep{Series: p.Series, Root: f.results, FailedFirst: f.failedFirst, Shard: f.record}
	s.First, s.Seeds, s.Workers, s.Budget, s.KeepGoing = o.First, o.Seeds, o.Workers, o.Budget, o.KeepGoing
	f.environment = s.Environment
	s.Settings = specOf(cmd).Only(spec.Configuration | spec.Conditions).Key()
	begun := time.Now()
	if err := s.Begin(begun); err != nil {
		return err
	}
	s.KnownFile, s.SoFar = f.knownFile, f.rememberFailures(cmd, s.Results)
	f.printTitle(t, cmd)
	t.Wrapf("%s: %s; on %s", p.name, f.Describe(), s.Environment)
	p.printLimits(t)
	if len(s.Again) > 0 {
		t.Wrapf("starting with the seeds that did not pass last time: %s", strings.Trim(fmt.Sprint(s.Again), "[]"))
	}
	stopCtx, killCtx, release := terminal.Interrupts(cmd.Context(), t)
	defer release()
	about := func() rundir.Info { return f.about(cmd, begun) }
	all, unwritten := s.Conclude(stopCtx, killCtx, about, func(done int, r series.Run) {
		t.Printf("%s", f.app.seriesLine(r, time.Since(begun), done))
	})
	f.rememberSweep(cmd, s.Results, all.AddTo)
	if !f.json {
		printSeries(t, all, s.Results)
	}
	if f.write != "" {
		unwritten = errors.Join(unwritten, all.Write(f.write, specOf(cmd).Line(cmd.CommandPath())))
	}
	return cli.Finish(all.Verdict, unwritten, f.json, all)
}

// printSeries prints the result of a sweep on real nodes.
func printSeries(t *terminal.Terminal, r series.Report, dir string) {
	t.Printf("\n%s\n  %s\n\n", t.Table(r.Kinds()), r.Summary())
	t.Answers(dir, r.Answers(dir))
	t.Printf("\n  report  %s\n", terminal.RelativePath(report.Page(dir)))
}

// seriesLine formats the result of one finished run.
func (a *app) seriesLine(r series.Run, since time.Duration, done int) string {
	nodes := ""
	if r.Nodes > 0 { // 0 if it is unknown
		nodes = fmt.Sprint("nodes ", r.Nodes)
	}
	text := fmt.Sprintf("  %8s  run %-4d seed %-10d %-13s %s  %7s ok  faults %d\n",
		since.Round(time.Second), done, r.Seed, r.Verdict, nodes, format.Count(r.OK), r.Faults)
	for _, reason := range r.Reasons {
		text += fmt.Sprintf("            %s, %s: %s\n", reason.Verdict, reason.Checker, reason.Text)
	}
	if r.Dir != "" {
		text += fmt.Sprintf("            %s\n            %s\n", terminal.RelativePath(r.Dir), a.program.Command(r.Repeat))
	}
	return text
}
