package batch

import (
	"fmt"
	"path"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/format"
	"coup/internal/results/answers"
)

// Answers returns the opening of the reports in dir. It adds up the cells that have a scope and no harness error.
func (r Report) Answers(dir string) answers.Answers {
	t := answers.Test{Report: checker.Report{Verdict: r.Verdict}, Failure: r.leadingFailure(dir)}
	withRegisters := 0
	for _, c := range r.Cells {
		if c.Scope == nil || c.Verdict == record.Harness {
			continue
		}
		t.Report.Scope = t.Report.Scope.Merge(c.Scope)
		t.Report.Stats.Invoked += c.Ops
		if c.Scope.Keys > 0 {
			withRegisters++
		}
	}
	cells := len(r.Cells) + len(r.Undone)
	t.Part = "in " + format.Of(cells, "cell")
	if withRegisters < cells {
		t.Part = fmt.Sprintf("in %d of %s", withRegisters, format.Of(cells, "cell"))
	}
	for _, test := range r.Tests() {
		for _, s := range test.Sightings {
			t.Report.DistinctFailures = append(t.Report.DistinctFailures, s.Failure)
		}
	}
	if r.Verdict == record.Inconclusive {
		t.Report.Reasons = append(t.Report.Reasons, r.Unresolved...)
	}
	if len(r.Undone) > 0 {
		t.Omitted = []string{format.Of(len(r.Undone), "cell") + " that did not run"}
	}
	return t.Answers()
}

// leadingFailure returns the failure that explains the verdict, or nil. The record of failures knows most about it,
// but only the cell's run has Porcupine's page.
func (r Report) leadingFailure(dir string) *answers.Failure {
	if f, system := r.Overview.Leading(r.Verdict); f != nil {
		for _, c := range r.Broken() {
			if c.Test != nil && c.Test.System == system && c.link(dir, f) {
				break
			}
		}
		return f
	}
	for _, c := range r.Broken() {
		unlisted := c.Test.Unlisted()
		if i := answers.Leading(r.Verdict, unlisted); i >= 0 {
			f := &answers.Failure{Failure: unlisted[i], Command: c.Again()}
			c.link(dir, f)
			return f
		}
	}
	return nil
}

// link points the links of a failure at the cell's run, and reports whether that shows the failure.
func (c Result) link(dir string, f *answers.Failure) bool {
	page := c.page(dir)
	return page != "" && f.LinkTo(dir, path.Dir(page))
}

// withoutTexts returns a scope without the parts that only the report of its cell shows. s may be nil.
func withoutTexts(s *record.Scope) *record.Scope {
	if s == nil {
		return nil
	}
	brief := *s
	brief.Notes, brief.NoteKinds, brief.Excuses, brief.Forms = nil, nil, nil, nil
	brief.Consistency, brief.Combinations, brief.CrashImages, brief.Refusals = nil, nil, nil, nil
	return &brief
}
