package hunt

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"coup/checker/record"
	"coup/internal/format"
	"coup/raftlab/mutants"
	"coup/raftlab/sweep"
)

// shareAlone divides a mutant's budget for the sweeps that use only one group of checks.
const shareAlone = 6

// inSimulator returns the method that runs all scenarios with each mutant and then sweeps until it is detected: with
// all checks, with the client history alone, and with the liveness checks alone.
func (c *Campaign) inSimulator() means {
	return means{
		programs: []string{mutants.Suite}, misses: notSwept, sound: c.findNothing, jobs: c.Jobs,
		columns: "%-16s %5s %7s  %13s  %14s  %s",
		heading: []any{"caught by", "runs", "after", "clients alone", "liveness alone", "scenarios that fail"},
		detect:  func(ctx context.Context, f *found) { f.err = c.examine(ctx, f) },
		page:    c.writeSweeps, end: func(_ context.Context, all []found) error { return c.conclude(all, 0) },
	}
}

func notSwept(m mutants.Mutant) string {
	if m.NoSweep {
		return "it is in code that no simulated node runs"
	}
	return ""
}

// findNothing runs the same sweeps and scenarios on the unmodified program. A failure with a mutant proves nothing
// unless these pass.
func (c *Campaign) findNothing(ctx context.Context) error {
	program, passed := c.binary(mutants.Suite, sound), map[string]bool{}
	for _, m := range append([]mutants.Mutant{{}}, c.Mutants...) {
		key := strings.Join(m.Sweep, " ")
		if m.NoSweep || passed[key] {
			continue
		}
		control, err := c.sweep(ctx, program, append(slices.Clone(m.Sweep), "--workers", strconv.Itoa(c.Jobs)), "", 0)
		if err != nil {
			return err
		}
		for _, f := range control.Failures {
			return fmt.Errorf(
				"the program without a bug was flagged after %d runs of coup sweep %s, so the mutant results would not be valid: %s: %s",
				control.Runs, key, f.Check, f.Text)
		}
		passed[key] = true
	}
	if failing, err := c.failing(ctx, program, sound); err != nil || len(failing) > 0 {
		return errors.Join(err,
			fmt.Errorf("these scenarios fail without a bug, so they cannot detect one: %s", strings.Join(failing, ", ")))
	}
	c.Out.Printf("  without a bug, %s runs find no violation and no scenario fails\n\n",
		format.Count(c.BenignSeeds))
	return nil
}

// examine runs the scenarios and the sweeps for one mutant.
func (c *Campaign) examine(ctx context.Context, f *found) error {
	m, program := f.mutant, c.binary(mutants.Suite, f.mutant.Name)
	failing, err := c.failing(ctx, program, m.Name)
	if err != nil {
		return err
	}
	f.failing, f.wrong = failing, c.unplayed(m, failing)
	budget := c.budget(m)
	if m.Benign {
		budget = 0
	}
	first, err := c.sweep(ctx, program, m.Sweep, "", budget)
	if err != nil {
		return err
	}
	caught, after := "nothing", "-"
	if f.caught = len(first.Failures) > 0; f.caught {
		caught, after = first.Failures[0].Check, format.Seconds(first.Took)
	}
	f.row = []string{caught, format.Count(first.Runs), "-", "-"}
	for i, only := range []sweep.Check{sweep.Linearizability, sweep.Liveness} {
		if m.Benign || c.Quick {
			break
		}
		alone, err := c.sweep(ctx, program, m.Sweep, only, budget/shareAlone)
		if err != nil {
			return err
		}
		if len(alone.Failures) > 0 {
			f.row[2+i] = format.Count(alone.Runs)
		}
	}
	f.line = []any{f.row[0], f.row[1], after, f.row[2], f.row[3], some(withoutMinimized(failing))}
	if m.Benign && !f.caught {
		f.line[0], f.row = "nothing: benign", nil // no row: the patch header already says so
	}
	return nil
}

// some formats a list of names, abbreviating it if it is long.
func some(names []string) string {
	if len(names) > 3 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:2], ", "), len(names)-2)
	}
	return strings.Join(names, ", ")
}

// budget returns the time limit for a mutant.
func (c *Campaign) budget(m mutants.Mutant) time.Duration {
	if c.Budget > 0 {
		return c.Budget
	}
	return m.Budget
}

