package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"coup/benchmark/node"
)

func title(bug node.Bug) string { return cmp.Or(string(bug), "none") }

// A grid is a Markdown table with a group of columns for each contender.
type grid struct {
	strings.Builder
	contenders []*contender
}

func (g *grid) row(name string, cells func(*contender) string) {
	fmt.Fprintf(g, "| %s |", name)
	for _, c := range g.contenders {
		fmt.Fprintf(g, " %s |", cells(c))
	}
	g.WriteString("\n")
}

// table returns a row for each bug that is not hidden, the totals, and a row for the correct node.
func table(contenders []*contender, bugs []node.Bug, o options) string {
	out := &grid{contenders: contenders}
	row := out.row
	row("bug", func(c *contender) string { return c.name + ": detected | median time" })
	row("---", func(*contender) string { return "--- | ---" })
	for _, bug := range bugs {
		if bug != "" && !o.hides(bug) {
			row("`"+string(bug)+"`", func(c *contender) string {
				return detection(c.where(func(r result) bool { return r.bug == bug }))
			})
		}
	}
	for _, name := range setNames {
		inSet := func(bug node.Bug) bool { return slices.ContainsFunc(sets[name], bug.Has) }
		if slices.ContainsFunc(bugs, inSet) {
			row(name+" set", func(c *contender) string {
				return detection(c.where(func(r result) bool { return inSet(r.bug) }))
			})
		}
	}
	row("all bugs", func(c *contender) string { return detection(c.where(func(r result) bool { return r.bug != "" })) })
	if slices.Contains(bugs, "") {
		row("correct node", func(c *contender) string {
			passed := c.where(func(r result) bool { return r.bug == "" && r.verdict == "pass" })
			return fmt.Sprintf("%d of %d pass |", len(passed), len(c.where(func(r result) bool { return r.bug == "" })))
		})
	}
	return out.String()
}

func (c *contender) where(keep func(result) bool) []result {
	return slices.DeleteFunc(slices.Clone(c.results), func(r result) bool { return !keep(r) })
}

// detection returns two cells: how many runs found their bug, and the median time to detection. A run that found
// nothing counts as slower than any other, so the median is only a lower bound if most runs found nothing.
func detection(results []result) string {
	if len(results) == 0 {
		return "not run |"
	}
	found := slices.DeleteFunc(slices.Clone(results), func(r result) bool { return !r.found() })
	slices.SortFunc(found, func(a, b result) int { return cmp.Compare(a.took, b.took) })
	rate := fmt.Sprintf("%d of %d (%d%%)", len(found), len(results), 100*len(found)/len(results))
	if middle := (len(results) - 1) / 2; middle < len(found) {
		return fmt.Sprintf("%s | %.0f s", rate, found[middle].took.Seconds())
	}
	missed := results[slices.IndexFunc(results, func(r result) bool { return !r.found() })]
	return fmt.Sprintf("%s | over %.0f s", rate, missed.took.Seconds())
}
