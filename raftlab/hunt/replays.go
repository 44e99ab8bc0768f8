package hunt

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"coup/checker"
	"coup/internal/docgen"
	"coup/internal/report"
	"coup/nemesis"
	"coup/raftlab/mutants"
)

const (
	// carriedFaults are the faults that both the simulator and real nodes support, on any kernel.
	carriedFaults = "process,partition,loss,duplicate"
	// replays is the number of times that a simulator schedule is replayed on real nodes, whose timing varies.
	replays = 3
	// simulations is the maximum number of times that a schedule from real nodes is replayed in the simulator. Each
	// replay uses a different seed, since the same seed would give the same run.
	simulations = 20
	// mostSearches limits the failing runs examined in search of one that has faults to replay.
	mostSearches = 25
)

// carried is the result of replaying a failing schedule in the other environment.
type carried struct {
	found  bool // a failing schedule was found
	failed int  // number of replays that failed
	tries  int
	sound  checker.Verdict // verdict of a replay without the bug
}

// nothing is the table cell for an environment in which no failing schedule was found.
const nothing = "-"

// String formats the number of failed replays, as in "2 of 3".
func (s carried) String() string {
	if !s.found {
		return nothing
	}
	return fmt.Sprintf("%d of %d", s.failed, s.tries)
}

// byReplays returns the method that replays the simulator's failures on real nodes, and the reverse.
func (c *Campaign) byReplays() means {
	return means{
		programs: []string{mutants.Node, mutants.Suite}, misses: func(mutants.Mutant) string { return "" },
		jobs:    c.Jobs,
		columns: "%-40v  %v", heading: []any{"from sim to " + c.Environment, "from " + c.Environment + " to sim"},
		look: func(ctx context.Context, f *found) {
			there, err := c.toReality(ctx, f.mutant)
			var back carried
			if err == nil {
				back, err = c.toSimulator(ctx, f.mutant)
			}
			switch {
			case err != nil:
				f.wrong = err.Error()
			case there.sound == checker.Violation || back.sound == checker.Violation:
				f.wrong = "a replay without the bug was a violation, too"
			}
			f.row = []string{there.String(), back.String()}
			f.line = []any{f.row[0], strings.TrimSpace(f.row[1] + "  " + f.wrong)}
		},
		page: c.writeReplays,
		end: func(_ context.Context, all []found) error {
			right := slices.DeleteFunc(slices.Clone(all), func(f found) bool { return f.wrong != "" })
			c.Out.Printf("\n%s\n", tally(c.Environment, rowsOf(right)))
			if len(right) < len(all) {
				return fmt.Errorf(
					"%d of %d mutants prove nothing: they could not be tried, or replays without them were a violation, too",
					len(all)-len(right), len(all))
			}
			return nil
		},
	}
}

// tally summarizes, from table rows, how many schedules fail in both environments.
func tally(environment string, rows [][]string) string {
	var found, failed [2]int
	for _, row := range rows {
		for i, side := range row[1:3] {
			if side == nothing {
				continue
			}
			found[i]++
			if !strings.Contains(" "+side, " 0 of ") { // older rows have a checker's name first
				failed[i]++
			}
		}
	}
	return fmt.Sprintf(
		"Of %d schedules of the simulator %d fail in %s, too; of %d schedules of %s %d fail in the simulator.",
		found[0], failed[0], environment, found[1], environment, failed[1])
}

// writeReplays writes the results to the page, preserving the rows of other mutants.
func (c *Campaign) writeReplays(all []found) error {
	name := "replays in " + c.Environment
	heading := []string{"mutant", "found in sim, fails in " + c.Environment, "found in " + c.Environment +
		", fails in sim"}
	right := slices.DeleteFunc(slices.Clone(all), func(f found) bool { return f.wrong != "" })
	_, table, err := c.table(name, heading, right, func(mutants.Mutant) bool { return true })
	if err != nil {
		return err
	}
	line := fmt.Sprintf(
		"`coup mutants --env %s --replay --write docs/node/mutants.md` does on real nodes what the simulator found, the other way round, and writes here.",
		c.Environment)
	text := fmt.Sprintf(
		"%s Each was done %d times on real nodes, and in the simulator until it failed, %d times at most, with other seeds.",
		tally(c.Environment, table[1:]), replays, simulations)
	return c.write("Seeded bugs", name, line, text+"\n\n"+docgen.Table(table))
}

