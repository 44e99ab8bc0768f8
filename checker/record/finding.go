package record

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

// MaxReasons limits how many reasons of one kind are listed individually. A system that lost all its data would
// otherwise produce one for every operation.
const MaxReasons = 10

// Conclude converts a finding to reasons: Broken becomes Violation, Disputed becomes Harness, and Unknown becomes
// Inconclusive. If a checker has several rules, its sentences start with the rule's name, as in "I9: ...".
func Conclude(f Finding) (summary string, reasons []Reason) {
	reasons = TimedReasons(Violation, f)
	for i := range reasons[:min(len(reasons), MaxReasons)] {
		if rule, _, found := strings.Cut(reasons[i].Text, ": "); found && ruleName.MatchString(rule) {
			reasons[i].Rule = rule
		}
	}
	return f.Summary, slices.Concat(f.Told, reasons, Reasons(Harness, f.Disputed), Reasons(Inconclusive, f.Unknown))
}

// TimedReasons converts the entries of f.Broken to reasons with the given verdict, each with its time if that is known.
func TimedReasons(verdict Verdict, f Finding) []Reason {
	reasons := Reasons(verdict, f.Broken)
	for i := range min(len(reasons), MaxReasons, len(f.At)) {
		reasons[i].At = f.At[i]
	}
	return reasons
}

var ruleName = regexp.MustCompile(`^[IL][0-9]+$`)

// Reasons converts texts to reasons. Beyond MaxReasons, a final reason counts the omitted ones.
func Reasons(verdict Verdict, texts []string) []Reason {
	var reasons []Reason
	for _, text := range texts[:min(len(texts), MaxReasons)] {
		reasons = append(reasons, Reason{Verdict: verdict, Text: text})
	}
	if more := len(texts) - MaxReasons; more > 0 {
		reasons = append(reasons, Reason{Verdict: verdict, Text: fmt.Sprintf("And %d more of the same kind.", more),
			More: more})
	}
	return reasons
}

// A Finding is the result of one checker.
type Finding struct {
	Summary string   // what was checked
	Broken  []string // violations, one sentence each
	// At holds the time at which each entry of Broken appeared, since the run began. It may be shorter than Broken.
	At      []time.Duration
	Unknown []string // what could not be checked, one sentence each
	// Disputed describes disagreements between two algorithms, one sentence each. They indicate a bug in coup, not in
	// the system under test.
	Disputed []string
	// Told holds violations that need more than one sentence.
	Told []Reason
	// Skipped reports that there was nothing to compare, so that the absence of violations proves nothing.
	Skipped bool
	// Notes are sentences for the scope of the verdict, such as a requirement that was waived.
	Notes []string
}

// AddViolation records a violation and the time at which it appeared.
func (f *Finding) AddViolation(at time.Duration, format string, arguments ...any) {
	f.Broken, f.At = append(f.Broken, fmt.Sprintf(format, arguments...)), append(f.At, at)
}
