package commands

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/command/cli"
	"coup/internal/command/terminal"
	"coup/internal/format"
	"coup/internal/run/runner"
	"coup/raftlab/scenario"
	"coup/raftlab/shrink"
	"coup/raftlab/sweep"
	"coup/systems/raftnode"
)

// shrinkFlags holds the flags of "coup shrink".
type shrinkFlags struct {
	SweepFlags
	host    Host
	json    bool
	seed    string
	hunt    int
	budget  time.Duration
	out     string
	against string
	script  string
	results string
	workers int
}

func (h Host) newShrink() *cobra.Command {
	f := shrinkFlags{host: h, Options: sweep.Options{Ops: sweep.DefaultOps}}
	cmd := &cobra.Command{
		Use:   "shrink [FILE]",
		Short: "Minimize a failing simulation or scenario",
		Long: `Minimize a failing simulator run or scenario while the same check keeps failing. The result is a
scenario that fails with the bug and passes without it. Identify a run by its seed and the flags of
coup sweep. Without --seed, coup runs seeds from --first until --hunt runs have failed, and takes the
one with the fewest events. See docs/node/shrinking.md for the method.

If no scenario reproduces the failure, as with invariants about time, coup repeats the full run and
minimizes its faults with coup bisect.

With --against, every candidate must pass on a build without the bug. This prevents the removal of
a line from causing a different failure.`,
		Example: `  coup shrink --seed 42 -o lost-write.txt
  coup shrink --first 1 --hunt 5
  coup shrink lost-write.txt`,
		Args: cli.OneArgument,
		RunE: func(cmd *cobra.Command, args []string) error { return f.run(cmd.Context(), args) },
	}
	f.define(cmd.Flags())
	return cmd
}

func (f *shrinkFlags) define(flags *pflag.FlagSet) {
	o := &f.Options
	flags.StringVar(&f.seed, "seed", "", "seed of the failing run")
	flags.StringVar(&f.First, "first", "1", "without --seed: first seed, from which seeds count up")
	flags.IntVar(&f.hunt, "hunt", 5, "without --seed: number of failing runs to choose from")
	flags.StringVar(&f.Nodes, "nodes", "3-7", "cluster size: a number, or a range to choose from at random")
	f.Faults.Bind(flags)
	flags.StringVar(&o.Workload, "workload", "",
		"workload to run: "+strings.Join(raftnode.System{}.Workloads(), ", ")+" (see coup help run)")
	flags.StringVar(&o.Store, "store", "", "storage for the nodes' logs: memory or pebble (default: memory)")
	flags.IntVar(&o.Ops, "ops", o.Ops, "approximate number of operations per run")
	flags.DurationVar(&f.budget, "budget", time.Minute, "total time for finding and minimizing a failing run")
	flags.StringVarP(&f.out, "output", "o", "", "write the scenario to this file")
	flags.StringVar(&f.against, "against", "", "a coup `binary` without the bug, on which the result must pass")
	flags.StringVar(&f.script, "script", "", "write the full run to this file as a scenario, before minimizing it")
	flags.StringVar(&f.results, "results", runner.Defaults().Results,
		"directory for the runs, if the full run has to be repeated")
	flags.IntVar(&f.workers, "workers", runtime.GOMAXPROCS(0), "number of scenarios to play in parallel")
	flags.BoolVar(&f.json, "json", false, "print the result as JSON")
}

// found is a failing run or scenario to minimize.
type found struct {
	lines  []string
	check  string
	text   string // the failure message
	source string // the "coup shrink" command that selects it
	run    string // the command that repeats the full run; empty for a file
}

func (f *shrinkFlags) run(ctx context.Context, args []string) error {
	f.Options.Seeds = 1
	if _, err := f.Parse(); err != nil {
		return err
	}
	if f.budget <= 0 || f.hunt < 1 || f.workers < 1 {
		return cli.Usagef("--budget, --hunt and --workers must be positive")
	}
	t := f.host.terminal(cli.HumanOutput(f.json))
	tuneGC()
	began := time.Now()
	bounded, cancel := context.WithDeadline(ctx, began.Add(f.budget))
	defer cancel()
	failures, err := f.find(bounded, t, args)
	var nothing nothingWrong
	switch {
	case errors.As(err, &nothing) && f.json:
		return json.NewEncoder(os.Stdout).Encode(shrink.Report{Source: nothing.with})
	case errors.As(err, &nothing):
		t.Printf("%s\n", nothing)
		return nil
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("the run did not finish within %v: raise --budget", f.budget)
	case err != nil:
		return err
	}
	o := shrink.Options{Budget: f.budget, Workers: f.workers}
	t.Wrapf("minimizing %s lines for up to %v", format.Count(len(failures[0].lines)),
		(f.budget - time.Since(began)).Round(time.Second))
	o.Progress = func(doing string, lines int) {
		t.Status(time.Since(began), fmt.Sprintf("%s  %d lines left", doing, lines))
	}
	if f.against != "" {
		play, end, err := startJudge(bounded, f.against)
		if err != nil {
			return err
		}
		defer end()
		o.Sound = play
	}
	if f.script != "" {
		if err := os.WriteFile(f.script, []byte(strings.Join(failures[0].lines, "\n")+"\n"), 0o644); err != nil {
			return fmt.Errorf("write the run: %w", err)
		}
	}
	result, err := cutDown(failures, o, began.Add(f.budget))
	if errors.Is(err, shrink.ErrNotSame) && failures[0].run != "" {
		return f.cutFaults(t, failures[0])
	}
	if err != nil {
		return err
	}
	return f.printResult(t, result)
}

