package hunt

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"coup/internal/format"
	"coup/raftlab/mutants"
	"coup/raftlab/scenario"
	"coup/raftlab/shrink"
)

// shrunkFolder, in the folder of scenarios, is of those that were made by shrinking what a mutant did: one for each,
// of its name.
const shrunkFolder = "mutants"

// The processor time that a program with a bug in it has.
const (
	allScenarios = 60 * time.Second
	oneScenario  = 3 * time.Second
)

// play has a program play a scenario, or all of a folder.
func play(ctx context.Context, program, what string, limit time.Duration) (results []scenario.Result, err error) {
	err = ask(ctx, limit, &results, program, "scenario", "--json", "--workers", "1", what)
	return results, err
}

// insistence is how often a scenario is played that was shrunk from a mutant and passes with it. What a node loses that
// does not sync hangs on when Pebble's own goroutines write, so that such a scenario fails most times and not every
// time.
const insistence = 10

// failing plays all scenarios in a program that has a bug, and tells which fail, by their names within the folder.
func (c *Campaign) failing(ctx context.Context, program, mutant string) (failing []string, err error) {
	one := func(file string) (fails bool) {
		results, err := play(ctx, program, file, oneScenario)
		return err != nil || slices.ContainsFunc(results, func(r scenario.Result) bool { return !r.Passed })
	}
	results, err := play(ctx, program, c.Scenarios, allScenarios)
	for _, r := range results {
		if !r.Passed {
			failing = append(failing, c.nameOf(r.File))
		}
	}
	if err != nil && ctx.Err() == nil { // one of them brings the program down, or has no end
		files, err := scenario.FindFiles(c.Scenarios)
		if err != nil {
			return nil, err
		}
		for _, file := range files {
			if one(file) {
				failing = append(failing, c.nameOf(file))
			}
		}
	}
	own := shrunkFolder + "/" + mutant
	if _, err := os.Stat(c.fileOf(mutant)); err == nil && !slices.Contains(failing, own) {
		for range insistence {
			if one(c.fileOf(mutant)) {
				failing = append(failing, own)
				slices.Sort(failing)
				break
			}
		}
	}
	return failing, ctx.Err()
}

// nameOf is a file's name within the folder of scenarios: "election/single".
func (c *Campaign) nameOf(file string) string {
	return strings.TrimSuffix(filepath.ToSlash(strings.TrimPrefix(strings.TrimPrefix(file, c.Scenarios), "/")), ".txt")
}

// fileOf is the scenario that was shrunk from a mutant, if there is one.
func (c *Campaign) fileOf(mutant string) string {
	return filepath.Join(c.Scenarios, shrunkFolder, mutant+".txt")
}

// told are the scenarios that people wrote, of some.
func told(names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(n string) bool { return strings.HasPrefix(n, shrunkFolder+"/") })
}

// unplayed says what is wrong with how the scenarios met a mutant; empty when nothing is.
func (c *Campaign) unplayed(m mutants.Mutant, all []string) string {
	failing := told(all)
	_, absent := os.Stat(c.fileOf(m.Name))
	switch {
	case m.Benign && len(all) > 0:
		return fmt.Sprintf("%s breaks no rule, and these scenarios fail: %s", m.Name, strings.Join(all, ", "))
	case m.Benign:
		return ""
	case len(failing) == 0 && m.Unplayed == "":
		return m.Name + " makes no scenario fail"
	case len(failing) > 0 && m.Unplayed != "":
		return fmt.Sprintf("%s makes %s fail, though its patch says that no scenario shows it", m.Name, some(failing))
	case absent == nil && !slices.Contains(all, shrunkFolder+"/"+m.Name):
		return "the scenario that was shrunk from it passes with " + m.Name
	}
	return ""
}

// defaultShrinkBudget is how long a mutant's failure is cut down.
const defaultShrinkBudget = time.Minute

