package main

import (
	"fmt"
	"maps"
	"slices"

	"coup/benchmark/node"
)

// triggerTable returns how often the runs of the correct node triggered each compound bug that is not hidden, and each
// set. It is empty without such runs.
func triggerTable(contenders []*contender, o options) string {
	if !slices.ContainsFunc(contenders[0].results, func(r result) bool { return r.bug == "" }) {
		return ""
	}
	out := &grid{contenders: contenders}
	out.WriteString("\n")
	out.row("bug", func(c *contender) string { return c.name + ": triggered | triggers per run" })
	out.row("---", func(*contender) string { return "--- | ---" })
	for _, name := range []string{tuning, heldOut} {
		for _, bug := range sets[name] {
			if !o.hides(bug) {
				out.row("`"+string(bug)+"`", func(c *contender) string { return c.triggered(bug) })
			}
		}
		out.row(name+" set", func(c *contender) string { return c.triggered(sets[name]...) })
	}
	return out.String()
}

// triggered returns two cells: how many pairs of a bug and a run had a trigger, and the mean number of triggers.
func (c *contender) triggered(bugs ...node.Bug) string {
	runs := c.where(func(r result) bool { return r.triggers != nil })
	if len(runs) == 0 {
		return "not measured |"
	}
	var hit, total int
	for _, r := range runs {
		for _, bug := range bugs {
			count := r.triggers[string(bug)]
			hit, total = hit+min(count, 1), total+count
		}
	}
	pairs := len(runs) * len(bugs)
	return fmt.Sprintf("%d of %d (%d%%) | %.1f", hit, pairs, 100*hit/pairs, float64(total)/float64(len(runs)))
}

// sum adds two counts of triggers. It is nil if both are.
func sum(a, b map[string]int) map[string]int {
	if a == nil {
		return b
	}
	total := maps.Clone(a)
	for bug, count := range b {
		total[bug] += count
	}
	return total
}
