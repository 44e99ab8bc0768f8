package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"coup/benchmark/node"
)

func title(bug node.Bug) string { return cmp.Or(string(bug), "none") }

// table returns a row for each bug, one for all bugs together, and one for the correct node.
func table(contenders []*contender, bugs []node.Bug) string {
	var out strings.Builder
	row := func(name string, cell func(*contender) string) {
		fmt.Fprintf(&out, "| %s |", name)
		for _, c := range contenders {
			fmt.Fprintf(&out, " %s |", cell(c))
		}
		out.WriteString("\n")
	}
	row("bug", func(c *contender) string { return c.name + ": found | median time" })
	row("---", func(*contender) string { return "--- | ---" })
	for _, bug := range bugs {
		if bug != "" {
			row("`"+string(bug)+"`", func(c *contender) string {
				return detection(c.where(func(r result) bool { return r.bug == bug }))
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
