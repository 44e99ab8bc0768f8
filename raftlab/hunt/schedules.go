package hunt

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"coup/internal/docgen"
	"coup/internal/format"
	"coup/raftlab/explore"
	"coup/raftlab/mutants"
)

// inSchedules returns the method that model-checks each mutant of the Raft core.
func (c *Campaign) inSchedules() means {
	return means{
		programs: []string{mutants.Suite}, misses: unexplored, jobs: c.Jobs,
		columns: "%-16s %5s  %-34s %s", heading: []any{"broken", "steps", "by the search of", "took"},
		look: func(ctx context.Context, f *found) { f.err = c.explore(ctx, f) },
		page: c.writeSchedules, end: func(_ context.Context, all []found) error { return c.conclude(all, 0) },
	}
}

func unexplored(m mutants.Mutant) string {
	if !m.InCore() {
		return "it is not in the core"
	}
	return m.Unexplored
}

// explore runs "coup explore --all" with a mutant until it finds a violation, finishes, or reaches its CPU time limit.
func (c *Campaign) explore(ctx context.Context, f *found) error {
	output, complaint, used, err := runBounded(ctx, c.budget(f.mutant), c.binary(mutants.Suite, f.mutant.Name),
		"explore", "--all", "--json", "--workers", "1", "--memory", "2048")
	if err != nil && !errors.Is(err, errEndless) {
		return fmt.Errorf("go through the schedules of %s: %w\n%s", f.mutant.Name, err, complaint)
	}
	searches := 0
	var last explore.Covered
	for in := json.NewDecoder(bytes.NewReader(output)); in.More(); searches++ {
		last = explore.Covered{}
		if err := in.Decode(&last); err != nil {
			return fmt.Errorf("go through the schedules of %s: %w\n%s", f.mutant.Name, err, complaint)
		}
	}
	nothing := "nothing"
	if f.mutant.Benign {
		nothing = "nothing: benign"
	}
	f.row = []string{nothing, "-"}
	by := fmt.Sprintf("%d searches to their end", searches)
	if f.caught = last.Failure != nil; f.caught {
		f.row = []string{last.Failure.Invariant, fmt.Sprint(last.Failure.Steps)}
		by = last.Name
	}
	f.line = []any{f.row[0], f.row[1], by, format.Seconds(used)}
	return nil
}

// writeSchedules writes the results to the page, with the reasons why the other mutants were skipped.
func (c *Campaign) writeSchedules(all []found) error {
	known, table, err := c.table("schedules", []string{"mutant", "broken", "steps"}, all,
		func(m mutants.Mutant) bool { return unexplored(m) == "" })
	if err != nil {
		return err
	}
	hidden := map[string][]string{} // mutant names, by reason
	for _, m := range known {
		if m.InCore() && m.Unexplored != "" {
			hidden[m.Unexplored] = append(hidden[m.Unexplored], m.Name)
		}
	}
	page := docgen.Table(table) + "\nNot found by any search, because\n\n"
	for _, why := range slices.Sorted(maps.Keys(hidden)) {
		page += fmt.Sprintf("* %s: %s\n", why, strings.Join(hidden[why], ", "))
	}
	return c.write("Seeded bugs", "schedules",
		"`coup mutants --explore --write docs/node/mutants.md` goes through all schedules with each bug of the core, and writes the result here.",
		page)
}
