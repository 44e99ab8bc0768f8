package command

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/campaign/batch"
	"coup/internal/campaign/search"
	"coup/internal/campaign/series"
	"coup/internal/campaign/soak"
	"coup/internal/command/cli"
	"coup/internal/command/historyfile"
	"coup/internal/command/terminal"
	"coup/internal/format"
	"coup/internal/format/columns"
	"coup/internal/judge/outcome"
	"coup/internal/results/failurerecord"
	"coup/internal/results/rundir"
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
	var scopes []*record.Scope // of the history files
	enter := func(path string, report checker.Report) {
		if !cli.IsRun(path) && !soak.Exists(path) && !isBatchOrSweep(path) && !search.Exists(path) {
			scopes = append(scopes, report.Scope)
		}
		why := ""
		if len(report.Reasons) > 0 {
			why = columns.Shorten(report.Reasons[0].Text, 80)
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
	walk := seriesWalk{searches: map[string]checker.Report{}, omitted: map[string]bool{}}
	rest, err := historyfile.CheckAll(stopCtx, dir, options, walk.check, enter)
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

// A seriesWalk finds the tests with several runs in a tree of directories, which it must visit from the top down.
type seriesWalk struct {
	searches map[string]checker.Report // by directory
	omitted  map[string]bool           // directories of runs that are not tests by themselves
}

// check is a historyfile.CheckSeries.
func (w seriesWalk) check(ctx context.Context, dir string) (r checker.Report, found bool, err error) {
	if r, found = w.searches[dir]; found {
		return r, true, nil
	}
	if w.omitted[dir] {
		return r, false, fs.SkipDir
	}
	if r, found, err = checkIfSeries(ctx, dir); found {
		return r, true, err
	}
	// The reproducers of a record are copies, and may have been listed or fixed.
	if cli.Exists(filepath.Join(dir, failurerecord.File)) {
		w.omitted[filepath.Join(dir, failurerecord.DirEvidence)] = true
	}
	w.checkSearchesIn(ctx, dir)
	return r, false, nil
}

// checkSearchesIn checks the searches in dir before the walk reaches their clusters, which are stored next to them. If
// a search cannot be checked, its clusters count by themselves.
func (w seriesWalk) checkSearchesIn(ctx context.Context, dir string) {
	entries, _ := os.ReadDir(dir) // the walk reports errors
	for _, entry := range entries {
		path := filepath.Join(dir, entry.Name())
		if !entry.IsDir() || !search.Exists(path) {
			continue
		}
		result, err := search.Check(ctx, path)
		if err != nil {
			continue
		}
		w.searches[path] = result.Report
		for _, c := range result.Clusters {
			w.omitted[c.Dir] = true
		}
	}
}

// checkIfSeries checks the soak, sweep or batch in a directory, if there is one.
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
