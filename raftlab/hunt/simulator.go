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

	"coup/checker"
	"coup/internal/format"
	"coup/raftlab/mutants"
	"coup/raftlab/sweep"
)

// shareAlone is the part of a budget that one kind of check has alone.
const shareAlone = 6

// inSimulator has each bug play all scenarios and sweep until it is caught: by anything, by what clients see alone, and
// by what a healthy cluster owes.
func (c *Campaign) inSimulator() means {
	return means{
		programs: []string{mutants.Suite}, misses: notSwept, sound: c.findNothing, jobs: c.Jobs,
		columns: "%-16s %5s %7s  %13s  %14s  %s",
		heading: []any{"caught by", "runs", "after", "clients alone", "liveness alone", "scenarios that fail"},
		look:    func(ctx context.Context, f *found) { f.err = c.examine(ctx, f) },
		page:    c.writeSweeps, end: func(_ context.Context, all []found) error { return c.conclude(all, 0) },
	}
}

func notSwept(m mutants.Mutant) string {
	if m.NoSweep {
		return "it is in code that no simulated node runs"
	}
	return ""
}

// findNothing sweeps and plays without any bug: what is found in a mutant proves nothing unless the same finds nothing
// there.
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
				"the program without any bug was flagged after %d runs of coup sweep %s, so that no mutant proves anything: %s: %s",
				control.Runs, key, f.Check, f.Text)
		}
		passed[key] = true
	}
	if failing, err := c.failing(ctx, program, sound); err != nil || len(failing) > 0 {
		return errors.Join(err,
			fmt.Errorf("scenarios fail without any bug, so that they prove nothing: %s", strings.Join(failing, ", ")))
	}
	c.Out.Printf("  without any bug nothing is found in %s runs, and no scenario fails\n\n",
		format.Count(c.BenignSeeds))
	return nil
}

// examine plays and sweeps a mutant.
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
	f.line = []any{f.row[0], f.row[1], after, f.row[2], f.row[3], some(told(failing))}
	if m.Benign && !f.caught {
		f.line[0], f.row = "nothing: benign", nil // the patch's own head says it
	}
	return nil
}

// some names a few of many.
func some(names []string) string {
	if len(names) > 3 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:2], ", "), len(names)-2)
	}
	return strings.Join(names, ", ")
}

// budget is how long a mutant is looked for.
func (c *Campaign) budget(m mutants.Mutant) time.Duration {
	if c.Budget > 0 {
		return c.Budget
	}
	return m.Budget
}

// sweep has a program sweep until something is found: for that long, or over --benign-seeds runs when budget is 0. A
// program that crashes or does not end has failed its first run.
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
		return ended("no end", "a run did not end")
	}
	if failure != nil {
		return result, failure
	}
	if err := json.Unmarshal(output, &result); err != nil {
		first, _, _ := strings.Cut(strings.TrimSpace(string(complaint)), "\n")
		return ended("crash", first)
	}
	if len(result.Failures) > 0 {
		if f := result.Failures[0]; f.Verdict == checker.Harness {
			return result, fmt.Errorf("the suite itself failed, which catches no bug: seed %d, %s: %s", f.Seed, f.Check,
				f.Text)
		}
	} else if budget == 0 && result.Runs < c.BenignSeeds {
		return result, fmt.Errorf("only %d of %d runs of %s came to their end: that nothing was found proves nothing",
			result.Runs, c.BenignSeeds, program)
	}
	return result, nil
}

// fewOperations is how many a person can go through by hand.
const fewOperations = 10

// byClients has clients alone look for each bug: no invariant ends a run before they notice. It counts the operations
// to which the checker cuts down what they saw.
func (c *Campaign) byClients() means {
	look := func(ctx context.Context, f *found) {
		budget := c.Budget
		if budget == 0 {
			budget = max(f.mutant.Budget/shareAlone, time.Second)
		}
		result, err := c.sweep(ctx, c.binary(mutants.Suite, f.mutant.Name), f.mutant.Sweep, sweep.Linearizability,
			budget)
		told := "clients saw nothing"
		if len(result.Failures) > 0 && result.Failures[0].Proof > 0 {
			f.caught, f.size = true, result.Failures[0].Proof
			told = fmt.Sprint(f.size)
		}
		f.line, f.err = []any{format.Count(result.Runs), told}, err
	}
	return means{
		programs: []string{mutants.Suite}, misses: harmlessOrNotSwept, jobs: c.Jobs,
		columns: "%5s  %s", heading: []any{"runs", "operations that prove it"}, look: look,
		end: func(_ context.Context, all []found) error {
			seen := slices.DeleteFunc(slices.Clone(all), func(f found) bool { return !f.caught })
			long := longer(seen, fewOperations)
			text := fmt.Sprintf("Clients noticed %d of %d seeded bugs. At most %d operations prove %d of these.\n",
				len(seen), len(all), fewOperations, len(seen)-len(long))
			text += named("The others", long)
			c.Out.Printf("\n%s", text)
			return c.write("Checking histories", "proofs",
				"`coup mutants --env sim --proofs --write docs/evidence.md` counts this and writes it here.", text)
		},
	}
}

func harmlessOrNotSwept(m mutants.Mutant) string {
	if m.Benign {
		return "it breaks no rule"
	}
	return notSwept(m)
}

// longer are those that take more than so much to prove, with how much.
func longer(all []found, most int) (names []string) {
	for _, f := range all {
		if f.size > most {
			names = append(names, fmt.Sprintf("%s (%d)", f.mutant.Name, f.size))
		}
	}
	return names
}

// named lists some mutants, if there are any.
func named(title string, names []string) string {
	if len(names) == 0 {
		return ""
	}
	return title + ": " + strings.Join(names, ", ") + ".\n"
}
