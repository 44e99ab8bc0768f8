package batch

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/format"
	"coup/internal/results/failurerecord"
	"coup/internal/results/overview"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
	"coup/internal/version"
)

// FileReport holds the Report as JSON, next to report.html and summary.md.
const FileReport = "batch.json"

// Rows returns a header row followed by one row per cell.
func (r Report) Rows() [][]string {
	rows := [][]string{{"cell", "verdict", "took", "why", "system"}}
	for _, c := range r.Cells {
		why := ""
		if len(c.Reasons) > 0 {
			why = c.Reasons[0]
		}
		if known := c.known(); known != "" {
			why = strings.TrimSpace(known + " " + why)
		}
		rows = append(rows, []string{c.Name, string(c.Verdict), c.Took.Round(time.Second).String(), why, c.Tested})
	}
	for _, c := range r.Undone {
		status := "not done"
		if c.Missing != "" {
			status = "skipped"
		}
		rows = append(rows, []string{c.Name, status, "", c.Missing, c.Tested})
	}
	return rows
}

// news sorts the failures into tables of new findings, published bugs and documented limitations. It returns nil if no
// cell expects a failure.
func (r Report) news() (tables []report.Table) {
	if !slices.ContainsFunc(r.Cells, func(c Result) bool { return c.Expect != "" }) {
		return nil
	}
	const fresh, published, documented = 0, 1, 2
	tables = []report.Table{
		fresh:      {Name: "New", Rows: [][]string{{"cell", "finding"}}},
		published:  {Name: "Published bugs", Rows: [][]string{{"cell", "finding", "reference"}}},
		documented: {Name: "Documented by the maintainers", Rows: [][]string{{"cell", "finding", "reference"}}},
	}
	for _, c := range r.Cells {
		if c.Verdict != record.Violation && c.Verdict != record.Unavailable {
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
	passed, known := 0, 0
	for _, cell := range r.Outcome().Parts[:len(r.Cells)] {
		if cell.Counted() == record.Pass {
			passed++
		}
		if cell.Accepted {
			known++
		}
	}
	line := fmt.Sprintf("%d of %d cells passed,", passed, len(r.Cells)+len(r.Undone))
	if known > 0 {
		line += fmt.Sprintf(" counting %d with only known failures,", known)
	}
	line += fmt.Sprintf(" in %v", r.Took.Round(time.Second))
	if systems := Systems(r.all()); systems != "" {
		line += ", testing " + systems
	}
	if len(r.Broken()) == 0 && slices.ContainsFunc(r.Replays, func(r Replay) bool { return r.Test.Unlisted() != nil }) {
		line += ", but a replay showed an unlisted failure"
	} else if len(r.Unresolved) > 0 {
		line += ", with " + format.Of(len(r.Unresolved), "open failure") + " unresolved"
	}
	return line
}

// Again returns the command that reproduces the cell's result.
func (c Result) Again() string {
	command := c.Command
	if len(c.Failed) > 0 {
		command = c.Failed[0].Command
	}
	words := []string{"coup"}
	if c.Program != "" {
		words[0] = format.Quote(c.Program)
	}
	for _, w := range command {
		words = append(words, format.Quote(w))
	}
	return strings.Join(words, " ")
}

// Write writes the batch's JSON and human-readable reports to dir.
func (r Report) Write(dir string) error {
	pages := map[int]string{}
	for i, c := range r.Cells {
		pages[i+1] = c.page(dir)
	}
	options, err := json.Marshal(map[string]any{"faults": []string{"by cell"}, "system": Systems(r.all())})
	page := report.Series{
		Info: rundir.Info{Name: "batch " + r.Profile, Started: r.Began, Timeline: record.Timeline{End: r.Took},
			Options: options, Versions: map[string]string{"coup": version.Self()}},
		Verdict: r.Verdict, Line: r.Line() + ".", Answers: r.Answers(dir),
		Tables: append(r.news(), report.Table{Name: "All cells", Rows: r.Rows(), Pages: pages}),
		Files:  []string{FileReport},
	}
	if checked, ok := r.checkedTable(dir); ok {
		page.Tables = append(page.Tables, checked)
	}
	page.Cases = casesOf(r.Outcome())
	if r.Overview != nil && err == nil {
		page.TopMarkdown = r.Overview.Markdown()
		page.Top, err = r.Overview.HTML()
	}
	for _, warning := range slices.Concat(r.Warnings, r.InputWarnings) {
		page.Line += " Warning: " + strings.TrimSuffix(warning, ".") + "."
	}
	if len(r.Replays) > 0 {
		page.Tables = append(page.Tables, report.Table{Name: "Replays", Rows: r.replayRows(), Folded: true})
	}
	if len(r.CrashPoints) > 0 {
		page.Tables = append(page.Tables, report.Table{Name: "Crash point coverage", Rows: crashPointRows(r.CrashPoints)})
	}
	for _, c := range r.Cells {
		page.Ops += c.Ops
		if own := c.page(dir); own != "" && c.Verdict == record.Pass && c.Checked == nil {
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
		found.InTop = r.inOverview(c.Test) && (c.Verdict == record.Violation || c.Verdict == record.Unavailable)
		page.Findings = append(page.Findings, found)
	}
	for _, c := range page.Cases {
		if c.Class == classReplay && c.Verdict != record.Pass {
			page.Findings = append(page.Findings, report.Finding{Name: "replay", Verdict: c.Verdict, Reasons: c.Reasons,
				InTop: r.Overview != nil && r.Warnings == nil && c.Verdict != record.Inconclusive})
		}
	}
	return errors.Join(err, rundir.WriteJSON(filepath.Join(dir, FileReport), r), page.Write(dir))
}

// page returns the path of the cell's own report relative to the batch's directory, or "" if there is none.
func (c Result) page(dir string) string {
	if c.Dir == "" {
		return ""
	}
	runs := filepath.Join(dir, filepath.FromSlash(c.Dir), "runs")
	if target, err := os.Readlink(filepath.Join(runs, "latest")); err == nil { // a search has several runs
		return report.Within(dir, report.Page(filepath.Join(runs, target)))
	}
	// The pattern is well formed.
	pages, _ := filepath.Glob(report.Page(filepath.Join(runs, "*", "*")))
	if len(pages) == 0 {
		return ""
	}
	return report.Within(dir, pages[0])
}

// mostReasons is how many of a cell's reasons the report shows.
const mostReasons = 10

// Broken returns the cells that neither passed nor failed as expected, ordered by severity and then by execution.
func (r Report) Broken() (cells []Result) {
	for _, v := range []record.Verdict{record.Violation, record.Harness, record.Unavailable, record.Inconclusive} {
		for _, c := range r.Cells {
			if c.Verdict == v && !c.AsExpected() {
				cells = append(cells, c)
			}
		}
	}
	return cells
}

// inOverview reports whether a test has unlisted failures, and the overview shows them all as such.
func (r Report) inOverview(t *failurerecord.Test) bool {
	return r.Overview != nil && len(t.Unlisted()) > 0 && !slices.ContainsFunc(t.Unlisted(), func(f checker.Failure) bool {
		return !slices.ContainsFunc(r.Overview.Failures, func(o overview.Failure) bool {
			return o.Signature == f.Signature && o.Urgent() && o.Showed
		})
	})
}

func (r Report) replayRows() [][]string {
	rows := [][]string{{"failure", "outcome", "took", "why"}}
	for _, replay := range r.Replays {
		rows = append(rows, []string{replay.Title, string(replay.Outcome), format.Time(replay.Took), replay.Problem})
	}
	return rows
}

// checkedTable returns what each cell found consistent. ok is false if no cell says so.
func (r Report) checkedTable(dir string) (t report.Table, ok bool) {
	t = report.Table{Name: "What was checked", Rows: [][]string{{"cell", "result"}}, Folded: true, Pages: map[int]string{}}
	for _, c := range r.Cells {
		if len(c.Checked) > 0 {
			t.Pages[len(t.Rows)] = c.page(dir)
			t.Rows = append(t.Rows, []string{c.Name, strings.Join(c.Checked, " ")})
		}
	}
	return t, len(t.Rows) > 1
}