// cutDown minimizes the first run that fails the same check on replay or, if there is none, the first that fails a
// different check. At the deadline it returns the best result so far.
func cutDown(failures []found, o shrink.Options, deadline time.Time) (result shrink.Report, err error) {
	result.Failed = len(failures)
	over := func() bool { return time.Now().After(deadline) }
	instead := slices.Clone(failures)
	for i, from := range failures {
		r := scenario.Replay(from.lines, scenario.Options{Stop: over})
		if over() && r.Check == "" {
			instead = instead[:i]
			break
		}
		if instead[i].check = r.Check; r.Check == from.check {
			result.Replayed++
		}
	}
	for i, from := range slices.Concat(failures, instead) {
		if from.check == "" {
			continue
		}
		o.Budget = max(time.Until(deadline), time.Nanosecond)
		if result.Shrunk, err = shrink.Shrink(from.lines, from.check, o); errors.Is(err, shrink.ErrNoTime) {
			// Return the first run, which is the shortest, as recorded.
			first := failures[0]
			result.Source = first.source
			result.Shrunk = shrink.Shrunk{Lines: first.lines, Check: first.check, Text: first.text, Before: len(first.lines)}
			return result, nil
		}
		if err == nil {
			result.Source = from.source
			if ran := failures[i%len(failures)].check; ran != from.check {
				result.Instead = ran
			}
			return result, nil
		}
		err = fmt.Errorf("%s: %w", from.source, err)
	}
	return result, err
}

// cutFaults minimizes a run's fault schedule when no scenario reproduces the failure. That happens with rules about
// time, because time does not pass by itself in a scenario.
func (f *shrinkFlags) cutFaults(t *terminal.Terminal, from found) error {
	if f.json {
		return json.NewEncoder(os.Stdout).Encode(shrink.Report{Source: from.source, Run: from.run,
			Lines: []string{}, Check: from.check, Text: from.text, Before: len(from.lines)})
	}
	t.Printf("%s\n\n", from.text)
	t.Wrapf("No scenario reproduces this failure, because time does not pass by itself in a scenario.")
	t.Wrapf("Repeating the full run and minimizing its faults instead.")
	repeat := append(strings.Fields(from.run)[1:], "--results", f.results)
	if code := f.host.Execute(repeat); code != record.Violation.ExitCode() && code != record.Unavailable.ExitCode() {
		return cli.ExitCode(code)
	}
	minimize := []string{"bisect", "--budget", f.budget.String(), "--output", f.out, "--results", f.results}
	if code := f.host.Execute(minimize); code != 0 {
		return cli.ExitCode(code)
	}
	return nil
}

func (f *shrinkFlags) printResult(t *terminal.Terminal, shrunk shrink.Report) error {
	remarks := []string{"Again: " + shrunk.Source}
	if shrunk.Instead != "" {
		remarks = append(remarks,
			fmt.Sprintf("This failure differs from the run's: %s does not fail when the run is played as a scenario.", shrunk.Instead))
	}
	if shrunk.Trials == 0 {
		remarks = append(remarks, "This is the full run. The budget ran out before it could be played as a scenario.")
	}
	text := shrunk.Scenario(remarks...)
	long := t.Live && !f.json && len(shrunk.Lines) > mostShrunk
	if f.out == "" && long {
		file, err := os.CreateTemp("", "coup-shrunk-*.txt")
		if err != nil {
			return fmt.Errorf("write the scenario: %w", err)
		}
		f.out = file.Name()
		_ = file.Close()
	}
	if f.out != "" {
		if err := os.WriteFile(f.out, []byte(text), 0o644); err != nil {
			return fmt.Errorf("write the scenario: %w", err)
		}
	}
	if f.json {
		return json.NewEncoder(os.Stdout).Encode(shrunk)
	}
	if long {
		lines := strings.SplitAfter(text, "\n")
		text = strings.Join(lines[:mostShrunk], "") + fmt.Sprintf("... and %s more lines in %s\n",
			format.Count(len(lines)-1-mostShrunk), terminal.RelativePath(f.out))
	}
	t.Printf("%s\n", text)
	if shrunk.Trials == 0 {
		t.Wrapf("These are all %s lines: the budget of %v ran out before they could be played as a scenario. Raise --budget.",
			format.Count(shrunk.Before), f.budget)
		return nil
	}
	how := "taken from the run"
	if shrunk.Drawn {
		how = "taken from the run, with some lines generated at random"
	}
	t.Printf("  %s lines of %s, %s, in %.1f s and %s trials\n", format.Count(len(shrunk.Lines)),
		format.Count(shrunk.Before), how, shrunk.Took.Seconds(), format.Count(shrunk.Trials))
	if !shrunk.Ended {
		t.Wrapf("The budget of %v ran out. A longer --budget may give a smaller scenario.", f.budget)
	}
	return nil
}

