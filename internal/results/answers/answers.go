// Package answers computes the few lines with which every page, summary and terminal verdict opens: what broke, whether
// the history is linearizable, what the cluster survived, how long failovers took, and what was not tested.
//
// The texts contain what systems and users have written, so whoever shows them must escape them.
package answers

import (
	"slices"
	"strings"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/judge"
)

// Answers are the opening of a report.
type Answers struct {
	Verdict  record.Verdict
	Headline string // the title of Failure, or else the meaning of the verdict
	Lines    []Line
	Failure  *Failure `text:"whole"` // the one that the lines describe; may be nil
}

// A Line is one answer.
type Line struct {
	Label string
	Text  string // parts between backquotes are code
	// Command, unless empty, takes the place of Text. It must not be shortened or wrapped.
	Command string `text:"whole"`
	// Page, unless empty, is the file to which Text links. It is relative to the report, with slashes.
	Page string `text:"whole"`
	// Block has the lines of a file, which follow Text.
	Block []string `text:"whole"`
}

// The labels of the lines, in their order.
const (
	Status      = "failure"
	Hint        = "check first"
	LikelyCause = "likely cause"
	Cause       = "cause" // in place of LikelyCause, once a rerun has confirmed it
	Observed    = "observed"
	Commits     = "commits"
	Reproduce   = "reproduce"
	Script      = "script"
	Keep        = "keep it"
	Evidence    = "evidence"
	Others      = "also failed"
	Waive       = "to waive"
	History     = "history"
	Porcupine   = "visualized"
	survived    = "survived"
	Faults      = "faults" // in place of Survived, if the system failed
	Failover    = "failover"
	Stalled     = "stalled"
	NotTested   = "not tested"
	Warning     = "warning"
	TestMore    = "test more"
)

// maxWaivers is how many waivers the answers name.
const maxWaivers = 3

// A Test is a run, a soak, or a series of them.
type Test struct {
	// Report has the verdict, the failures and the scope. It needs no checkers.
	Report  checker.Report
	Failure *Failure // the one to lead with; may be nil
	// Part, unless empty, says which parts of a series Report covers, as in "in 3 of 4 cells". The caller has left out
	// those whose results cannot be trusted.
	Part string
	// Omitted lists what was not tested, besides what the scope says.
	Omitted []string
}

// Of returns the answers for the run, soak, search or sweep in dir. It reads the directory only after a failure.
func Of(dir string, r checker.Report) Answers {
	return Test{Report: r, Failure: leadingFailure(dir, r)}.Answers()
}

// Answers returns the answers for a test.
func (t Test) Answers() Answers {
	r := t.Report
	a := Answers{Verdict: r.Verdict, Headline: Meaning(r), Failure: t.Failure}
	if f := t.Failure; f != nil {
		a.Headline = f.headline()
		a.Lines = f.lines()
		a.Add(Others, otherTitles(r.DistinctFailures, f.Failure))
	}
	if waivers := judge.Waivers(r.Reasons); r.Verdict == record.Inconclusive {
		a.Add(Waive, strings.Join(waivers[:min(len(waivers), maxWaivers)], "; and "))
	}
	a.Add(History, t.history())
	if f := t.Failure; f != nil && f.Porcupine.Path != "" {
		a.Lines = append(a.Lines, Line{Label: Porcupine, Text: "Porcupine's page for " + f.Porcupine.Key,
			Page: f.Porcupine.Path})
	}
	if r.Scope == nil || r.Stats.Invoked == 0 && r.Verdict != record.Pass {
		return a
	}
	label := Faults
	if r.Verdict == record.Pass && len(r.DistinctFailures) == 0 && len(r.Scope.Injected)+disruptions(r).LeaderExits > 0 {
		label = survived
	}
	a.Add(label, faults(r))
	a.Add(Failover, failover(r))
	a.Add(Stalled, stalled(disruptions(r)))
	a.Add(NotTested, t.notTested())
	return a
}

// Add appends a line, unless its text is empty.
func (a *Answers) Add(label, text string) {
	if text != "" {
		a.Lines = append(a.Lines, Line{Label: label, Text: text})
	}
}

// Without returns the answers without the lines that have some labels.
func (a Answers) Without(labels ...string) Answers {
	a.Lines = slices.DeleteFunc(slices.Clone(a.Lines), func(l Line) bool { return slices.Contains(labels, l.Label) })
	return a
}

// Split returns the lines that describe the failure, and those that summarize the whole test.
func (a Answers) Split() (failure, test []Line) {
	if i := slices.IndexFunc(a.Lines, func(l Line) bool {
		return !slices.Contains([]string{Status, Hint, LikelyCause, Cause, Observed, Commits, Reproduce, Evidence, Others},
			l.Label)
	}); i >= 0 {
		return a.Lines[:i], a.Lines[i:]
	}
	return a.Lines, nil
}

// Describes reports whether f is the failure that the answers lead with.
func (a Answers) Describes(f checker.Failure) bool {
	return a.Failure != nil && same(a.Failure.Failure, f)
}

// Meaning is like Report.Meaning, but does not deny the known failures of a search that passed.
func Meaning(r checker.Report) string {
	if r.Verdict == record.Pass && len(r.DistinctFailures) > 0 {
		return "only known failures were found in what was tested"
	}
	return r.Meaning()
}