// sweep runs "coup sweep" with a program until a run fails. It stops after budget or, if budget is 0, after BenignSeeds
// runs. A program that crashes or hangs is reported as having failed its first run.
func (c *Campaign) sweep(ctx context.Context, program string, extra []string, only sweep.Check,
	budget time.Duration) (result sweep.Result, err error) {
	arguments := []string{"sweep", "--json", "--workers", "1", "--first", strconv.FormatUint(c.Seed, 10), "--only",
		string(only)}
	limit := budget + grace
	if budget > 0 {
		arguments = append(arguments, "--seeds", "0", "--budget", budget.String())
	} else {
		arguments = append(arguments, "--seeds", strconv.Itoa(c.BenignSeeds))
		limit = time.Duration(c.BenignSeeds)*time.Second + grace
	}
	begun := time.Now()
	output, complaint, _, failure := runBounded(ctx, limit, program, append(arguments, extra...)...)
	ended := func(check, text string) (sweep.Result, error) {
		return sweep.Result{Runs: 1, Took: time.Since(begun), Failures: []sweep.Failure{{Check: check, Text: text}}},
			nil
	}
	if errors.Is(failure, errEndless) {
		return ended("no end", "a run did not finish")
	}
	if failure != nil {
		return result, failure
	}
	if err := json.Unmarshal(output, &result); err != nil {
		first, _, _ := strings.Cut(strings.TrimSpace(string(complaint)), "\n")
		return ended("crash", first)
	}
	if len(result.Failures) > 0 {
		if f := result.Failures[0]; f.Verdict == record.Harness {
			return result, fmt.Errorf("harness error, which does not count as a detection: seed %d, %s: %s", f.Seed, f.Check,
				f.Text)
		}
	} else if budget == 0 && result.Runs < c.BenignSeeds {
		return result, fmt.Errorf("only %d of %d runs of %s finished, so the result is inconclusive",
			result.Runs, c.BenignSeeds, program)
	}
	return result, nil
}

// fewOperations is the size of a proof that a person can check by hand.
const fewOperations = 10

// byClients returns the method that detects each mutant from the client history alone, with the invariant checker
// disabled. It counts the operations in the minimized history that proves the violation.
func (c *Campaign) byClients() means {
	detect := func(ctx context.Context, f *found) {
		budget := c.Budget
		if budget == 0 {
			budget = max(f.mutant.Budget/shareAlone, time.Second)
		}
		result, err := c.sweep(ctx, c.binary(mutants.Suite, f.mutant.Name), f.mutant.Sweep, sweep.Linearizability,
			budget)
		told := "not detected"
		if len(result.Failures) > 0 && result.Failures[0].Proof > 0 {
			f.caught, f.size = true, result.Failures[0].Proof
			told = fmt.Sprint(f.size)
		}
		f.line, f.err = []any{format.Count(result.Runs), told}, err
	}
	return means{
		programs: []string{mutants.Suite}, misses: harmlessOrNotSwept, jobs: c.Jobs,
		columns: "%5s  %s", heading: []any{"runs", "operations in the counterexample"}, detect: detect,
		end: func(_ context.Context, all []found) error {
			seen := slices.DeleteFunc(slices.Clone(all), func(f found) bool { return !f.caught })
			long := longer(seen, fewOperations)
			text := fmt.Sprintf("The client history exposed %d of the %d seeded bugs that were tested.\n"+
				"For %d of them, the counterexample has at most %d operations.\n",
				len(seen), len(all), len(seen)-len(long), fewOperations)
			text += named("Longer counterexamples", long)
			c.Out.Printf("\n%s", text)
			return c.write("Checking histories", "proofs",
				"Generated by `coup mutants --env sim --proofs --write docs/evidence.md`.", text)
		},
	}
}

func harmlessOrNotSwept(m mutants.Mutant) string {
	if m.Benign {
		return "it is benign"
	}
	return notSwept(m)
}

// longer returns the mutants whose proof is larger than most, each formatted with its size.
func longer(all []found, most int) (names []string) {
	for _, f := range all {
		if f.size > most {
			names = append(names, fmt.Sprintf("%s (%d)", f.mutant.Name, f.size))
		}
	}
	return names
}

// named formats a titled list of mutants, or returns "" if the list is empty.
func named(title string, names []string) string {
	if len(names) == 0 {
		return ""
	}
	return title + ": " + strings.Join(names, ", ") + ".\n"
}
