package report

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"coup/checker/record"
	"coup/internal/format"
)

// shownSituations is how many situations a line names.
const shownSituations = 6

// CombinationLines counts the episodes of a run, and names their most frequent situations. It returns nil if c is nil.
func CombinationLines(c *record.Combinations) []ScopeLine {
	if c == nil {
		return nil
	}
	situations := slices.SortedFunc(maps.Keys(c.Reached), func(a, b string) int {
		return cmp.Or(cmp.Compare(c.Reached[b], c.Reached[a]), cmp.Compare(a, b))
	})
	var parts []string
	if c.Episodes > 0 {
		parts = append(parts, format.Of(c.Episodes, "script")+" played")
	}
	if len(situations) == 0 {
		return []ScopeLine{{"episodes", strings.Join(append(parts, "no faults overlapped"), "; ")}}
	}
	var counts []string
	for _, situation := range situations[:min(shownSituations, len(situations))] {
		counts = append(counts, fmt.Sprintf("%s (%d)", situation, c.Reached[situation]))
	}
	if more := len(situations) - shownSituations; more > 0 {
		counts = append(counts, fmt.Sprintf("and %d more", more))
	}
	parts = append(parts, "overlapped: "+strings.Join(counts, ", "))
	return []ScopeLine{{"episodes", strings.Join(parts, "; ")}}
}
