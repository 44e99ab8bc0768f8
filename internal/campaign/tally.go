package campaign

import (
	"fmt"
	"maps"
	"slices"

	"coup/checker/record"
	"coup/internal/format"
)

// A Tally counts the parts of a test, such as runs, cells or shards, by their verdicts.
type Tally map[record.Verdict]int

// Count returns the tally of some parts.
func Count[P any](parts []P, verdict func(P) record.Verdict) Tally {
	t := Tally{}
	for _, p := range parts {
		t[verdict(p)]++
	}
	return t
}

// String returns text such as "3 runs, 2 pass, 1 violation".
func (t Tally) String() (text string) {
	runs := 0
	for _, v := range slices.Backward(slices.SortedFunc(maps.Keys(t), record.Compare)) {
		runs, text = runs+t[v], fmt.Sprintf("%s, %d %s", text, t[v], v)
	}
	return format.Of(runs, "run") + text
}
