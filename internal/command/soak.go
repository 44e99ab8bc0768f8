package command

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"coup/checker/growth"
	"coup/internal/campaign/soak"
	"coup/internal/command/cli"
	"coup/internal/command/terminal"
	"coup/internal/command/testbed"
	"coup/internal/format"
	"coup/internal/process"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
	"coup/internal/spec"
	"coup/nemesis/catalogue"
	"coup/systems"
)

// soakFaults are the faults of `coup soak` when --interval or --overlap asks for a fixed schedule.
const soakFaults = "kill-leader,isolate-leader,pause-leader,split,one-way"

// soakFlags holds the flags of `coup soak`.
type soakFlags struct {
	runFlags
	window    time.Duration
	always    []string // faults that every window includes
	resume    string   // the value of --resume
	directory string   // directory of the soak to resume; empty for a new one
	origin    soak.Origin
}

func (a *app) newSoak() *cobra.Command {
	f := soakFlags{runFlags: *a.newRunFlags(), window: time.Minute}
	o := &f.Options
	// The interval between faults must exceed --max-leadership, or no leader lasts long enough to exit.
	o.Name, o.Duration, o.MaxReign, o.Interval = "soak", 10*time.Minute, 6*time.Second, 10*time.Second
	cmd := &cobra.Command{
		Use:   "soak",
		Short: "Test one cluster for hours or days",
		Long: `Run one cluster for hours or days while nodes are killed, partitioned and paused. With raftnode, each
leader also exits after leading for --max-leadership, and is restarted shortly afterward.

The history is checked in windows, each with its own keys. The files of a window that passes are
deleted, so memory and disk use stay bounded. One verdict covers all windows, and a violation stops
the soak immediately.

Use --resume to continue a killed or interrupted soak on a new cluster. The interrupted window is
checked and then repeated. With --resume auto, a service manager can restart the same command
indefinitely: it resumes its latest soak, or starts a new one if that soak has finished.`,
		Example: `  coup soak --system coup.toml --duration 8h
  coup soak --system raftnode --duration 10m --max-leadership 10s
  coup soak --resume latest
  coup soak --duration 72h --resume auto`,
		Args: cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.soak(cmd) },
	}
	flags := cmd.Flags()
	groupFlags(cmd)
	f.bindCommon(flags, testbed.Real)
	a.bindEndpoints(flags)
	f.faults.List = catalogue.Default
	f.bindFaults(flags)
	flags.IntVar(&o.Nodes, "nodes", o.Nodes, "number of nodes")
	flags.DurationVar(&o.Duration, "duration", o.Duration, "total length of the soak")
	flags.DurationVar(&f.window, "window", f.window,
		"length of the workload in each window; the last ones share the remaining time")
	flags.DurationVar(&o.Overtime, "overtime", o.Overtime,
		"extra time that a window may take for untested faults (default: at least --window)")
	flags.DurationVar(&o.MaxReign, "max-leadership", o.MaxReign,
		"time after which a leader exits; 0 for no limit")
	flags.Float64Var(&o.Rate, "rate", o.Rate,
		"total operations per second across all clients; if set, the adaptive schedule does not vary the rate")
	flags.BoolVar(&o.StopAtViolation, "stop-at-violation", true,
		"stop at the first violation instead of at the end of the window")
	f.bindClients(flags)
	flags.DurationVar(&o.WarmUp, "warm-up", o.WarmUp, "time before the first fault of each window")
	flags.BoolVar(&o.Overlap, "overlap", false, overlapUsage)
	flags.DurationVar(&o.Interval, "interval", o.Interval, "average time from one fault to the next")
	flags.StringVar(&f.knownFile, "known", "", knownUsage)
	flags.BoolVar(&f.json, "json", false, cli.JSONUsage)
	flags.StringVar(&f.resume, "resume", "",
		"resume an unfinished soak: a `RUN`, latest, or auto to resume this command's latest soak or start a new one")
	f.bindConfiguration(flags)
	return cmd
}

func (f *soakFlags) soak(cmd *cobra.Command) error {
	t := f.runTerminal()
	why, err := f.findSoak(cmd)
	if err != nil {
		return cli.Usagef("--resume: %w", err)
	}
	prepare := f.plan
	if f.directory != "" {
		prepare = f.recorded
	}
	e, err := prepare(cmd)
	if err != nil {
		return err
	}
	if err := f.checkSearch(e); err != nil {
		return err
	}
	if f.directory == "" {
		f.origin = f.Origin(f.app.subjectOf(cmd, f.System, f.Options.System, e.Name))
	}
	if err := os.Setenv("TMPDIR", process.LastingTempDir()); err != nil {
		return err
	}
	if err := f.enter(cmd.Context(), e); err != nil {
		return err
	}
	stopCtx, killCtx, release := terminal.Interrupts(cmd.Context(), t)
	defer release()
	f.readRecord(cmd, e)
	test := f.Soak(e, nil, soak.Soak{Window: f.window, Always: f.always, Resume: f.directory, Origin: f.origin})
	watchSoak(t, &test)
	printHeader(t, cmd, f.namedOptions(), e.Why)
	f.limits(t)
	if why != "" {
		t.Wrapf("%s", why)
	}
	if f.Options.MaxReign > 0 {
		t.Wrapf("each leader exits after %v", f.Options.MaxReign)
	}
	flush := t.Detach()
	soaked, err := test.Run(stopCtx, killCtx)
	if f.useRecord(cmd, e); f.subject != nil {
		if f.resume != "" && f.resume != automatic { // its origin may lack its settings
			f.subject.Settings = append(f.subject.Settings, spec.New().With("resume", f.resume).Key()...)
		}
		f.subject = cmp.Or(f.origin.Subject, f.subject)
	}
	f.rememberRun(soaked.Dir, soaked.Whole) // first, because the output may stay blocked
	flush()
	if _, ok := errors.AsType[*rundir.UnwrittenError](err); err != nil && !ok {
		return err
	}
	printSoak(t, soaked, f.Options.Repeat)
	return cli.Finish(soaked.Verdict, err, f.json, soaked)
}

