// Package report renders the result of a run: junit.xml for programs, and report.html and summary.md for people. A
// [Series] is the report of many runs, such as a sweep.
package report

import (
	"cmp"
	_ "embed"
	"encoding/base64"
	"fmt"
	"html/template"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/format"
	"coup/internal/judge/actions"
	"coup/internal/judge/rules"
	"coup/internal/results/answers"
	"coup/internal/results/rundir"
)

// The reports in a run's directory.
const (
	fileReport  = "report.html"
	fileSummary = "summary.md"
	fileJUnit   = "junit.xml"
)

// Within returns path as a link relative to a page in dir. An empty path stays empty.
func Within(dir, path string) string {
	if path == "" {
		return ""
	}
	if short, err := filepath.Rel(dir, path); err == nil {
		return filepath.ToSlash(short)
	}
	return path
}

// Page returns the path of the HTML report of the run in dir.
func Page(dir string) string { return filepath.Join(dir, fileReport) }

//go:embed report.html
var reportText string

var reportPage = template.Must(template.New("report").Funcs(template.FuncMap{
	"count": format.Count, "seconds": format.Seconds, "time": format.Time, "upper": strings.ToUpper,
	"of": format.Of, "join": strings.Join, "precise": precise, "prose": WithCode,
	"warnings": record.Warnings, "viewerAssets": ViewerAssets, "link": link, "visible": format.Visible,
	// An SVG embedded as an image cannot affect the page, whatever it contains.
	"picture": func(svg string) template.URL {
		return template.URL("data:image/svg+xml;base64," + base64.StdEncoding.EncodeToString([]byte(svg)))
	},
	"rule": func(r record.Reason) string {
		rule, _ := rules.Find(Explained(r))
		return rule.Meaning
	},
}).Parse(reportText + viewerText + answersText))

// reported is the data for the report.html template.
type reported struct {
	Info       rundir.Info
	Report     checker.Report
	Actions    [][]string
	Nodes      int
	Viewer     viewer
	Files      []string // the run's other files that exist
	Repeat     string
	Distinct   []failureView
	Supporting []reasonView // the reasons that support the verdict, except the proofs of Distinct
	Weaker     []reasonView // the other reasons
	Scope      []ScopeLine
	Answers    answers.Answers
	// Story and Summary divide the answers, if the page opens with a failure and its timeline.
	Story, Summary answers.Answers
	Age            string // of the cluster, in a window of a soak
	Tables         struct{ Operations, Failures, Faults, Impact, Recipe, Parts, Membership, PodEvents [][]string }
	Failovers      [][]string
	Endpoints      [][]string
	Joint          []string // outcomes of concurrent membership changes
}

// writeReport writes a self-contained HTML report with the given timeline drawing. parts is the table of runs in a
// series, or nil for a single run.
func writeReport(w io.Writer, dir string, info rundir.Info, evidence record.Evidence, report checker.Report,
	drawing template.HTML, parts [][]string, a answers.Answers) error {
	again := format.Readable(info.Repeat())
	where := info
	info = format.Texts(info, format.Readable)
	r := reported{
		Info: info, Report: report, Actions: actionTable(evidence),
		Nodes:  cmp.Or(len(info.Check.Members), len(nodesOf(evidence.Observations))), // without the spare nodes of faults
		Viewer: viewer{Drawing: drawing}, Repeat: again, Answers: a,
		Scope: Inventory(a, report.Scope, false),
	}
	if info.Window != nil {
		until := record.Never
		if len(report.DistinctFailures) > 0 {
			until = cmp.Or(report.DistinctFailures[0].At, until)
		}
		r.Age = info.Window.Age.After(evidence, until).String()
	}
	reasons := reasonViews(dir, where, report, parts != nil)
	r.Distinct = failureViews(report.DistinctFailures, reasons, actions.Of(evidence), a)
	if len(r.Distinct) > 0 && r.Distinct[0].Leading {
		r.Story.Lines, r.Summary.Lines = a.Split()
	}
	for i, reason := range reasons {
		switch {
		case slices.ContainsFunc(r.Distinct, func(f failureView) bool { return f.Shown == &reasons[i] }):
		case reason.R.Verdict == report.Verdict:
			r.Supporting = append(r.Supporting, reason)
		default:
			r.Weaker = append(r.Weaker, reason)
		}
	}
	if r.Tables.Impact = Impact(report.Impact); parts != nil {
		r.Tables.Impact = Recovery(report.Recovery)
	}
	r.Tables.Operations, r.Tables.Failures, r.Tables.Faults = Operations(report.Stats),
		Failures(report.Stats), Faults(report)
	r.Tables.Membership = membershipTable(evidence.Faults)
	r.Failovers, r.Endpoints = Failovers(report.Failovers), endpointsTable(info.Endpoints)
	r.Tables.PodEvents = podEvents(dir, where)
	r.Tables.Parts = parts
	if parts == nil && drawing != "" {
		r.Viewer = newViewer(dir, where, evidence, report, drawing)
	}
	if report.Recipe != nil {
		r.Tables.Recipe = report.Recipe.Table()
	}
	for _, row := range report.Coverage.Rows {
		if row.Joint != nil {
			r.Joint = append(r.Joint, fmt.Sprintf("%s: %s", row.Fault, row.Joint))
		}
	}
	for _, name := range []string{rundir.FileInfo, rundir.FileHistory, rundir.FileFaults, rundir.FileObservations,
		rundir.FileLooks, rundir.FileVerdict, fileJUnit,
		rundir.FileSoak} {
		// junit.xml and verdict.json are written together with the report, and may not exist yet.
		if _, err := os.Stat(filepath.Join(dir, name)); err == nil || name == fileJUnit || name == rundir.FileVerdict {
			r.Files = append(r.Files, name)
		}
	}
	return reportPage.Execute(w, r)
}
