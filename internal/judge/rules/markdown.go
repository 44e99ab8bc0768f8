package rules

import (
	"fmt"
	"strings"

	"coup/checker/doubt"
	"coup/checker/excuses"
	"coup/checker/txn"
)

// Markdown returns a section of the manual for each kind. It omits Look, which only `coup explain` shows.
func Markdown(kinds []Kind) string {
	var b strings.Builder
	for _, kind := range kinds {
		fmt.Fprintf(&b, "## %s\n\n", kind)
		switch kind {
		case Excuse:
			writeExcuses(&b)
		case Doubt:
			writeDoubts(&b)
		default:
			writeMeanings(&b, kind)
		}
		b.WriteString("\n")
	}
	return b.String()
}

// Guarantees returns a Markdown table of the terms that a system can declare.
func Guarantees() string {
	var b strings.Builder
	b.WriteString("| term | meaning |\n|---|---|\n")
	for _, t := range guarantees {
		fmt.Fprintf(&b, "| `%s` | %s |\n", t.name, t.meaning)
	}
	return b.String()
}

func writeMeanings(b *strings.Builder, kind Kind) {
	b.WriteString("| name | meaning |\n|---|---|\n")
	for _, r := range All() {
		if r.Kind != kind {
			continue
		}
		meaning := r.Meaning
		if r.From != "" {
			meaning += " (" + r.From + ")"
		}
		fmt.Fprintf(b, "| %s | %s |\n", r.Name, meaning)
	}
}

func writeExcuses(b *strings.Builder) {
	b.WriteString("| rule | the node or cluster need not | begins | ends |\n|---|---|---|---|\n")
	for _, r := range excuses.Rules() {
		fmt.Fprintf(b, "| `%s` | %s | %s | %s |\n", r.ID, waivedDuties(r), r.When, r.Until)
	}
	b.WriteString("\n### Recovery\n\n| stage after healing | reached when |\n|---|---|\n")
	for _, stage := range excuses.Stages() {
		fmt.Fprintf(b, "| %s | %s |\n", stage[0], stage[1])
	}
}

func writeDoubts(b *strings.Builder) {
	b.WriteString("| rule | failure | why it is only inconclusive | can be accepted |\n|---|---|---|---|\n")
	for _, r := range doubt.Rules() {
		accepted := "no"
		if doubt.Acceptable(r.ID) {
			accepted = "yes"
		}
		fmt.Fprintf(b, "| `%s` | %s | %s | %s |\n", r.ID, r.Failure, r.When, accepted)
	}
}

// Passes returns a Markdown table of whether a pass at each isolation level is a proof.
func Passes() string {
	meaning := map[bool]string{true: "the history is valid", false: "no anomaly was found"}
	var order []string
	levels := map[string][]string{} // by the rest of their row
	for _, l := range txn.Levels() {
		cells := meaning[l.Proves(true)] + " | " + meaning[l.Proves(false)]
		if levels[cells] == nil {
			order = append(order, cells)
		}
		levels[cells] = append(levels[cells], l.Name)
	}
	var b strings.Builder
	b.WriteString("| isolation levels | a pass on lists means | a pass on registers means |\n|---|---|---|\n")
	for _, cells := range order {
		fmt.Fprintf(&b, "| %s | %s |\n", strings.Join(levels[cells], ", "), cells)
	}
	return b.String()
}
