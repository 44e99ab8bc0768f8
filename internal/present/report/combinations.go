package report

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"coup/checker/record"
	"coup/nemesis"
)

// addCombination adds the effects that only the heal event of a combination records.
func addCombination(f *record.Fault, heal nemesis.Event) {
	if heal.Combination == nil {
		return
	}
	for _, l := range heal.Links {
		f.Cut = append(f.Cut, record.Link(l))
	}
	if heal.Combination.Unrestored { // like any membership change that could not be undone
		f.Voters = heal.Combination.Voters
	}
	if heal.Crashes > 0 {
		f.Restarted, f.Lost = slices.Sorted(maps.Keys(heal.Combination.Killed)), lost(heal.Combination.Killed)
	}
}

// reachedCombinations adds the conditions that the faults have observed to those that the run planned to combine, which
// may be nil.
func reachedCombinations(planned *record.Combinations, events []nemesis.Event) *record.Combinations {
	all := &record.Combinations{Reached: map[string]int{}}
	if planned != nil {
		all.Conditions = slices.Clone(planned.Conditions)
	}
	for _, e := range events {
		for _, c := range e.Combination.Set().Conditions {
			if !slices.Contains(all.Conditions, string(c)) {
				all.Conditions = append(all.Conditions, string(c))
			}
		}
		for _, tuple := range nemesis.Tuples(e.Combination.Reached()) {
			all.Reached[tuple]++
		}
	}
	if len(all.Conditions) < 2 {
		return nil
	}
	return all
}

// CombinationLines describes the coverage of combinations: the totals, and then the pairs and triples that are missing,
// or those that were reached if they are fewer. It returns nil if c is nil.
func CombinationLines(c *record.Combinations) (lines []ScopeLine) {
	if c == nil {
		return nil
	}
	var conditions []nemesis.Condition
	for _, name := range c.Conditions {
		conditions = append(conditions, nemesis.Condition(name))
	}
	var totals, reached, missing []string
	for i, kind := range []string{"pairs", "triples"} {
		tuples := slices.DeleteFunc(nemesis.Tuples(conditions), func(t string) bool { return strings.Count(t, "+") != i+1 })
		left := slices.DeleteFunc(slices.Clone(tuples), func(t string) bool { return c.Reached[t] > 0 })
		if len(tuples) > 0 {
			totals = append(totals, fmt.Sprintf("%d of %d %s", len(tuples)-len(left), len(tuples), kind))
		}
		reached, missing = append(reached, nemesis.Without(tuples, left...)...), append(missing, left...)
	}
	text := fmt.Sprintf("%s of the conditions %s", strings.Join(totals, " and "), strings.Join(c.Conditions, ", "))
	switch {
	case len(reached) == 0 || len(missing) == 0:
	case len(reached) < len(missing):
		text += "; reached: " + strings.Join(reached, ", ")
	default:
		text += "; not reached: " + strings.Join(missing, ", ")
	}
	return []ScopeLine{{"combined", text}}
}
