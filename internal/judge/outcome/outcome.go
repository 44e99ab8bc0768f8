// Package outcome holds the result of a test as a tree, whose parts are clusters, windows, seeds, cells or shards.
// [Combine] gives each level its verdict.
package outcome

import (
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/format"
)

// A Kind is the type of a test that has operations of its own.
type Kind int

// The kinds. A batch, or a part that only has a verdict, has none.
const (
	Run        Kind = iota + 1 // its parts are its clusters, if it has several
	Soak                       // its parts are its windows
	Sweep                      // its parts are runs, one for each seed
	Simulation                 // a sweep in the simulator, whose parts are the seeds that did not pass
)

// An Outcome is the result of a test, or of one of its parts.
type Outcome struct {
	// Report has its verdict. The reasons and failures of a sweep are in its parts.
	checker.Report
	Kind  Kind
	Name  string
	Class string // groups the test cases of JUnit
	// Accepted means that it counts as a pass, for example because the user has listed its failures.
	Accepted bool
	Listed   []string // the links of its failures, if they are all known; see [Outcome.WithKnown]
	Note     string
	Dir      string // the directory of a run, if it was kept
	Seed     uint64
	Took     time.Duration
	Parts    []Outcome
	// Votes is the number of short runs that a part stands for, if others can make up for them; see [Seeds].
	Votes int

	// These facts decide whether it has tested enough besides its known failures.
	Lasted      time.Duration
	Planned     time.Duration // 0 if it may end at any time
	Interrupted bool
	Searched    bool // it went on after failures, so its verdict allows for the known ones
}

// Of returns an outcome that has only a verdict, and the texts of its reasons.
func Of(name string, verdict record.Verdict, reasons ...string) Outcome {
	o := Outcome{Name: name, Verdict: verdict}
	for _, text := range reasons {
		o.Reasons = append(o.Reasons, record.Reason{Text: text})
	}
	return o
}

// OfReasons returns an outcome whose verdict is that of its worst reason. It passes if it has none.
func OfReasons(name string, reasons []record.Reason) Outcome {
	o := Of(name, record.Decide(reasons))
	o.Reasons = reasons
	return o
}

// OfFailure returns the outcome of a single failure.
func OfFailure(f checker.Failure) Outcome { return Of(f.Signature, f.Verdict, f.Title) }

// OfRun returns the outcome of the run in dir.
func OfRun(dir string, r checker.Report) Outcome { return Outcome{Kind: Run, Dir: dir, Report: r} }

// Combine decides whether a test has passed. The test has the worst verdict among its parts, and cannot pass if it has
// none, or is not complete. There is one exception: parts with Votes that merely tested too little are outvoted by as
// many that passed.
func Combine(complete bool, parts ...Outcome) Outcome {
	whole := Outcome{Verdict: record.Pass, Parts: parts}
	lead := 0 // of the votes for a pass
	for _, part := range parts {
		if part.Votes > 0 && part.TestedTooLittle() {
			lead -= part.Votes
			continue
		}
		if part.Counted() == record.Pass {
			lead += part.Votes
		}
		whole.Verdict = record.Worst(whole.Verdict, part.Counted())
	}
	if !complete || len(parts) == 0 || lead < 0 {
		whole.Verdict = record.Worst(whole.Verdict, record.Inconclusive)
	}
	return whole
}

// Counted returns the verdict with which a part counts for the whole.
func (o Outcome) Counted() record.Verdict {
	if o.Accepted {
		return record.Pass
	}
	return o.Verdict
}

// Runs returns the parts of a sweep on real nodes, and nil for any other test.
func (o Outcome) Runs() []Outcome {
	if o.Kind != Sweep {
		return nil
	}
	return o.Parts
}

// AllReasons returns the reasons of a test, including those of its runs.
func (o Outcome) AllReasons() []record.Reason {
	all := slices.Clone(o.Reasons)
	for _, run := range o.Runs() {
		all = append(all, run.Reasons...)
	}
	return all
}

// AllFailures returns the failures of a test, including those of its runs.
func (o Outcome) AllFailures() []checker.Failure {
	all := slices.Clone(o.DistinctFailures)
	for _, run := range o.Runs() {
		all = append(all, run.DistinctFailures...)
	}
	return all
}

// Texts returns the texts of the reasons.
func (o Outcome) Texts() (texts []string) {
	for _, reason := range o.Reasons {
		texts = append(texts, reason.Text)
	}
	return texts
}

// Rows returns a header row, and one row for each part. Those of its own parts that did not pass follow it.
func (o Outcome) Rows() [][]string {
	rows := [][]string{{"part", "verdict", "why"}}
	for _, part := range o.Parts {
		rows = append(rows, part.row(""))
		for _, inner := range part.Parts {
			if inner.Counted() != record.Pass {
				rows = append(rows, inner.row("- "))
			}
		}
	}
	return rows
}

func (o Outcome) row(prefix string) []string {
	why := o.Note
	if len(o.Reasons) > 0 {
		why += " " + format.FirstSentence(o.Reasons[0].Text)
	}
	return []string{prefix + o.Name, string(o.Verdict), strings.TrimSpace(why)}
}
