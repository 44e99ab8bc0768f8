package command

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster/memory"
	"coup/internal/campaign/exactreplay"
	"coup/internal/campaign/replay"
	"coup/internal/command/cli"
	"coup/internal/command/terminal"
	"coup/internal/judge/recurrence"
	"coup/internal/run/runner"
)

// loadTest loads a run that couptest.Simulate wrote. It returns nil for any other run.
func (f *replayFlags) loadTest(ctx context.Context, dir string) (*exactreplay.Recording, error) {
	if !exactreplay.IsSimulated(dir) {
		return nil, nil
	}
	if f.Environment != "" && f.Environment != memory.Name {
		return nil, cli.Usagef("--env: the nodes of %s are simulated by a Go test: omit the flag", terminal.RelativePath(dir))
	}
	if f.seed != "" {
		return nil, cli.Usagef("--seed: %s is a run of a Go test: try other seeds with coup sweep PACKAGE",
			terminal.RelativePath(dir))
	}
	scratch, err := f.MakeTemporaryDir()
	if err != nil {
		return nil, err
	}
	t := f.app.terminal(cli.HumanOutput(f.json))
	load, why := exactreplay.Load, "This run came from go test"
	if f.CurrentBuild {
		load, why = exactreplay.LoadCurrent, "--git-bisect tests the current commit"
	}
	recording, err := load(ctx, dir, scratch, func(test exactreplay.Test) {
		t.Wrapf("%s, so the tests in %s are built from their current source. %s", why,
			terminal.RelativePath(test.Dir), firstBuildNote)
	})
	if err != nil {
		return nil, cli.Usagef("%s cannot be replayed: %w", terminal.RelativePath(dir), err)
	}
	warnInexact(t, recording.Order.Test)
	recording.Order.Results, err = filepath.Abs(f.Options.Results)
	return recording, err
}

// replayTest replays a run that couptest.Simulate wrote. A replay that does not reproduce the run never passes.
func (f *replayFlags) replayTest(cmd *cobra.Command, recording *exactreplay.Recording) error {
	t := f.app.terminal(cli.HumanOutput(f.json))
	ctx, _, release := terminal.Interrupts(cmd.Context(), t)
	defer release()
	t.Printf("%s  seed %s\n", t.Paint(terminal.Bold, cmd.CommandPath()),
		t.Paint(terminal.Bold, fmt.Sprint(recording.Order.Seed)))
	done, difference, err := recording.Replay(ctx)
	if err != nil {
		return err
	}
	if done.Failed() {
		t.Printf("%s", seedSummary(t, done))
	}
	if f.json {
		if err := printTestReplay(ctx, done, difference == ""); err != nil {
			return err
		}
	}
	switch {
	case difference != "":
		return notReproduced(t, done, difference)
	case recording.Exact:
		t.Printf("\nReproduced: the history is identical to the recorded one.\n")
	default:
		t.Printf("\nReproduced: the same checker fails, with a different history.\n")
	}
	return cli.ExitCode(done.Verdict.ExitCode())
}

// printTestReplay prints the output of --json.
func printTestReplay(ctx context.Context, done exactreplay.Outcome, reproduced bool) (err error) {
	var result replay.Result
	if result.Conclusion, err = replay.ConclusionOfTest(ctx, done); err != nil {
		return err
	}
	if reproduced {
		result.Match = recurrence.Same
	} else if done.Failed() {
		result.Match = recurrence.Different
	}
	return cli.PrintJSON(replayResultOf(result))
}

func notReproduced(t *terminal.Terminal, done exactreplay.Outcome, difference string) error {
	t.Printf("\n%s\n", t.Paint(terminal.Bold, "The run was not reproduced."))
	t.Wrapf("%s", difference)
	return cli.ExitCode(record.Worst(done.Verdict, record.Inconclusive).ExitCode())
}

// exactly returns a recording of the same failure that replays exactly, if that is possible. A run of plain "go test"
// must first be reproduced with the patched runtime.
func (f *replayFlags) exactly(ctx context.Context, r *exactreplay.Recording) (*exactreplay.Recording, error) {
	if r == nil || r.Exact || r.Order.Test.Inexact != "" {
		return r, nil
	}
	done, difference, err := r.Replay(ctx)
	if err != nil {
		return nil, err
	}
	if difference != "" {
		return nil, notReproduced(f.app.terminal(cli.HumanOutput(f.json)), done, difference)
	}
	again, err := exactreplay.Load(ctx, filepath.Dir(done.Report), f.TemporaryDir, func(exactreplay.Test) {})
	if err == nil {
		again.Order.Results = r.Order.Results
	}
	return again, err
}

// gitBisectTest is --git-bisect for a run that couptest.Simulate wrote. Other code has another history, so only the
// failure is compared.
func (f *replayFlags) gitBisectTest(cmd *cobra.Command, test *exactreplay.Recording, target checker.Failure) error {
	play := func(replay.Script) (runner.Conclusion, error) {
		done, _, err := test.Replay(cmd.Context())
		if err != nil {
			return runner.Conclusion{}, err
		}
		return replay.ConclusionOfTest(cmd.Context(), done)
	}
	result, err := replay.Exact(target).Try(replay.Trial{Change: recurrence.AnotherBuild}, play)
	if err != nil {
		return err
	}
	f.app.terminal(cli.HumanOutput(f.json)).Wrapf("%s", result)
	if f.json {
		if err := cli.PrintJSON(replayResultOf(result)); err != nil {
			return err
		}
	}
	return exitWith(result.GitBisectCode())
}
