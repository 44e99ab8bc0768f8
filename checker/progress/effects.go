package progress

import (
	"fmt"
	"slices"

	"coup/checker/internal/hist"
	"coup/history"
)

// ineffectiveTypes returns a coverage gap for each required operation type that got valid responses, but never had its
// intended effect.
func ineffectiveTypes(ops []history.Op, options Options) (gaps []string) {
	for _, f := range options.required() {
		if !slices.ContainsFunc(ops, func(op history.Op) bool { return op.F == f && hist.HadEffect(&op) }) &&
			slices.ContainsFunc(ops, func(op history.Op) bool { return op.F == f && hist.Worked(&op) }) {
			gaps = append(gaps, fmt.Sprintf("No %s ever changed anything, so that operation was not tested.", f))
		}
	}
	return gaps
}
