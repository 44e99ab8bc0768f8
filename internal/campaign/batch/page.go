package batch

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/internal/present/report"
)

// FileReport holds the Report as JSON, next to report.html and summary.md.
const FileReport = "batch.json"

// Rows returns a header row followed by one row per cell.
func (r Report) Rows() [][]string {
	rows := [][]string{{"cell", "verdict", "took", "why"}}
	for _, c := range r.Cells {
		why := ""
		if len(c.Reasons) > 0 {
			why = c.Reasons[0]
		}
		if known := c.known(); known != "" {
			why = strings.TrimSpace(known + " " + why)
		}
		rows = append(rows, []string{c.Name, string(c.Verdict), c.Took.Round(time.Second).String(), why})
	}
	for _, c := range r.Undone {
		status := "not done"
		if c.Missing != "" {
			status = "skipped"
		}
		rows = append(rows, []string{c.Name, status, "", c.Missing})
	}
	return rows
}

// news sorts the failures into tables of new findings, published bugs and documented limitations. It returns nil if no
// cell expects a failure.
func (r Report) news() (tables []report.Table) {
	if !slices.ContainsFunc(r.Cells, func(c Result) bool { return c.Expect != "" || c.Listed != nil }) {
		return nil
	}
	const fresh, published, documented = 0, 1, 2
	tables = []report.Table{
		fresh:      {Name: "New", Rows: [][]string{{"cell", "finding"}}},
		published:  {Name: "Published bugs", Rows: [][]string{{"cell", "finding", "reference"}}},
		documented: {Name: "Documented by the maintainers", Rows: [][]string{{"cell", "finding", "reference"}}},
	}
	for _, c := range r.Cells {
		if c.Verdict != checker.Violation && c.Verdict != checker.Unavailable {
			continue
		}
		kind, row := fresh, []string{c.Name, strings.Join(c.Reasons[:min(1, len(c.Reasons))], "")}
		if c.Listed != nil {
			kind, row = published, append(row, strings.Join(c.Listed, ", "))
		} else if c.AsExpected() {
			if kind, row = documented, append(row, c.Link); c.Bug {
				kind = published
			}
		}
		tables[kind].Rows = append(tables[kind].Rows, row)
	}
	return slices.DeleteFunc(tables, func(t report.Table) bool { return len(t.Rows) == 1 })
}

// Line returns a one-sentence summary.
func (r Report) Line() string {
	passed, known := 0, ""
	for _, c := range r.Cells {
		if c.Verdict == checker.Pass {
			passed++
		}
	}
	if n := len(slices.DeleteFunc(slices.Clone(r.Cells), func(c Result) bool { return !c.AsExpected() })); n > 0 {
		known = fmt.Sprintf(" and %d reproduced a known failure,", n)
	}
	return fmt.Sprintf("%d of %d cells passed,%s in %v", passed, len(r.Cells)+len(r.Undone), known,
		r.Took.Round(time.Second))
}

// Again returns the command that reproduces the cell's result.
func (c Result) Again() string {
	command := c.Command
	if len(c.Failed) > 0 {
		command = c.Failed[0].Command
	}
	words := []string{"coup"}
	if c.Program != "" {
		words[0] = report.Quote(c.Program)
	}
	for _, w := range command {
		words = append(words, report.Quote(w))
	}
	return strings.Join(words, " ")
}

// Write writes the batch's JSON and human-readable reports to dir.
func (r Report) Write(dir string) error {
	page := report.Series{
		Info: report.Info{Name: "batch " + r.Profile, Started: r.Began, Timeline: checker.Timeline{End: r.Took},
			Options: []byte(`{"faults":["by cell"]}`)}, Verdict: r.Verdict, Line: r.Line() + ".",
		Tables: append(r.news(), report.Table{Name: "All cells", Rows: r.Rows()}), Files: []string{FileReport},
	}
	if len(r.CrashPoints) > 0 {
		page.Tables = append(page.Tables, report.Table{Name: "Crash point coverage", Rows: crashPointRows(r.CrashPoints)})
	}
	for _, c := range r.Cells {
		if own := c.page(dir); own != "" && c.Verdict == checker.Pass {
			page.Files = append(page.Files, own)
		}
	}
	for _, c := range r.Undone {
		page.Notes = append(page.Notes, c.Name+": "+cmp.Or(c.Missing, "it was not run."))
	}
	for _, c := range r.Broken() {
		found := report.Finding{Name: c.Name, Verdict: c.Verdict, Reasons: c.Reasons[:min(len(c.Reasons), mostReasons)],
			Minimized: c.Minimized, Page: c.page(dir)}
		found.Ways = append(found.Ways, report.Way{To: "To reproduce", Command: c.Again()})
		page.Findings = append(page.Findings, found)
	}
	return errors.Join(report.WriteJSON(filepath.Join(dir, FileReport), r), page.Write(dir))
}

// page returns the path of the cell's own report relative to the batch's directory, or "" if there is none.
func (c Result) page(dir string) string {
	if c.Dir == "" {
		return ""
	}
	// The pattern is well formed.
	pages, _ := filepath.Glob(report.Page(filepath.Join(dir, filepath.FromSlash(c.Dir), "runs", "*", "*")))
	if len(pages) == 0 {
		return ""
	}
	return report.Within(dir, pages[0])
}

// mostReasons is how many of a cell's reasons the report shows.
const mostReasons = 10

// Broken returns the cells that neither passed nor failed as expected, ordered by severity and then by execution.
func (r Report) Broken() (cells []Result) {
	for _, v := range []checker.Verdict{checker.Violation, checker.Harness, checker.Unavailable, checker.Inconclusive} {
		for _, c := range r.Cells {
			if c.Verdict == v && !c.AsExpected() {
				cells = append(cells, c)
			}
		}
	}
	return cells
}
