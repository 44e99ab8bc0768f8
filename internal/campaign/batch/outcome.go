package batch

import (
	"cmp"
	"strings"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/format"
	"coup/internal/judge/outcome"
	"coup/internal/results/report"
)

const (
	classReplay     = "replay"
	longestCaseName = 100
)

// Outcome returns the outcome of the batch. It has a part for each cell, one for each unlisted failure that only a
// replay showed, and one for each that is unresolved.
func (r Report) Outcome() outcome.Outcome {
	class := func(c Cell) string { return strings.TrimSuffix("cell."+c.Subject.System.Name, ".") }
	var parts []outcome.Outcome
	reported := map[[2]string]bool{} // by signature and verdict
	for _, c := range r.Cells {
		part := outcome.Of(c.Name, c.Verdict, c.Reasons[:min(len(c.Reasons), mostReasons)]...)
		part.Class = class(c.Cell)
		part.Accepted = c.AsExpected()
		part.Note = c.known()
		part.Took = c.Took
		part.Parts = c.parts
		parts = append(parts, part)
		for _, f := range c.Test.Unlisted() {
			if !c.AsExpected() && record.Compare(c.Verdict, f.Verdict) <= 0 {
				reported[[2]string{f.Signature, string(f.Verdict)}] = true
			}
		}
	}
	for _, c := range r.Undone {
		part := outcome.Of(c.Name, record.Inconclusive, cmp.Or(c.Missing, "It was not run."))
		part.Class = class(c)
		parts = append(parts, part)
	}
	for _, replay := range r.Replays {
		for _, f := range replay.Test.Unlisted() {
			if key := [2]string{f.Signature, string(f.Verdict)}; !reported[key] {
				reported[key] = true
				part := outcome.OfFailure(f)
				part.Class = classReplay
				part.Took = replay.Took
				parts = append(parts, part)
			}
		}
	}
	for _, reason := range r.Unresolved {
		part := outcome.OfReasons(format.Shorten(reason.Text, longestCaseName), []record.Reason{reason})
		part.Class = classReplay
		parts = append(parts, part)
	}
	whole := outcome.Combine(len(r.Undone) == 0, parts...)
	for _, c := range r.Cells {
		whole.Stats.Invoked += c.Ops
	}
	return whole
}

// casesOf returns a JUnit test case for each part of an outcome.
func casesOf(whole outcome.Outcome) (cases []report.Case) {
	for _, part := range whole.Parts {
		cases = append(cases, report.Case{Class: part.Class, Name: part.Name, Verdict: part.Counted(), Took: part.Took,
			Reasons: part.Texts(), Output: part.Note})
	}
	return cases
}

// checkedIn returns Result.Checked for the verdict of a cell.
func checkedIn(verdict checker.Report) (summaries []string) {
	for _, c := range verdict.Checkers {
		ofHistory := c.Name == checker.NameLinearizability || c.Name == checker.NameObjects ||
			c.Name == checker.NameConsistency
		if ofHistory && c.Verdict == record.Pass && !c.Skipped {
			summaries = append(summaries, c.Summary)
		}
	}
	return summaries
}
