package hunt

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"coup/internal/docgen"
	"coup/internal/format"
	"coup/raftlab/mutants"
	"coup/raftlab/sweep"
)

// write replaces the generated section with the given name in the page c.Write, if set. The argument line names the
// command that generated the section.
func (c *Campaign) write(title, name, line, text string) error {
	if c.Write == "" {
		return nil
	}
	return docgen.Write(c.Write, title, name, line, text)
}

// rows returns the existing rows of a generated section, by mutant name.
func (c *Campaign) rows(name string) (map[string][]string, error) {
	text, err := os.ReadFile(c.Write)
	if err != nil && !os.IsNotExist(err) {
		return nil, err
	}
	return docgen.Rows(string(text), name, 1), nil
}

// table returns all known mutants and the table for a generated section. Each mutant accepted by has gets this
// campaign's row or, failing that, its existing row.
func (c *Campaign) table(name string, heading []string, all []found,
	has func(mutants.Mutant) bool) (known []mutants.Mutant, table [][]string, err error) {
	if known, err = mutants.Load(c.Dir); err != nil {
		return nil, nil, err
	}
	rows, err := c.rows(name)
	if err != nil {
		return nil, nil, err
	}
	for _, row := range rowsOf(all) {
		rows[row[0]] = row
	}
	table = [][]string{heading}
	for _, m := range known {
		if row := rows[m.Name]; has(m) && len(row) == len(heading) {
			table = append(table, row)
		}
	}
	return known, table, nil
}

// rowsOf returns the table rows for the results, each starting with the mutant's name.
func rowsOf(all []found) (rows [][]string) {
	for _, f := range all {
		rows = append(rows, append([]string{f.mutant.Name}, f.row...))
	}
	return rows
}

// realPage is the name of the section for real nodes in docs/node/mutants.md.
const realPage = "real nodes"

// realEnvironments are the environments that have a column in that section.
var realEnvironments = []string{"netns", "docker"}

// writeReal writes the results on real nodes to the page, preserving the other environment's column.
func (c *Campaign) writeReal(all []found) error {
	rows, err := c.rows(realPage)
	if err != nil {
		return err
	}
	column := slices.Index(realEnvironments, c.Environment)
	all = slices.Clone(all)
	for i, f := range all {
		row := []string{"-", "-", ""}
		if old := rows[f.mutant.Name]; len(old) == 1+len(row) {
			row = slices.Clone(old[1:])
		}
		if row[column] = f.row[0]; f.row[1] != "" {
			row[2] = f.row[1]
		}
		all[i].row = row
	}
	visible := func(m mutants.Mutant) bool { return m.Hidden == "" }
	known, table, err := c.table(realPage, []string{"mutant", realEnvironments[0], realEnvironments[1], "found by"},
		all, visible)
	if err != nil {
		return err
	}
	hidden := len(known) - len(slices.DeleteFunc(slices.Clone(known),
		func(m mutants.Mutant) bool { return !visible(m) }))
	text := fmt.Sprintf(
		"The time until a run proved a violation, those before it included, within %v, and what proved it in the latest campaign.\n\n%s",
		RealBudget, docgen.Table(table)) +
		fmt.Sprintf("\nNot visible from outside, as their patches explain: %s. Not tried: %d.\n",
			format.Of(hidden, "bug"), len(known)-hidden-len(table)+1)
	line := fmt.Sprintf("`coup mutants --env %s --write docs/node/mutants.md` looks for all on real nodes, and writes here.",
		strings.Join(realEnvironments, "|"))
	return c.write("Seeded bugs", realPage, line, text)
}

// writeSweeps writes the simulator's results to the page. It updates the scenario counts only when all mutants have
// been tested.
func (c *Campaign) writeSweeps(all []found) error {
	known, table, err := c.table("mutants", []string{"mutant", "caught by", "runs", "clients", "liveness"}, all,
		func(mutants.Mutant) bool { return true })
	if err != nil {
		return err
	}
	if len(all) == len(slices.DeleteFunc(known, func(m mutants.Mutant) bool { return m.NoSweep })) {
		line := "`coup mutants --env sim --write docs/node/mutants.md` plays all scenarios with each bug built in, and writes the result here."
		if err := c.write("Seeded bugs", "scenarios", line, countScenarios(all)); err != nil {
			return err
		}
	}
	if c.Quick {
		return nil
	}
	text := fmt.Sprintf(`How many runs of about %d operations it takes, from seed %d on: until any check catches the bug, until
clients alone see it, and until a healthy cluster owes something. A dash: not within a sixth of the budget. Benign changes of which
nothing was seen are left out.

`, sweep.DefaultOps, c.Seed) + docgen.Table(table)
	return c.write("Seeded bugs", "mutants",
		"`coup mutants --env sim --write docs/node/mutants.md` measures this and writes it here.", text)
}

// countScenarios summarizes how many mutants make a scenario fail.
func countScenarios(all []found) string {
	var tried, failing [2]int // [0] for bugs, [1] for benign mutants
	var exceptions []string
	for _, f := range all {
		kind, fails := 0, len(f.failing) > 0
		if f.mutant.Benign {
			kind = 1
		}
		if tried[kind]++; fails {
			failing[kind]++
		}
		if fails == f.mutant.Benign {
			exceptions = append(exceptions, f.mutant.Name)
		}
	}
	text := fmt.Sprintf("%d of %d seeded bugs make a scenario fail, and %d of %d benign changes.\n", failing[0], tried[0],
		failing[1], tried[1])
	return text + named("The exceptions", exceptions)
}
