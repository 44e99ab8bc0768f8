// Package rules explains the terms in coup's reports: Raft's invariants, the checkers, verdicts, operation outcomes,
// error types, transaction anomalies, isolation levels, excuses, doubts and the glossary. Reports, `coup explain` and
// the manual all take their text from here, so that each term has one definition.
package rules

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"coup/checker"
	"coup/checker/doubt"
	"coup/checker/excuses"
	"coup/checker/model"
	"coup/checker/txn"
	"coup/internal/judge/failure"
	"coup/nemesis/catalogue"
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
	Verdict   Kind = "Verdicts"
	Term      Kind = "Glossary"
	Guarantee Kind = "Guarantees"
	Checker   Kind = "Checkers"
	Outcome   Kind = "Operation outcomes"
	Error     Kind = "Error types"
	Anomaly   Kind = "Transaction anomalies"
	Level     Kind = "Isolation levels"
	Excuse    Kind = "Excuses"
	Doubt     Kind = "Doubts"
	Signature Kind = "Signatures"
	Fault     Kind = "Faults"
	Safety    Kind = "Raft's safety"
	Liveness  Kind = "Raft's liveness"
)

// The kinds that each page of the manual lists. Verdicts and guarantees have pages of their own.
var (
	OfGlossary  = []Kind{Term, Outcome, Error}
	OfAnySystem = []Kind{Checker, Excuse, Doubt, Anomaly, Level}
	OfRaftnode  = []Kind{Safety, Liveness}
)

// Kinds returns the kinds of All, in display order.
func Kinds() []Kind {
	return slices.Concat([]Kind{Verdict}, OfGlossary, []Kind{Guarantee}, OfAnySystem, []Kind{Signature}, OfRaftnode)
}

// All returns all rules, grouped by kind. It omits the faults, which `coup faults` lists.
func All() []Rule {
	rules := slices.Clone(all)
	for _, l := range txn.Levels() {
		rules = append(rules, Rule{Name: l.Name, Kind: Level, Meaning: sentence(l.Means)})
	}
	for _, r := range excuses.Rules() {
		rules = append(rules, Rule{Name: r.ID, Kind: Excuse, Meaning: describeExcuse(r)})
	}
	for _, r := range doubt.Rules() {
		rules = append(rules, Rule{Name: r.ID, Kind: Doubt, Meaning: describeDoubt(r)})
	}
	titles := failure.Titles()
	for _, signature := range slices.Sorted(maps.Keys(titles)) {
		rules = append(rules, Rule{Name: signature, Kind: Signature, Meaning: strings.Join(titles[signature], ". ") + "."})
	}
	return slices.Concat(rules, rulesOf(Term, glossary), rulesOf(Guarantee, guarantees))
}

func rulesOf(kind Kind, terms []term) (rules []Rule) {
	for _, t := range terms {
		rules = append(rules, Rule{Name: t.name, Kind: kind, Meaning: t.meaning})
	}
	return rules
}

var markdownLink = regexp.MustCompile(`\[([^]]*)\]\([^)]*\)`)

func waivedDuties(r excuses.Rule) string {
	var waived []string
	for _, d := range r.Duties {
		waived = append(waived, string(d))
	}
	return strings.Join(waived, ", ")
}

func describeExcuse(r excuses.Rule) string {
	text := fmt.Sprintf("The node or cluster need not %s. Begins: %s Ends: %s", waivedDuties(r), r.When, r.Until)
	return markdownLink.ReplaceAllString(text, "$1")
}

func describeDoubt(r doubt.Rule) string {
	text := fmt.Sprintf("Failure: %s. Why it is only inconclusive: %s", strings.TrimSuffix(r.Failure, "."), r.When)
	return markdownLink.ReplaceAllString(text, "$1")
}

// Find returns the rule with the given name. It ignores case, and treats spaces, hyphens and underscores alike. The
// -process and -realtime variants of an anomaly resolve to the anomaly itself. The name of a model, which a checked
// history file reports as its checker, resolves to the checker of such objects. The glossary also has plurals.
func Find(name string) (Rule, bool) {
	if r, found := findExactly(name); found {
		return r, true
	}
	r, found := findExactly(strings.TrimSuffix(plain(name), "s"))
	if !found || r.Kind != Term {
		return Rule{}, false
	}
	return r, true
}

func findExactly(name string) (Rule, bool) {
	for _, r := range All() {
		if name := plain(name); plain(r.Name) == name || r.Kind == Anomaly &&
			(plain(r.Name)+" process" == name || plain(r.Name)+" realtime" == name) {
			return r, true
		}
	}
	if term, found := otherForms[plain(name)]; found {
		return Find(term)
	}
	for _, m := range model.Models() {
		if plain(m.Name) == plain(name) && m.Name == model.Register {
			return Find(checker.NameLinearizability)
		} else if plain(m.Name) == plain(name) {
			return Find(checker.NameObjects)
		}
	}
	return Rule{}, false
}

// FindFault explains the built-in fault with the given name. That may also be the name of a rule, as "loss" is.
func FindFault(name string) (Rule, bool) {
	for _, f := range catalogue.Every() {
		if f.Name == name {
			return Rule{Name: name, Kind: Fault, Meaning: sentence(f.Summary), Look: "`coup faults " + name + "`."}, true
		}
	}
	return Rule{}, false
}

func sentence(phrase string) string { return strings.ToUpper(phrase[:1]) + phrase[1:] + "." }

// Example returns transactions that exhibit an anomaly, one per line, or nil if there is no example.
func (r Rule) Example() []string { return examples[r.Name] }

func plain(name string) string {
	return strings.NewReplacer("_", " ", "-", " ").Replace(strings.ToLower(strings.TrimSpace(name)))
}
