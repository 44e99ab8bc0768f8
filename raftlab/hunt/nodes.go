package hunt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/format"
	"coup/internal/process"
	"coup/raftlab/mutants"
)

const (
	// RealBudget is the default time limit per mutant on real nodes.
	RealBudget = 3 * time.Minute
	// leastRun is the minimum remaining budget for starting another run.
	leastRun = 25 * time.Second
	// runGrace is the time that an interrupted run gets to heal, check and clean up.
	runGrace = 3 * time.Minute
)

// An attempt is the result of one run.
type attempt struct {
	verdict record.Verdict
	found   []string // the checkers that produced the verdict
	worst   []string // their first few messages
	took    time.Duration
	dir     string
}

// onNodes returns the method that tests each mutant on real nodes, and then repeats the detecting runs on the
// unmodified node.
func (c *Campaign) onNodes() means {
	return means{
		programs: []string{mutants.Node}, jobs: 1, // one mutant at a time; its runs are parallel
		misses: func(m mutants.Mutant) string {
			if m.Hidden != "" {
				return "not visible from outside: " + m.Hidden
			}
			return ""
		},
		columns: "%-12v %6v  %4v  %v", heading: []any{"verdict", "after", "runs", "found by"},
		detect: func(ctx context.Context, f *found) { f.err = c.hunt(ctx, f) },
		page:   c.writeReal, end: c.withoutTheBugs,
	}
}

