package campaign

import (
	"fmt"
	"maps"
	"slices"

	"coup/checker"
	"coup/internal/format"
)

// A Tally counts the parts of a test, such as runs, cells or shards, by their verdicts.
type Tally map[checker.Verdict]int

// Count returns the tally of some parts.
func Count[P any](parts []P, verdict func(P) checker.Verdict) Tally {
	t := Tally{}
	for _, p := range parts {
		t[verdict(p)]++
	}
	return t
}

// Verdict returns the verdict of the whole test, which is that of its worst part. A test cannot pass if it has no
// parts, or is not complete.
func (t Tally) Verdict(complete bool) checker.Verdict {
	least := checker.Pass
	if !complete || len(t) == 0 {
		least = checker.Inconclusive
	}
	return checker.Worst(least, slices.Collect(maps.Keys(t))...)
}

// String returns text such as "3 runs, 2 pass, 1 violation".
func (t Tally) String() (text string) {
	runs := 0
	for _, v := range slices.Backward(slices.SortedFunc(maps.Keys(t), checker.Compare)) {
		runs, text = runs+t[v], fmt.Sprintf("%s, %d %s", text, t[v], v)
	}
	return format.Of(runs, "run") + text
}
