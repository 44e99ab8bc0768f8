package campaign

import (
	"strings"
	"time"

	"coup/checker"
	"coup/internal/format"
	"coup/internal/present/report"
)

// An Outcome is the result of a test, or of one of its parts, such as a seed, a cell or a shard.
type Outcome struct {
	Name    string
	Class   string // groups the test cases of JUnit
	Verdict checker.Verdict
	// Accepted means that the user has listed its failures, so that it counts as a pass.
	Accepted bool
	Reasons  []string
	Note     string
	Took     time.Duration
	Parts    []Outcome
}

// Combine returns the outcome of a test with some parts. Its verdict is that of the worst one. It cannot pass if it has
// no parts, or is not complete.
func Combine(complete bool, parts ...Outcome) Outcome {
	whole := Outcome{Verdict: checker.Pass, Parts: parts}
	if !complete || len(parts) == 0 {
		whole.Verdict = checker.Inconclusive
	}
	for _, part := range parts {
		whole.Verdict = checker.Worst(whole.Verdict, part.counted())
	}
	return whole
}

func (o Outcome) counted() checker.Verdict {
	if o.Accepted {
		return checker.Pass
	}
	return o.Verdict
}

// Cases returns a JUnit test case for each part.
func (o Outcome) Cases() (cases []report.Case) {
	for _, part := range o.Parts {
		cases = append(cases, report.Case{Class: part.Class, Name: part.Name, Verdict: part.counted(), Took: part.Took,
			Reasons: part.Reasons, Output: part.Note})
	}
	return cases
}

// Rows returns a header row, followed by one row for each part.
func (o Outcome) Rows() [][]string {
	rows := [][]string{{"part", "verdict", "why"}}
	for _, part := range o.Parts {
		why := part.Note
		if len(part.Reasons) > 0 {
			why += " " + format.FirstSentence(part.Reasons[0])
		}
		rows = append(rows, []string{part.Name, string(part.Verdict), strings.TrimSpace(why)})
	}
	return rows
}