// withoutTheBugs repeats the runs that detected a mutant on the unmodified node.
func (c *Campaign) withoutTheBugs(ctx context.Context, all []found) error {
	var proofs []int
	for _, f := range all {
		if f.caught {
			proofs = append(proofs, f.run)
		}
	}
	slices.Sort(proofs)
	c.Out.Printf("\n  without the bug\n")
	flagged := 0
	for one := range inOrder(ctx, c.Jobs, slices.Compact(proofs), func(run int) found {
		a, err := c.once(ctx, sound, run, 0)
		return found{err: err, caught: a.verdict != record.Pass && a.verdict != record.Inconclusive,
			line: []any{fmt.Sprintf("seed %d, %s", c.Seed+uint64(run), inTurn(run).Name), a.verdict, a.took.Seconds(),
				strings.Join(a.worst, "; ")}}
	}) {
		if one.err != nil {
			return one.err
		}
		c.Out.Printf("  %-34s %-12s %5.0fs        %s\n", one.line...)
		if one.caught {
			flagged++
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return c.conclude(all, flagged)
}

// hunt performs parallel runs with a mutant until one detects it or the budget runs out, and then cancels the others. A
// benign mutant gets exactly BenignSeeds runs, unless one flags it.
func (c *Campaign) hunt(ctx context.Context, f *found) error {
	m, begun := f.mutant, time.Now()
	next, step, err := turns(m)
	if err != nil {
		return err
	}
	hunting, end := context.WithCancel(ctx)
	defer end()
	var mu sync.Mutex // guards the variables below
	var last attempt
	runs, void := 0, 0
	hunter := func() {
		mu.Lock()
		defer mu.Unlock()
		for hunting.Err() == nil {
			run, left := next, c.Budget-time.Since(begun)
			if m.Benign {
				left = 0
			}
			if m.Benign && run == c.BenignSeeds || !m.Benign && left < leastRun {
				return
			}
			next += step
			mu.Unlock()
			one, failure := c.once(hunting, m.Name, run, left)
			mu.Lock()
			if hunting.Err() != nil {
				return
			}
			runs++
			if void++; one.verdict != record.Harness {
				void = 0
			}
			if failure == nil && void == len(Profile) {
				failure = fmt.Errorf("%d consecutive runs with %s were inconclusive: %s", void, m.Name,
					strings.Join(one.worst, "; "))
			}
			last, f.run, err = one, run, failure
			if f.caught = one.shows(m) || m.Benign && one.verdict == record.Unavailable; f.caught || err != nil {
				end()
			}
		}
	}
	var hunters sync.WaitGroup
	for range c.Jobs {
		hunters.Go(hunter)
	}
	hunters.Wait()
	f.setResult(last, runs, time.Since(begun))
	return err
}

// setResult fills in a mutant's output line and table row from its last counted run.
func (f *found) setResult(last attempt, runs int, since time.Duration) {
	took, verdict, by := fmt.Sprintf("%.0fs", since.Seconds()), "survived", fmt.Sprintf("no violation in %d runs", runs)
	switch {
	case f.caught:
		verdict, by = string(last.verdict), strings.Join(last.found, ", ")
		f.row = []string{took, by}
	case f.mutant.Benign:
		verdict = "benign"
		f.row = []string{verdict, by}
	default:
		f.row = []string{verdict + " " + took, ""}
	}
	f.line = []any{verdict, took, runs, by}
}

// shows reports whether the run detected the mutant.
func (a attempt) shows(m mutants.Mutant) bool {
	return a.verdict == record.Violation || a.verdict == record.Unavailable && m.Liveness()
}

// once performs one run of the profile with a mutant or the unmodified node. If limit is not 0, the run is interrupted
// after that time.
func (c *Campaign) once(ctx context.Context, mutant string, run int, limit time.Duration) (attempt, error) {
	// Parallel runs need separate results directories, because each run is located as the latest one in its directory.
	a, err := c.onReal(ctx, mutant, fmt.Sprint(run), inTurn(run), run, limit)
	if !c.keeps {
		err = errors.Join(err, os.RemoveAll(filepath.Join(c.Results, fmt.Sprint(mutant, "-", run))))
	}
	return a, err
}

// onReal performs one run of a variant on real nodes.
func (c *Campaign) onReal(ctx context.Context, mutant, purpose string, v Variant, run int,
	limit time.Duration) (attempt, error) {
	return c.perform(ctx, c.self, mutant, purpose, limit, append([]string{"run", "--env", c.Environment, "--binary",
		c.binary(mutants.Node, mutant), "--seed", strconv.FormatUint(c.Seed+uint64(run), 10)}, v.Arguments()...)...)
}

// perform runs a coup command for a mutant and returns its result. The results directory is named after the mutant and
// purpose.
func (c *Campaign) perform(ctx context.Context, program, mutant, purpose string, limit time.Duration,
	arguments ...string) (attempt, error) {
	folder := filepath.Join(c.Results, mutant+"-"+purpose)
	// An interrupted campaign does not need the verdict, so send a second interrupt, which makes the run skip its
	// checks.
	hurry, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(2*process.SecondInterrupt, cancel) })()
	run, err := process.Child{Program: program, Arguments: append(arguments, "--json", "--results", folder),
		Environment: []string{process.RepeatVariable + "=" + c.repeat(mutant, arguments)},
		Limit:       limit, Grace: runGrace}.Run(ctx, hurry)
	switch {
	case ctx.Err() != nil:
		return attempt{}, ctx.Err()
	case err != nil:
		return attempt{}, fmt.Errorf("run coup: %w", err)
	}
	var judged struct {
		checker.Report
		Dir string `json:"run"`
	}
	if err := run.Decode(&judged); err != nil {
		return attempt{}, fmt.Errorf("%s %s gave no verdict: %w", program, strings.Join(arguments, " "), err)
	}
	a := attempt{verdict: judged.Verdict, took: run.Took, dir: judged.Dir}
	if judged.Verdict != record.Pass {
		a.found, a.worst = reasons(judged.Report)
	}
	return a, nil
}

// repeat returns the command that reproduces a run. For a mutant that is its whole campaign, because the campaign's
// binaries are deleted afterward. For the unmodified node it is the run itself.
func (c *Campaign) repeat(mutant string, arguments []string) string {
	if mutant != sound {
		line := fmt.Sprintf("%s mutants --env %s --seed %d", c.Called, c.Environment, c.Seed)
		if c.Replay {
			line += " --replay"
		}
		return line + " " + mutant
	}
	line := c.Called
	for i := 0; i < len(arguments); i++ {
		if arguments[i] == "--binary" {
			i++
			continue
		}
		line += " " + format.Quote(arguments[i])
	}
	return line
}

// reasons returns the names of the checkers that produced a run's verdict, and their first three messages. For a
// violation in the action logs, it returns the rule's name.
func reasons(report checker.Report) (checkers, texts []string) {
	for _, r := range report.Reasons {
		if r.Verdict != report.Verdict {
			continue
		}
		if len(texts) < 3 {
			texts = append(texts, r.Text)
		}
		name := r.Checker
		if name == checker.NameActions {
			if r.More > 0 {
				continue // the line that counts further violations
			}
			name = cmp.Or(r.Rule, name)
		}
		if !slices.Contains(checkers, name) {
			checkers = append(checkers, name)
		}
	}
	return checkers, texts
}
