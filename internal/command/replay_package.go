package command

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"coup/checker"
	"coup/cluster/memory"
	"coup/internal/cli"
	"coup/internal/exact"
	"coup/internal/report"
	"coup/internal/runner"
	"coup/internal/terminal"
	"coup/nemesis"
)

// loadTest finds the test that did a run, and how to do it again. It is nil for all other runs.
func (f *replayFlags) loadTest(dir string) (*exact.Order, error) {
	text, err := os.ReadFile(filepath.Join(dir, exact.File))
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	order, options := new(exact.Order), runner.Options{}
	info, _, other := report.LoadFaults(dir)
	if err = errors.Join(err, other); err == nil {
		err = errors.Join(json.Unmarshal(text, &order.Test), json.Unmarshal(info.Options, &options))
	}
	if err == nil && info.Program == nil {
		err = errors.New("it does not say which program did it")
	}
	if err == nil {
		order.Test.Program, err = info.Program.Again(dir, f.temporary)
	}
	if err == nil && f.environment != "" && f.environment != memory.Name {
		err = fmt.Errorf("its nodes are functions of a test: leave --env out")
	}
	if err != nil {
		return nil, cli.Usagef("%s cannot be done again: %w", terminal.RelativePath(dir), err)
	}
	order.Seed, order.Schedule = info.Seed, options.Schedule
	order.Results, err = filepath.Abs(f.options.Results)
	return order, err
}

// doAgain does a run again that a test did.
func (f *replayFlags) doAgain(cmd *cobra.Command, order *exact.Order) error {
	t := f.app.terminal(os.Stdout)
	ctx, _, release := terminal.Interrupts(cmd.Context(), t)
	defer release()
	t.Printf("%s  seed %s\n", t.Paint(terminal.Bold, cmd.CommandPath()), t.Paint(terminal.Bold, fmt.Sprint(order.Seed)))
	done, err := order.Test.Do(ctx, *order)
	if err == nil && done.Error != "" {
		err = errors.New(done.Error)
	}
	if err != nil {
		return err
	}
	t.Printf("%s", seedSummary(t, done))
	if done.Verdict == checker.Pass {
		return nil
	}
	return cli.ExitCode(done.Verdict.ExitCode())
}

// partly does a run again with a part of its faults, for a bisection.
func partly(ctx context.Context, order exact.Order, part []nemesis.Planned) (checker.Report, string, error) {
	order.Schedule = part
	done, err := order.Test.Do(ctx, order)
	if err == nil && done.Error != "" {
		err = errors.New(done.Error)
	}
	dir := ""
	if done.Report != "" && failed(done.Verdict) {
		dir = filepath.Dir(done.Report)
	}
	return checker.Report{Verdict: done.Verdict, Reasons: done.Reasons}, dir, err
}