// byScenarios plays the scenario of each bug: it must fail there and pass on the program as it is. With --shrink the
// scenario is made first, by cutting down a run that the bug fails.
func (c *Campaign) byScenarios() means {
	if c.Shrink && !c.Overwrite {
		c.Out.Printf("  Scenarios that are there already are only played: --overwrite makes them anew.\n")
	}
	var missing []string // there is none
	return means{
		programs: []string{mutants.Suite}, misses: harmlessOrNotSwept, jobs: c.Jobs,
		columns: "%-6v %5v  %v", heading: []any{"fails", "lines", "how"},
		look: func(ctx context.Context, f *found) {
			check, remarks, err := c.shorten(ctx, f)
			if f.caught = err == nil; f.caught {
				f.line = []any{check, f.size, remarks}
				return
			}
			text, _, _ := strings.Cut(err.Error(), "\n")
			f.line = []any{"-", "-", text}
		},
		end: func(_ context.Context, all []found) error {
			failed := 0
			for _, f := range all {
				if !f.caught {
					missing = append(missing, f.mutant.Name)
					if _, err := os.Stat(c.fileOf(f.mutant.Name)); err == nil || c.Shrink {
						failed++
					}
				}
			}
			long := longer(all, shrink.Short)
			summary := fmt.Sprintf(
				"%d of %d seeded bugs have a scenario that fails on the bug and passes without it; %d of these have at most %d lines.\n",
				len(all)-len(missing), len(all), len(all)-len(missing)-len(long), shrink.Short)
			c.Out.Printf("\n%s", summary)
			err := c.write("Shrinking", "shrunk",
				"`coup mutants --env sim --play --write docs/node/shrinking.md` measures this and writes it here.",
				summary+named("\nLonger", long)+named("\nWithout a scenario", missing))
			if err == nil && failed > 0 {
				return ErrSurvived
			}
			return err
		},
	}
}

var howMade = regexp.MustCompile(`(?m)^# (Cut from .*)$`)

// shorten makes a mutant's scenario, if that is asked for, and plays it. It tells which check fails, and how the
// scenario was come to.
func (c *Campaign) shorten(ctx context.Context, f *found) (check, remarks string, err error) {
	m, file, binary := f.mutant, c.fileOf(f.mutant.Name), c.binary(mutants.Suite, f.mutant.Name)
	_, absent := os.Stat(file)
	switch {
	case c.Shrink && (c.Overwrite || absent != nil):
		if err := c.makeShort(ctx, m, binary, file); err != nil {
			return "", "", err
		}
	case absent != nil:
		return "", "", errors.New("no scenario: it was not cut down yet")
	}
	text, err := os.ReadFile(file)
	if err != nil {
		return "", "", fmt.Errorf("read the scenario: %w", err)
	}
	parsed, err := scenario.Parse(file, string(text))
	if err != nil {
		return "", "", err
	}
	check, _, named := strings.Cut(parsed.Title, ":")
	if made := howMade.FindStringSubmatch(string(text)); made != nil {
		remarks = made[1]
	}
	// What fails on the bug proves nothing unless it passes without it.
	without, err := playOne(ctx, c.binary(mutants.Suite, sound), file)
	if err != nil {
		return "", "", err
	}
	with, err := playOne(ctx, binary, file)
	switch {
	case err != nil:
	case !named:
		err = fmt.Errorf("%s: the title names no check", file)
	case !without.Passed:
		err = fmt.Errorf("it fails without the bug: %s", without.Error)
	case with.Passed:
		err = errors.New("it passes with the bug")
	case with.Check != check:
		err = fmt.Errorf("%s was to fail, and this is what does: %s", check, with.Error)
	default:
		f.size = len(parsed.Lines)
	}
	return check, remarks, err
}

// playOne has a program play a scenario.
func playOne(ctx context.Context, program, file string) (r scenario.Result, err error) {
	results, err := play(ctx, program, file, grace)
	if err == nil && len(results) != 1 {
		err = fmt.Errorf("%s says nothing of %s", program, file)
	}
	if err != nil {
		return r, err
	}
	return results[0], nil
}

