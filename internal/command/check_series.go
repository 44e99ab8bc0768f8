package command

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"coup/checker"
	"coup/internal/campaign/batch"
	"coup/internal/campaign/search"
	"coup/internal/campaign/series"
	"coup/internal/campaign/soak"
	"coup/internal/command/cli"
	"coup/internal/command/terminal"
	"coup/internal/command/testbed"
	"coup/internal/format"
	"coup/internal/judge/outcome"
	"coup/internal/results/archive"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
)

// A checkedTest is a stored test that has been judged again.
type checkedTest struct {
	outcome.Outcome
	output any // for --json, in the format of the command that ran the test
}

// isBatchOrSweep reports whether dir is the directory of a batch or a sweep.
func isBatchOrSweep(dir string) bool {
	return cli.Exists(filepath.Join(dir, report.FileSeries)) && !search.Exists(dir) && !soak.Exists(dir)
}

// checkSeries checks a batch or a sweep again, and prints the outcome of each of its parts.
func (a *app) checkSeries(parent context.Context, dir string, asJSON bool) error {
	t := a.terminal(cli.HumanOutput(asJSON))
	stopCtx, _, release := terminal.Interrupts(parent, t)
	defer release()
	checked, err := checkBatchOrSweep(stopCtx, dir)
	if err != nil {
		return fmt.Errorf("check %s: %w", terminal.RelativePath(dir), err)
	}
	t.List(format.Texts(checked.Rows(), format.Readable))
	t.Printf("\n%s", t.Headline(checked.Verdict, checked.Meaning()))
	t.Wrapf("Parts whose records were not kept have their stored verdicts.")
	return cli.Finish(checked.Verdict, nil, asJSON, checked.output)
}

func checkBatchOrSweep(ctx context.Context, dir string) (checkedTest, error) {
	dir, err := filepath.EvalSymlinks(dir) // the parts of merged shards are outside it
	if err != nil {
		return checkedTest{}, err
	}
	if !cli.Exists(filepath.Join(dir, batch.FileReport)) {
		return checkSweep(ctx, dir)
	}
	r, err := batch.Check(dir, func(cell string) (outcome.Outcome, error) { return checkCell(ctx, cell) })
	return checkedTest{r.Outcome(), r}, err
}

func checkSweep(ctx context.Context, dir string) (checkedTest, error) {
	if cli.Exists(filepath.Join(dir, series.FileReport)) && archive.At(dir).Environment != testbed.Simulator {
		r, err := series.Check(dir, func(run string) (checker.Report, error) { return checkRun(ctx, run) })
		return checkedTest{r.Outcome(), r}, err
	}
	stored, err := rundir.LoadVerdict(dir) // it has kept no runs
	whole := outcome.Combine(true, outcome.Outcome{Name: "stored verdict", Report: stored})
	whole.Stats = stored.Stats
	return checkedTest{whole, resultOf(dir, stored)}, err
}

// checkCell checks the test of a cell.
func checkCell(ctx context.Context, dir string) (outcome.Outcome, error) {
	dir, err := filepath.Abs(dir)
	switch {
	case err != nil:
		return outcome.Outcome{}, err
	case soak.Exists(dir):
		soaked, err := soak.Check(ctx, dir)
		return soaked.Outcome(), unlessUnwritten(err)
	case search.Exists(dir):
		result, err := search.Check(ctx, dir)
		return result.Outcome(), err
	case isBatchOrSweep(dir):
		checked, err := checkSweep(ctx, dir)
		return checked.Outcome, err
	}
	checked, err := checkRun(ctx, dir)
	return outcome.OfRun(dir, checked), err
}

func checkRun(ctx context.Context, dir string) (checker.Report, error) {
	cli.ConserveMemory(dir)
	checked, err := report.Check(ctx, dir)
	return checked, unlessUnwritten(err)
}

// unlessUnwritten drops an error that leaves the verdict valid.
func unlessUnwritten(err error) error {
	if _, valid := errors.AsType[*rundir.UnwrittenError](err); valid {
		return nil
	}
	return err
}
