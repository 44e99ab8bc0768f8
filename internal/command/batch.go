package command

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"coup/internal/campaign/batch"
	"coup/internal/campaign/shard"
	"coup/internal/command/cli"
	"coup/internal/command/launch"
	"coup/internal/command/terminal"
	"coup/internal/format"
	"coup/internal/format/columns"
	"coup/internal/results/report"
	"coup/internal/run/runner"
)

// batchFlags holds the flags of `coup batch`.
type batchFlags struct {
	app     *app
	profile string
	budget  time.Duration
	results string
	shard   string
	resume  string
	print   bool
	json    bool
	adapted batch.Adaptation
}

func (a *app) newBatch() *cobra.Command {
	f := batchFlags{app: a, results: runner.Defaults().Results}
	cmd := &cobra.Command{
		Use:   "batch",
		Short: "Run a profile of many tests within a time budget",
		Long: `Run the commands of a profile one after another, within a time budget that includes checking, and
write a single report. Each command is called a cell. The built-in profiles are pr (for a pull
request), nightly, soak (for days) and campaign (for real products). To write your own, start from
the output of --print.

The batch first replays the open and known failures of the results directory, to notice fixes. It
then runs every cell, and minimizes new failures if time remains. A profile file also gets a cell for
each script in the directory coup-regressions. The exit code is that of the most severe verdict, apart
from failures that are listed as known.`,
		Example: `  coup batch --profile pr
  coup batch --profile nightly --budget 30m
  coup batch --profile nightly --print > mine.toml`,
		Args: cli.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	flags := cmd.Flags()
	flags.StringVar(&f.profile, "profile", "pr", strings.Join(batch.Names(), ", ")+", or a TOML `file`")
	flags.DurationVar(&f.budget, "budget", 0, "total time allowed (default: the profile's budget)")
	flags.BoolVar(&f.adapted.Fit, "fit", false, "run only some cells if the budget is too short for all")
	flags.StringVar(&f.adapted.Env, "env", "", "environment of the cells that have env = \"auto\"")
	flags.StringVar(&f.results, "results", f.results, "directory for runs and the record of earlier failures")
	flags.StringVar(&f.shard, "shard", "",
		"run only this share of the cells, such as 3/8; auto or auto/8 reads the share from the CI job's environment")
	flags.StringVar(&f.resume, "resume", "",
		"resume an interrupted batch with its profile and budget: a `RUN`, or latest; auto resumes a --shard that this job "+
			"has started before")
	flags.BoolVar(&f.print, "print", false, "print the profile instead of running it")
	flags.BoolVar(&f.json, "json", false, cli.JSONUsage)
	return cmd
}

func (f *batchFlags) run(cmd *cobra.Command) error {
	before, dir, err := f.interrupted(cmd)
	if err != nil {
		return cli.Usagef("--resume: %w", err)
	}
	text, err := batch.Text(f.profile)
	if err != nil {
		return cli.Usagef("--profile: %w", err)
	}
	if f.print {
		_, err := os.Stdout.Write(text)
		return err
	}
	profile, err := batch.Read(f.profile, text)
	if err != nil {
		return cli.Usagef("--profile: %w", err)
	}
	if f.budget < 0 {
		return cli.Usagef("--budget: %v: must not be negative", f.budget)
	}
	if f.budget > 0 {
		profile.Budget = f.budget
	}
	profile.Adaptation = f.adapted
	profile.UseEnvironment()
	if !slices.Contains(batch.Names(), f.profile) { // a built-in profile means the same in every directory
		f.app.useLocalSystem(profile.Cells)
	}
	if err := f.app.checkCells(cmd.Context(), profile.Cells); err != nil {
		return cli.Usagef("--profile: %s: %w", f.profile, err)
	}
	regressions, err := profile.RegressionCells()
	if err == nil {
		err = f.app.checkCells(cmd.Context(), regressions)
	}
	if err != nil {
		return cli.Usagef("regression tests: %w", err)
	}
	profile.Cells = slices.Concat(regressions, profile.Cells)
	for _, warning := range profile.Warnings() {
		cli.Warnf("warning: %s", warning)
	}
	whole := profile.Cells
	var record *shard.Record
	if f.shard != "" {
		if record, err = f.divide(cmd, &profile); err != nil {
			return cli.Usagef("--shard: %w", err)
		}
		if record.Batch != "" {
			if before, dir, err = record.EarlierAttempt(f.results); err != nil {
				cli.Warnf("shard %s starts over, because it cannot be resumed: %v", record.Shard, err)
			}
		}
	}
	if warning := profile.Shorten(); warning != "" {
		cli.Warnf("warning: %s", warning)
	}
	if err := profile.Fits(); err != nil {
		return cli.Usagef("--budget: %w", err)
	}
	b := launch.Batch{Profile: profile, Whole: whole, Results: f.results, Dir: dir, Shard: record}
	if err := b.Begin(cmd.Context(), &f.app.Testbed, before); err != nil {
		return err
	}
	t := f.app.terminal(cli.HumanOutput(f.json))
	if dir != "" {
		t.Printf("resuming %s, with %s done\n", terminal.RelativePath(dir), format.Of(len(b.Before.Cells), "cell"))
	}
	t.Printf("%s  %s in %v, testing %s\n", t.Paint(terminal.Bold, cmd.CommandPath()+" "+f.profile),
		format.Of(len(b.Cells), "cell"), (b.Budget - b.Before.Took).Round(time.Second), format.Readable(batch.Systems(whole)))
	stopCtx, killCtx, release := terminal.Interrupts(cmd.Context(), t)
	defer release()
	begun := time.Now()
	for _, c := range b.Cells {
		if c.Missing != "" {
			t.Printf("  %8s  %-12s  %s: %s\n", "", "skipped", c.Name, c.Missing)
		}
	}
	b.OnResult = func(r batch.Result) {
		if r.AsExpected() {
			r.Name += " (known failure)"
		}
		t.Printf("  %8s  %s  %s\n", time.Since(begun).Round(time.Second),
			t.Paint(terminal.VerdictColor(string(r.Verdict)), fmt.Sprintf("%-12s", r.Verdict)), r.Name)
		if r.Sought != "" {
			t.Printf("%26s%s\n", "", t.Hanging(format.Readable(r.Sought), 26))
		}
	}
	b.OnReplay = func(r batch.Replay) {
		t.Printf("  %8s  %-12s  %s\n", "replay", r.Outcome, columns.Shorten(format.Readable(r.Title), 100))
		if r.Problem != "" {
			t.Printf("%26s%s\n", "", t.Hanging(format.Readable(r.Problem), 26))
		}
	}
	result, unwritten := b.Conclude(stopCtx, killCtx)
	printBatch(t, result, b.Dir)
	return cli.Finish(result.Verdict, unwritten, f.json, result)
}

// interrupted returns the report and directory of the batch that --resume names, if any. It also adopts that batch's
// profile and, unless --budget is given, its budget.
func (f *batchFlags) interrupted(cmd *cobra.Command) (r batch.Report, dir string, err error) {
	switch f.resume {
	case "":
		return r, "", nil
	case automatic: // see shard.Record.EarlierAttempt
		if f.shard == "" {
			err = errors.New("auto resumes a shard: add --shard, or use latest")
		}
		return r, "", err
	}
	if dir, err = batch.Find(f.results, f.resume); err != nil {
		return r, "", err
	}
	if r, err = batch.Interrupted(dir); errors.Is(err, fs.ErrNotExist) {
		return r, "", fmt.Errorf("there is no batch %s: see `coup runs`", format.Quote(f.resume))
	}
	if err != nil {
		return r, "", fmt.Errorf("%s cannot be resumed: %w", terminal.RelativePath(dir), err)
	}
	if !cmd.Flags().Changed("profile") {
		f.profile = r.Profile
	} else if f.profile != r.Profile {
		return r, "", fmt.Errorf("%s cannot be resumed: it used the profile %s", terminal.RelativePath(dir), r.Profile)
	}
	if !cmd.Flags().Changed("budget") {
		f.budget = r.Budget
	}
	if f.adapted != (batch.Adaptation{}) && f.adapted != r.Adaptation {
		return r, "", errors.New("a resumed batch keeps its original settings: omit --env and --fit")
	}
	f.adapted = r.Adaptation
	return r, dir, nil
}

// divide reduces the profile to this shard's cells, and records in the results directory that the shard has started.
func (f *batchFlags) divide(cmd *cobra.Command, p *batch.Profile) (*shard.Record, error) {
	record, from, err := shard.NewRecord(divided(cmd).Args(), f.shard, len(p.Cells), "cells")
	if err != nil {
		return nil, err
	}
	p.Cells = record.Share(p.Cells, from)
	if f.resume == automatic {
		return record, record.Resume(f.results, os.Getenv)
	}
	return record, record.Begin(f.results, os.Getenv)
}

// printBatch prints the verdict of a batch, and the cells that failed or did not run.
func printBatch(t *terminal.Terminal, r batch.Report, dir string) {
	a := r.Answers(dir)
	if a.Failure == nil {
		a.Headline = r.Outcome().Meaning()
	}
	t.Printf("\n")
	t.Answers(dir, a)
	t.Printf("\n")
	t.Wrapf("%s", format.Readable(r.Line()))
	for _, c := range r.Broken() {
		t.Printf("  - %s\n",
			t.Hanging(fmt.Sprintf("%s: %s", c.Name, firstSentence(strings.Join(c.Reasons[:min(1, len(c.Reasons))], ""))), 4))
	}
	for _, reason := range r.Unresolved {
		t.Printf("  - %s\n", t.Hanging(format.Readable(reason.Text), 4))
	}
	for _, c := range r.Undone {
		t.Printf("  - %s\n", t.Hanging(c.Name+": not run", 4))
	}
	if o := r.Overview; o != nil && len(o.Failures) > 0 {
		t.Printf("\n  Failures: %s\n", o.Counts())
		for _, f := range o.Failures {
			text := strings.TrimSpace(fmt.Sprint(f.System, ": ", cmp.Or(f.Signature, f.Title), " ", f.Known))
			if t.Printf("  %-7s %s\n", f.State, t.Hanging(format.Readable(text), 10)); f.Urgent() && f.Command != "" &&
				(a.Failure == nil || f.Command != a.Failure.Command) {
				t.Printf("%10s%s\n", "", format.Visible(t.Program.Command(f.Command)))
			}
		}
	}
	for _, warning := range r.Warnings {
		cli.Warnf("warning: %s", warning)
	}
	t.Printf("\n  report  %s\n", terminal.RelativePath(report.Page(dir)))
}
