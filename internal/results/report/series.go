package report

import (
	_ "embed"
	"errors"
	"html/template"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/checker/stats"
	"coup/internal/format"
	"coup/internal/results/answers"
	"coup/internal/results/rundir"
	"coup/internal/secret"
)

// FileSeries describes a series of runs, such as a sweep, in the format of run.json.
const FileSeries = rundir.FileSeries

// A Series is the combined result of many runs, as shown in their report.
type Series struct {
	Info    rundir.Info
	Verdict record.Verdict
	Line    string // one-sentence summary
	// Answers open the page and the summary. Their headline counts only if they have a failure.
	Answers  answers.Answers
	Notes    []string
	Ops, OK  int
	Findings []Finding
	Tables   []Table
	Repeat   string   `text:"whole"` // the command that repeats the series; may be empty
	Files    []string // other files in the report's directory
	// Checked, if not nil, is the content of verdict.json. Otherwise that has one reason for each finding and note.
	Checked *checker.Report `text:"whole"`
	// Scope, if not nil, is what the runs covered together.
	Scope *record.Scope `text:"whole"`
	// Top and TopMarkdown come first in the page and in the summary. They must be escaped already.
	Top         template.HTML `text:"whole"`
	TopMarkdown string        `text:"whole"`
	// Cases, if not nil, are the test cases of junit.xml.
	Cases []Case
}

// A Case is a part of a series that a CI system shows as a test case.
type Case struct {
	Class, Name string
	Verdict     record.Verdict
	Took        time.Duration
	Reasons     []string
	Output      string
}

// A Finding is a run or other part of a series that did not pass.
type Finding struct {
	Name      string
	Verdict   record.Verdict
	Reasons   []string
	Minimized string `text:"whole"` // the minimized reproduction
	Page      string // the run's own report, relative to the series; may be empty
	Ways      []Way
	InTop     bool // Series.Top describes it, so only verdict.json lists it
}

// A Way is a suggested next command.
type Way struct {
	To      string // its purpose, such as "To reproduce"
	Command string `text:"whole"`
}

// A Table is a named table whose first row is the header.
type Table struct {
	Name   string
	Rows   [][]string
	Folded bool // collapsed by default
	// Pages holds, by the index of a row, the report to which its first cell links.
	Pages map[int]string `text:"whole"`
}

// ScopeTable returns the table of what the parts of a series, such as "runs", covered together.
func ScopeTable(scope *record.Scope, parts string) Table {
	rows := [][]string{{"", "all " + parts + " together"}}
	for _, line := range ScopeLines(scope, false) {
		rows = append(rows, []string{line.Label, line.Text})
	}
	return Table{Name: "Scope", Rows: rows, Folded: true}
}

//go:embed series.html
var seriesText string

var seriesPage = template.Must(template.New("series").Funcs(template.FuncMap{
	"prose": WithCode, "link": link,
	"upper": strings.ToUpper, "time": format.Time, "visible": format.Visible,
	"figure": func(cell string) bool { return strings.Trim(cell, "0123456789,.") == "" },
}).Parse(seriesText + answersText))

// verdict returns the content of verdict.json.
func (s Series) verdict() checker.Report {
	if s.Checked != nil {
		return *s.Checked
	}
	checked := checker.Report{Verdict: s.Verdict, Reasons: []record.Reason{}, Scope: s.Scope,
		Stats: stats.Stats{Invoked: s.Ops, OK: s.OK}}
	for _, f := range s.Findings {
		reason := record.Reason{Verdict: f.Verdict, Checker: "runs", Text: f.Name}
		if len(f.Reasons) > 0 {
			reason.Text += ": " + f.Reasons[0]
		}
		checked.Reasons = append(checked.Reasons, reason)
	}
	for _, note := range s.Notes {
		checked.Reasons = append(checked.Reasons, record.Reason{Verdict: record.Inconclusive, Checker: "runs", Text: note})
	}
	checked.Checkers = []checker.Result{{Name: "runs", Verdict: s.Verdict, Summary: s.Line}}
	return checked
}

// Meaning returns the phrase for the headline.
func (s Series) Meaning() string {
	if s.Checked == nil && s.Verdict != record.Inconclusive {
		return s.Verdict.Meaning()
	}
	return answers.Meaning(s.verdict())
}

// Write writes the series' reports to dir: report.html and summary.md for people, and verdict.json, junit.xml and
// series.json for programs.
func (s Series) Write(dir string) error {
	s.Info = s.Info.Redacted()
	s = format.AllTexts(s, secret.Named)
	checked := s.verdict()
	if s.Scope != nil {
		s.Tables = append(slices.Clip(s.Tables), ScopeTable(s.Scope, "runs"))
	}
	info := s.Info
	info.Schema, info.RecordVersion = rundir.Schema, rundir.RecordVersion
	if s.Answers.Failure == nil {
		s.Answers.Verdict, s.Answers.Headline = s.Verdict, s.Meaning()
	}
	read := format.Texts(s, format.Readable)
	read.Findings = slices.DeleteFunc(read.Findings, func(f Finding) bool { return f.InTop })
	return errors.Join(
		rundir.WriteJSON(filepath.Join(dir, rundir.FileVerdict),
			rundir.NewVerdict(checked.Bounded())),
		rundir.WriteJSON(filepath.Join(dir, FileSeries), info),
		rundir.WriteWhole(Page(dir), func(w io.Writer) error { return seriesPage.Execute(w, read) }),
		rundir.WriteWhole(filepath.Join(dir, fileJUnit), func(w io.Writer) error {
			if s.Cases != nil {
				return writeCases(w, read.Info, read.Cases)
			}
			return writeJUnit(w, info, withoutTitles(format.Texts(checked, format.Readable)))
		}),
		os.WriteFile(filepath.Join(dir, fileSummary), []byte(read.summary()), 0o644),
	)
}
