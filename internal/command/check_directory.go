package command

import (
	"context"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"coup/checker"
	"coup/internal/campaign/batch"
	"coup/internal/campaign/series"
	"coup/internal/campaign/soak"
	"coup/internal/command/cli"
	"coup/internal/format"
	"coup/internal/judge/historyfile"
	"coup/internal/judge/outcome"
	"coup/internal/present/terminal"
	"coup/internal/run/rundir"
)

// checkDirectory checks all history files and runs below a directory, and prints one row for each.
func (a *app) checkDirectory(cmd *cobra.Command, dir string, options checker.Options) error {
	dir, err := filepath.EvalSymlinks(dir) // such as Jepsen's store/latest
	if err != nil {
		return cli.Usage(err)
	}
	t := a.terminal(os.Stdout)
	stopCtx, _, release := terminal.Interrupts(cmd.Context(), t)
	defer release()
	rows := [][]string{{"history", "operations", "verdict", ""}}
	var parts []outcome.Outcome
	var scopes []*checker.Scope // of the history files
	enter := func(path string, report checker.Report) {
		if !cli.IsRun(path) && !soak.Exists(path) && !isBatchOrSweep(path) {
			scopes = append(scopes, report.Scope)
		}
		why := ""
		if len(report.Reasons) > 0 {
			why = terminal.Shorten(report.Reasons[0].Text, 80)
		}
		name, err := filepath.Rel(dir, path)
		if err != nil {
			name = path
		}
		rows = append(rows, []string{name, format.Count(report.Stats.Invoked), string(report.Verdict), why})
		part := outcome.Of(name, report.Verdict)
		part.Reasons = report.Reasons
		parts = append(parts, part)
	}
	rest, err := historyfile.CheckAll(stopCtx, dir, options, checkIfSeries, enter)
	if err != nil {
		return err
	}
	if len(parts)+len(rest.Unchecked) == 0 {
		return cli.Usagef("%s is not a run directory and contains no history (.edn, .jsonl, .json, .txt or .log)",
			terminal.RelativePath(dir))
	}
	if len(scopes) > 0 {
		warnInapplicable(options, scopes...)
	}
	if len(scopes) < len(parts) {
		for _, text := range historyFlags(cmd) {
			a.warnf("%s", text)
		}
	}
	t.Printf("%s", t.Table(rows))
	if len(rest.Others) > 0 {
		t.Printf("\n%s", t.Paragraph("No history: "+strings.Join(rest.Others, ", ")))
	}
	for _, damage := range rest.Unchecked {
		t.Printf("\n%s", t.Paragraph("Not checked: "+damage))
	}
	whole := outcome.Combine(len(rest.Unchecked) == 0, parts...)
	t.Printf("\n%s", t.Headline(whole.Verdict, whole.Meaning()))
	return cli.Finish(whole.Verdict, nil, false, nil)
}

// checkIfSeries is a historyfile.CheckSeries.
func checkIfSeries(ctx context.Context, dir string) (r checker.Report, found bool, err error) {
	hasParts := cli.Exists(filepath.Join(dir, batch.FileReport)) || cli.Exists(filepath.Join(dir, series.FileReport))
	if hasParts && isBatchOrSweep(dir) || rundir.IsSimulatedSweep(dir) {
		checked, err := checkBatchOrSweep(ctx, dir)
		checked.Reasons = checked.DecisiveReasons()
		return checked.Report, true, err
	}
	if !soak.Exists(dir) {
		return r, false, nil
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return r, true, err
	}
	soaked, err := soak.Check(ctx, dir)
	r.Verdict, r.Reasons, r.Stats.Invoked = soaked.Verdict, soaked.Reasons, soaked.Ops
	return r, true, err
}
