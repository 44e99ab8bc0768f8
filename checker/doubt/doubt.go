// Package doubt lists the rules that make a failure inconclusive, because the system may not be to blame. Unlike an
// excuse of package excuses, a doubt allows no pass unless the user accepts it. A reason names its rule in the field
// Doubt.
package doubt

import (
	"slices"
)

// A Rule is a row of the table. Its texts are Markdown, for the reference.
type Rule struct {
	ID      string // stored in verdicts, so it never changes
	Failure string // what went wrong
	When    string // why that proves too little
}

var rules []Rule

// Rules returns the table.
func Rules() []Rule { return slices.Clone(rules) }

// define adds a row to the table, and returns its ID.
func define(id, failure, when string) string {
	rules = append(rules, Rule{id, failure, when})
	return id
}