// toReality finds a failing schedule in the simulator and replays it on real nodes.
func (c *Campaign) toReality(ctx context.Context, m mutants.Mutant) (s carried, err error) {
	dir, err := c.search(ctx, m)
	if err != nil || dir == "" {
		return s, err
	}
	there := func(purpose, node string) (attempt, error) {
		return c.perform(ctx, c.self, m.Name, purpose, 0, "replay", dir, "--env", c.Environment, "--raftnode",
			c.binary(mutants.Node, node), "--action-log")
	}
	for s.found = true; s.tries < replays; {
		a, err := there("there", m.Name)
		if err != nil {
			return s, err
		}
		s.count(a, m)
	}
	a, err := there("sound-there", sound)
	s.sound = a.verdict
	return s, err
}

// search sweeps with a mutant until a run that has faults fails, and repeats that run to produce a run directory. It
// returns the directory, or "" if no such run was found.
func (c *Campaign) search(ctx context.Context, m mutants.Mutant) (dir string, err error) {
	if m.NoSweep {
		return "", nil
	}
	begun, seed, suite := time.Now(), c.Seed, c.binary(mutants.Suite, m.Name)
	for range mostSearches {
		left := m.Budget - time.Since(begun)
		if left <= 0 {
			break
		}
		// Use the mutant's own sweep arguments, but override the faults.
		result, err := c.sweep(ctx, suite,
			append(slices.Clone(m.Sweep), "--first", strconv.FormatUint(seed, 10), "--faults", carriedFaults), "", left)
		if err != nil || len(result.Failures) == 0 || result.Failures[0].Run == "" { // a crash has no schedule
			return "", err
		}
		seed = result.Failures[0].Seed + 1
		a, err := c.perform(ctx, suite, m.Name, "sim", 0, strings.Fields(result.Failures[0].Run)[1:]...)
		if err != nil {
			return "", err
		}
		if a.verdict != checker.Pass && Repeatable(a.dir) > 0 {
			return a.dir, nil
		}
	}
	return "", nil
}

// toSimulator finds a failing schedule on real nodes and replays it in the simulator.
func (c *Campaign) toSimulator(ctx context.Context, m mutants.Mutant) (s carried, err error) {
	begun := time.Now()
	for run := 0; time.Since(begun) < RealBudget-leastRun; run++ {
		a, err := c.onReal(ctx, m.Name, "real", common, run, RealBudget-time.Since(begun))
		if err != nil {
			return s, err
		}
		if !a.shows(m) || Repeatable(a.dir) == 0 {
			continue
		}
		back := func(purpose, program string, seed int) (attempt, error) {
			return c.perform(ctx, program, m.Name, purpose, 0, "replay", a.dir, "--env", "sim", "--seed", strconv.Itoa(seed))
		}
		for s.found = true; s.tries < simulations && s.failed == 0; {
			b, err := back("back", c.binary(mutants.Suite, m.Name), s.tries+1)
			if err != nil {
				return s, err
			}
			s.count(b, m)
		}
		b, err := back("sound-back", c.self, s.tries)
		s.sound = b.verdict
		return s, err
	}
	return s, nil
}

// count records the result of one replay.
func (s *carried) count(a attempt, m mutants.Mutant) {
	s.tries++
	if a.shows(m) {
		s.failed++
	}
}

// Repeatable returns the number of replayable faults in the run in dir, or 0 if the run cannot be read.
func Repeatable(dir string) int {
	info, events, err := report.LoadFaults(dir)
	if err != nil {
		return 0
	}
	var options struct {
		Duration time.Duration `json:"duration_ns"`
	}
	if json.Unmarshal(info.Options, &options) != nil {
		return 0
	}
	plan, err := nemesis.Schedule(events, info.Timeline.Load, options.Duration)
	if err != nil {
		return 0
	}
	return len(plan)
}
