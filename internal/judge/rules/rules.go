// Package rules explains the terms in coup's reports: Raft's invariants, the checkers, verdicts, operation outcomes,
// error types, transaction anomalies, isolation levels, excuses, doubts and the glossary. Reports, `coup explain` and
// docs/rules.md all take their text from here, so that each term has one definition.
package rules

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"coup/checker"
	"coup/checker/txn"
	"coup/internal/judge/doubt"
	"coup/internal/judge/duty"
)

// Rule explains a name that a report uses.
type Rule struct {
	Name    string // such as I9, leaders or not_leader
	Kind    Kind
	Meaning string // the guarantee or meaning, in a sentence or two
	Look    string // where to start investigating a violation; may be empty
	From    string // the source; empty if the rule is this project's own
}

// Kind groups rules.
type Kind string

// The kinds, in the order in which they are listed.
const (
	Verdict  Kind = "Verdicts"
	Term     Kind = "Glossary"
	Checker  Kind = "Checkers"
	Outcome  Kind = "Operation outcomes"
	Error    Kind = "Error types"
	Anomaly  Kind = "Transaction anomalies"
	Level    Kind = "Isolation levels"
	Excuse   Kind = "Excuses"
	Doubt    Kind = "Doubts"
	Safety   Kind = "Raft's safety"
	Liveness Kind = "Raft's liveness"
)

// OfAnySystem lists the kinds that apply to every system, and OfRaftnode those that apply only to raftnode.
// Neither includes Verdict, Excuse or Doubt, which have pages of their own in the manual.
var (
	OfAnySystem = []Kind{Term, Checker, Outcome, Error, Anomaly, Level}
	OfRaftnode  = []Kind{Safety, Liveness}
)

// Kinds returns all kinds, in display order.
func Kinds() []Kind {
	return slices.Concat([]Kind{Verdict}, OfAnySystem, []Kind{Excuse, Doubt}, OfRaftnode)
}

// All returns all rules, grouped by kind.
func All() []Rule {
	rules := slices.Clone(all)
	for _, l := range txn.Levels() {
		rules = append(rules, Rule{Name: l.Name, Kind: Level, Meaning: strings.ToUpper(l.Means[:1]) + l.Means[1:] + "."})
	}
	for _, r := range duty.Rules() {
		rules = append(rules, Rule{Name: r.ID, Kind: Excuse, Meaning: describeExcuse(r)})
	}
	for _, r := range doubt.Rules() {
		rules = append(rules, Rule{Name: r.ID, Kind: Doubt, Meaning: describeDoubt(r)})
	}
	for _, term := range glossary {
		rules = append(rules, Rule{Name: term.name, Kind: Term, Meaning: term.meaning})
	}
	return rules
}

var markdownLink = regexp.MustCompile(`\[([^]]*)\]\([^)]*\)`)

func describeExcuse(r duty.Rule) string {
	var waived []string
	for _, d := range r.Duties {
		waived = append(waived, string(d))
	}
	text := fmt.Sprintf("The node or cluster need not %s. Begins: %s Ends: %s", strings.Join(waived, ", "), r.When,
		r.Until)
	return markdownLink.ReplaceAllString(text, "$1")
}

func describeDoubt(r doubt.Rule) string {
	text := fmt.Sprintf("Failure: %s. Why it is only inconclusive: %s", strings.TrimSuffix(r.Failure, "."), r.When)
	return markdownLink.ReplaceAllString(text, "$1")
}

// Find returns the rule with the given name. It ignores case, and treats spaces, hyphens and underscores alike. The
// -process and -realtime variants of an anomaly resolve to the anomaly itself. The name of a model, which a checked
// history file reports as its checker, resolves to the checker of such objects.
func Find(name string) (Rule, bool) {
	for _, r := range All() {
		if name := plain(name); plain(r.Name) == name || r.Kind == Anomaly &&
			(plain(r.Name)+" process" == name || plain(r.Name)+" realtime" == name) {
			return r, true
		}
	}
	if term, found := otherForms[plain(name)]; found {
		return Find(term)
	}
	for _, m := range checker.Models() {
		if plain(m.Name) == plain(name) && m.Name == checker.Register {
			return Find(checker.NameLinearizability)
		} else if plain(m.Name) == plain(name) {
			return Find(checker.NameObjects)
		}
	}
	return Rule{}, false
}

// Example returns transactions that exhibit an anomaly, one per line, or nil if there is no example.
func (r Rule) Example() []string { return examples[r.Name] }

func plain(name string) string {
	return strings.NewReplacer("_", " ", "-", " ").Replace(strings.ToLower(strings.TrimSpace(name)))
}

// Markdown returns a Markdown table for each kind. It omits Look, which only `coup explain` shows.
func Markdown(kinds []Kind) string {
	var b strings.Builder
	rules := All()
	for _, kind := range kinds {
		fmt.Fprintf(&b, "## %s\n\n| name | meaning |\n|---|---|\n", kind)
		for _, r := range rules {
			if r.Kind != kind {
				continue
			}
			message := r.Meaning
			if r.From != "" {
				message += " (" + r.From + ")"
			}
			fmt.Fprintf(&b, "| %s | %s |\n", r.Name, message)
		}
		b.WriteString("\n")
	}
	return b.String()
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
