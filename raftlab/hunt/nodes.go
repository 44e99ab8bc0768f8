package hunt

import (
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
	"coup/internal/process"
	"coup/internal/report"
	"coup/raftlab/mutants"
)

const (
	// RealBudget is how long a mutant is looked for on real nodes.
	RealBudget = 3 * time.Minute
	// leastRun is what must be left of the budget for another run to be worth its while.
	leastRun = 25 * time.Second
	// runGrace is how long a run may take to heal, check and clean up once it was told to end.
	runGrace = 3 * time.Minute
)

// attempt is how a run came out.
type attempt struct {
	verdict checker.Verdict
	found   []string // the checkers that came to it
	worst   []string // why, in their words
	took    time.Duration
	dir     string
}

// onNodes runs real nodes with each bug in them, and then does with the node as it is what caught some.
func (c *Campaign) onNodes() means {
	return means{
		programs: []string{mutants.Node}, jobs: 1, // a mutant has several runs at a time
		misses: func(m mutants.Mutant) string {
			if m.Hidden != "" {
				return "not visible from outside: " + m.Hidden
			}
			return ""
		},
		columns: "%-12v %6v  %4v  %v", heading: []any{"verdict", "after", "runs", "found by"},
		look: func(ctx context.Context, f *found) { f.err = c.hunt(ctx, f) },
		page: c.writeReal, end: c.withoutTheBugs,
	}
}

// withoutTheBugs does the runs that caught a mutant with the node as it is.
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
		return found{err: err, caught: a.verdict != checker.Pass && a.verdict != checker.Inconclusive,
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

// hunt does runs with a mutant, some at a time, until one catches it or its budget is used up; the others are then
// given up. A benign mutant has as many runs as it must pass.
func (c *Campaign) hunt(ctx context.Context, f *found) error {
	m, begun := f.mutant, time.Now()
	next, step, err := turns(m)
	if err != nil {
		return err
	}
	hunting, end := context.WithCancel(ctx)
	defer end()
	var mu sync.Mutex // guards all below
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
			if void++; one.verdict != checker.Harness {
				void = 0
			}
			if failure == nil && void == len(Profile) {
				failure = fmt.Errorf("%d runs with %s in a row proved nothing: %s", void, m.Name,
					strings.Join(one.worst, "; "))
			}
			last, f.run, err = one, run, failure
			if f.caught = one.shows(m) || m.Benign && one.verdict == checker.Unavailable; f.caught || err != nil {
				end()
			}
		}
	}
	var hunters sync.WaitGroup
	for range c.Jobs {
		hunters.Go(hunter)
	}
	hunters.Wait()
	f.tell(last, runs, time.Since(begun))
	return err
}

// tell says what came of so many runs, by the last that counts.
func (f *found) tell(last attempt, runs int, since time.Duration) {
	took, verdict, by := fmt.Sprintf("%.0fs", since.Seconds()), "survived", fmt.Sprintf("nothing in %d runs", runs)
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

// shows reports whether a run shows a bug.
func (a attempt) shows(m mutants.Mutant) bool {
	return a.verdict == checker.Violation || a.verdict == checker.Unavailable && m.Liveness()
}

// once does a run of the profile with a mutant, or with the node as it is. It is interrupted after limit, unless that
// is 0.
func (c *Campaign) once(ctx context.Context, mutant string, run int, limit time.Duration) (attempt, error) {
	// Some run at a time, and each is found as the latest of its folder.
	a, err := c.onReal(ctx, mutant, fmt.Sprint(run), inTurn(run), run, limit)
	if !c.keeps {
		err = errors.Join(err, os.RemoveAll(filepath.Join(c.Results, fmt.Sprint(mutant, "-", run))))
	}
	return a, err
}

// onReal does a run of a variant on real nodes.
func (c *Campaign) onReal(ctx context.Context, mutant, purpose string, v Variant, run int,
	limit time.Duration) (attempt, error) {
	return c.perform(ctx, c.self, mutant, purpose, limit, append([]string{"run", "--env", c.Environment, "--raftnode",
		c.binary(mutants.Node, mutant), "--seed", strconv.FormatUint(c.Seed+uint64(run), 10)}, v.Arguments()...)...)
}

// perform has a program do a run for a mutant in a results folder of that purpose, and reads what came of it.
func (c *Campaign) perform(ctx context.Context, program, mutant, purpose string, limit time.Duration,
	arguments ...string) (attempt, error) {
	folder := filepath.Join(c.Results, mutant+"-"+purpose)
	// Nobody waits for the verdict of an interrupted campaign, so a second interrupt makes the run skip its checks.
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
	if judged.Verdict != checker.Pass {
		a.found, a.worst = reasons(judged.Report)
	}
	return a, nil
}

// repeat is the command that does a run again: the campaign of its mutant or, without one, the run itself. The binaries
// of a campaign are gone by then.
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
		if arguments[i] == "--raftnode" {
			i++
			continue
		}
		line += " " + report.Quote(arguments[i])
	}
	return line
}

// reasons are the checkers that came to the verdict of a run, of what was found in nodes' action logs the laws, and the
// first of their texts.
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
			law, _, told := strings.Cut(r.Text, ": ")
			if !told {
				continue // how many more there are
			}
			name = law
		}
		if !slices.Contains(checkers, name) {
			checkers = append(checkers, name)
		}
	}
	return checkers, texts
}