// makeShort has the program with the bug find a failing run and cut it down. Where that leaves too much, or nothing, a
// scenario that is there already and fails by the bug is cut down instead.
func (c *Campaign) makeShort(ctx context.Context, m mutants.Mutant, binary, file string) error {
	shrunk, err := c.cut(ctx, binary, append([]string{"--first", strconv.FormatUint(c.Seed, 10)}, m.Sweep...)...)
	rest := fmt.Sprintf("Of %d failing runs %d fail when they are played by hand", shrunk.Failed, shrunk.Replayed)
	if err != nil || len(shrunk.Lines) > shrink.Short {
		before := "No run of it could be cut down"
		if err == nil {
			before = fmt.Sprintf("Of a run %d lines were left", len(shrunk.Lines))
		}
		known, failure := c.cutKnown(ctx, binary)
		switch {
		case failure == nil && (err != nil || len(known.Lines) < len(shrunk.Lines)):
			shrunk, rest = known, before
		case err != nil:
			return errors.Join(err, failure)
		}
	}
	drawn := ""
	if shrunk.Drawn {
		drawn = ", some of them drawn,"
	}
	text := shrunk.Scenario(fmt.Sprintf("Seeded bug %s, against %s.", m.Name, m.Rule),
		fmt.Sprintf("Cut from %s lines%s in %.0f s: %s. %s.", format.Count(shrunk.Before), drawn, shrunk.Took.Seconds(),
			shrunk.Source, rest))
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return fmt.Errorf("write the scenario: %w", err)
	}
	return c.excuse(ctx, file, text)
}

// cut has a program with a bug cut down what the arguments name.
func (c *Campaign) cut(ctx context.Context, binary string, arguments ...string) (shrunk shrink.Report, err error) {
	budget := defaultShrinkBudget
	if c.Budget > 0 {
		budget = c.Budget
	}
	budget *= 2 // for looking and for cutting
	workers := max(1, runtime.GOMAXPROCS(0)/c.Jobs)
	err = ask(ctx, time.Duration(workers)*(budget+grace), &shrunk, binary,
		append([]string{"shrink", "--json", "--workers", strconv.Itoa(workers),
			"--budget", budget.String(), "--against", c.binary(mutants.Suite, sound)}, arguments...)...)
	switch {
	case err != nil || len(shrunk.Lines) > 0:
	case shrunk.Run != "":
		err = fmt.Errorf("not shrunk: nothing fails when the run of %s is played by hand", shrunk.Source)
	default:
		err = fmt.Errorf("not shrunk: nothing is wrong with %s", shrunk.Source)
	}
	return shrunk, err
}

// mostKnown bounds how many scenarios are tried.
const mostKnown = 6

// cutKnown cuts down the shortest of the scenarios that are there already and fail by the bug: first those that break a
// rule; others may break one when what they check is left out.
func (c *Campaign) cutKnown(ctx context.Context, binary string) (best shrink.Report, err error) {
	results, err := play(ctx, binary, c.Scenarios, allScenarios)
	if err != nil {
		return best, err
	}
	results = slices.DeleteFunc(results,
		func(r scenario.Result) bool { return r.Passed || len(told([]string{c.nameOf(r.File)})) == 0 })
	slices.SortFunc(results, func(a, b scenario.Result) int {
		if (a.Check == "") != (b.Check == "") {
			return strings.Compare(b.Check, a.Check)
		}
		return a.Lines - b.Lines
	})
	err = errors.New("no scenario breaks a rule by the bug")
	for _, r := range results[:min(mostKnown, len(results))] {
		shrunk, failure := c.cut(ctx, binary, r.File)
		switch {
		case failure != nil && best.Lines == nil:
			err = failure
		case failure == nil && (best.Lines == nil || len(shrunk.Lines) < len(best.Lines)):
			best, err = shrunk, nil
		}
		if best.Lines != nil && len(best.Lines) <= shrink.Short {
			break
		}
	}
	return best, err
}

// excuse writes a scenario, and marks the lines that only the bug makes possible.
func (c *Campaign) excuse(ctx context.Context, file, text string) error {
	for lines := strings.Split(text, "\n"); ; {
		if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")), 0o644); err != nil {
			return fmt.Errorf("write the scenario: %w", err)
		}
		r, err := playOne(ctx, c.binary(mutants.Suite, sound), file)
		if err != nil || r.Passed || r.Check != "" || r.Line == 0 || strings.HasPrefix(lines[r.Line-1], "perhaps ") {
			return err
		}
		lines[r.Line-1] = "perhaps " + lines[r.Line-1]
	}
}