// mostShrunk is the maximum number of scenario lines printed on a terminal. The file contains all of them.
const mostShrunk = 60

// find returns the failures to minimize, best first.
func (f *shrinkFlags) find(ctx context.Context, t *terminal.Terminal, args []string) ([]found, error) {
	if len(args) == 1 {
		parsed, err := parseScenario(args[0])
		if err != nil {
			return nil, cli.Usage(err)
		}
		var lines []string
		for i := range parsed.Lines {
			lines = append(lines, parsed.Lines[i].Text)
		}
		r := scenario.Replay(lines, scenario.Options{Stop: func() bool { return ctx.Err() != nil }})
		if r.Check != "" {
			return []found{{lines, r.Check, r.Text, "coup shrink " + format.Quote(args[0]), ""}}, nil
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if played := parsed.Run(scenario.Options{}); !played.Passed {
			return nil, fmt.Errorf("only an assertion in this file fails, but shrink needs a violated invariant: %s", played.Error)
		}
		return nil, nothingWrong{args[0]}
	}
	if f.seed != "" {
		seed, err := cli.ParseSeed(f.seed)
		if err != nil {
			return nil, err
		}
		t.Wrapf("running seed %d", seed)
		one, err := f.record(ctx, seed)
		if err != nil {
			return nil, err
		}
		if one == nil {
			return nil, nothingWrong{fmt.Sprintf("the run of seed %d", seed)}
		}
		return []found{*one}, nil
	}
	return f.search(ctx, t)
}

// nothingWrong is the error returned when there is no failure to minimize.
type nothingWrong struct{ with string }

func (e nothingWrong) Error() string {
	return fmt.Sprintf("No failure was found in %s, so there is nothing to shrink.", e.with)
}

// errClientsAlone reports a failure that is visible only in the client history.
var errClientsAlone = errors.New("the failure shows only in the client history, which scenarios do not check")

// record performs and records the run for a seed. It returns nil if the run passes.
func (f *shrinkFlags) record(ctx context.Context, seed uint64) (*found, error) {
	script, failure := f.Options.Record(ctx, seed)
	if failure == nil {
		return nil, ctx.Err()
	}
	check := failure.Check
	switch {
	case failure.Verdict == record.Harness:
		return nil, fmt.Errorf("seed %d: harness error: %s", seed, failure.Text)
	case check == runner.NameProcesses:
		check = "node"
	case check == checker.NameLinearizability || check == checker.NameObjects:
		return nil, fmt.Errorf("seed %d: %w: %s", seed, errClientsAlone, failure.Text)
	}
	return &found{script, check, failure.Text, f.ShrinkCommand(seed), failure.Run}, nil
}

// search runs consecutive seeds until --hunt runs have failed, or until one has failed and a quarter of the budget is
// spent. It returns the failures shortest first.
func (f *shrinkFlags) search(ctx context.Context, t *terminal.Terminal) (all []found, err error) {
	began := time.Now()
	t.Wrapf("searching for failing runs from seed %d, for up to %v", f.Options.First, f.budget)
	var mu sync.Mutex
	next := f.Options.First
	nextSeed := func() (seed uint64, more bool) {
		mu.Lock()
		defer mu.Unlock()
		if len(all) >= f.hunt || err != nil || ctx.Err() != nil || len(all) > 0 && time.Since(began) > f.budget/4 {
			return 0, false
		}
		t.Status(time.Since(began), fmt.Sprintf("seed %d: %d of %s failed", next, len(all),
			format.Of(int(next-f.Options.First), "run")))
		next++
		return next - 1, true
	}
	var running sync.WaitGroup
	for range f.workers {
		running.Go(func() {
			for {
				seed, more := nextSeed()
				if !more {
					return
				}
				one, failed := f.record(ctx, seed)
				mu.Lock()
				if one != nil {
					all = append(all, *one)
				}
				if failed != nil && !errors.Is(failed, errClientsAlone) && !errors.Is(failed, context.DeadlineExceeded) {
					err = failed
				}
				mu.Unlock()
			}
		})
	}
	running.Wait()
	if errors.Is(ctx.Err(), context.Canceled) {
		return nil, ctx.Err()
	}
	if len(all) == 0 && err == nil {
		err = nothingWrong{format.Of(int(next-f.Options.First), "run")}
	}
	slices.SortStableFunc(all, func(a, b found) int { return len(a.lines) - len(b.lines) })
	return all, err
}