// plan parses the flags of a new soak.
func (f *soakFlags) plan(cmd *cobra.Command) (e testbed.Environment, err error) {
	if err := f.useLocalSystem(cmd); err != nil {
		return e, err
	}
	if f.Options.ActionLog {
		return e, cli.Usagef(
			"--action-log would grow without bound in a soak, and no window checks it: use coup run")
	}
	whole := f.Options.Duration
	if whole < f.window {
		return e, cli.Usagef("--duration: %v is shorter than one window of %v: increase it, or decrease --window",
			whole, f.window)
	}
	f.Options.Duration = f.window // all named faults must fit into one window
	if err := f.parse(cmd); err != nil {
		return e, ofWindow(err)
	}
	if systems.ExitPatternsOf(f.System).ReignOver == "" && !cmd.Flags().Changed("max-leadership") {
		f.Options.MaxReign = 0 // this system's leaders cannot exit on a timer
	}
	if e, err = f.app.ChooseFor(cmd.Context(), f.environment, f.System); err != nil {
		return e, err
	}
	if err := e.RequireRealNodes("soak"); err != nil {
		return e, err
	}
	if err := f.fit(cmd, e); err != nil {
		return e, ofWindow(err)
	}
	f.Options.Duration = whole
	f.Options.Repeat = f.repeat(cmd, e.Name)
	f.always = f.RotateFaults(f.chosen.Selection)
	return e, nil
}

// ofWindow rewrites an error about --duration to refer to --window, which is the duration that was validated.
func ofWindow(err error) error {
	if text, short := strings.CutPrefix(err.Error(), "--duration: "); short {
		return cli.Usagef("--window: %s", text)
	}
	return err
}

func windowLine(since time.Duration, w soak.Window) string {
	if w.Cut {
		return fmt.Sprintf("  %8s  window %-5d was interrupted after %v; it was checked and will be repeated\n", "", w.Number,
			w.Took.Round(time.Second))
	}
	if w.Stalled {
		return fmt.Sprintf("  %8s  window %-5d will be repeated, because the machine was stalled\n",
			since.Round(time.Second), w.Number)
	}
	return fmt.Sprintf("  %8s  window %-5d %-13s %9s ok  leader exits %-3d  coup %s  node %s\n",
		since.Round(time.Second), w.Number, w.Verdict, format.Count(w.OK), w.SelfExits, soak.Size(w.Memory.Suite),
		soak.Size(w.Memory.Node))
}

// printSoak prints the result of a soak, in the same form as for a run.
func printSoak(t *terminal.Terminal, r soak.Report, repeat string) {
	t.Soak(r.Dir, r.Whole, r.Growth)
	t.Printf("  %s in %v\n", format.Of(r.Judged, "window"), r.Took.Round(time.Second))
	if r.Resumed > 0 {
		t.Wrapf("The soak was resumed %s. Interrupted windows are not counted.",
			format.Of(r.Resumed, "time"))
	}
	looked := false
	for _, w := range r.Windows {
		if w.Dir == "" {
			continue
		}
		if checked, err := rundir.LoadVerdict(w.Dir); err == nil && w.Verdict == r.Verdict && !looked {
			looked = true
			t.NextSteps(w.Dir, checked)
		}
		t.Printf("  %-7s %s\n", w.Verdict, terminal.RelativePath(w.Dir))
	}
	t.Printf("  %-7s %s\n  %-7s %s\n", "report", terminal.RelativePath(report.Page(r.Dir)), "repeat", repeat)
	if soak.Resumable(r.Dir) == nil {
		resume := "coup soak --resume " + format.Quote(terminal.RelativePath(r.Dir)) + rundir.EndpointFlags(r.Endpoints)
		t.Printf("  %-7s %s\n", "resume", t.Program.Command(resume))
	}
}

// watchSoak makes a soak show its progress.
func watchSoak(t *terminal.Terminal, s *soak.Soak) {
	observer := &soaker{begun: time.Now(), t: t}
	s.Observer = observer
	s.Begun = func(at time.Time) { observer.begun = at }
	s.WindowEnded = func(w soak.Window) { t.Printf("%s", windowLine(time.Since(observer.begun), w)) }
	s.Extended = func(leak growth.Trend, more time.Duration) {
		t.Wrapf("The %s keeps growing, so the soak goes on for %s to tell a leak from a warm-up.", leak.Metric.Name(),
			format.Short(more))
	}
}

// soaker is a soak's observer. It shows a status line, and prints only the steps that fail.
type soaker struct {
	terminal.Silent
	begun time.Time
	t     *terminal.Terminal
}

// Step implements runner.Observer.
func (s *soaker) Step(step runner.Step) {
	if step.State == runner.StepFailed {
		s.t.Step(step)
	}
}

// Progress implements runner.Observer.
func (s *soaker) Progress(p runner.Progress) {
	leader := "  no leader"
	switch {
	case p.Unsaid:
		leader = ""
	case p.Leader != "":
		leader = "  " + p.Leader + " leads"
	}
	if p.Term > 0 {
		leader += fmt.Sprintf(" term %d", p.Term)
	}
	s.t.Status(time.Since(s.begun), fmt.Sprintf("%v left  %s ok  %s/s%s  %s", p.Left.Round(time.Second),
		format.Count(p.OK), terminal.Number(p.Rate), leader, p.Fault))
}
