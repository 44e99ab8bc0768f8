package report

import (
	"fmt"
	"slices"
	"strings"

	"coup/checker/record"
	"coup/nemesis"
)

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
