package report

import (
	"embed"
	"fmt"
	"io"
	"strings"
	"text/template"

	"coup/checker"
	"coup/internal/docgen"
	"coup/internal/format"
	"coup/internal/judge/actions"
	"coup/internal/nemesis/faultname"
	"coup/internal/results/rundir"
)

// mostSummaryBytes limits the size of a summary. GitHub shows no summary larger than 1 MiB, and a job may append to it.
const mostSummaryBytes = 1_000_000

//go:embed *.tmpl
var summaryTexts embed.FS

// summaries are the Markdown templates for CI jobs: summary.tmpl for a run, and series.tmpl for a series.
var summaries = template.Must(template.New("").Funcs(template.FuncMap{
	"printed": faultname.Printed,
	"cell":    cell, "join": strings.Join, "inSeconds": inSeconds, "text": InMarkdown,
	"operations": Operations, "failures": Failures, "faults": Faults, "recovery": Recovery,
	"section": func(title string, rows [][]string) string {
		return fmt.Sprintf("## %s\n\n%s\n", title, docgen.Table(rows))
	},
	"table":      func(rows [][]string) string { return docgen.Table(format.Texts(rows, InMarkdown)) },
	"membership": membershipTable, "failovers": Failovers, "endpoints": endpointsTable,
	"code": codeSpan, "codeBlock": CodeBlock,
}).ParseFS(summaryTexts, "*.tmpl"))

// writeSummary writes the Markdown summary for a CI job's page. parts is the table of runs in a series, or nil for a
// single run. answers come first.
func writeSummary(w io.Writer, info rundir.Info, evidence checker.Evidence, report checker.Report,
	parts [][]string, answers ...ScopeLine) error {
	supporting, weaker := Supporting(report)
	var b strings.Builder
	if err := summaries.ExecuteTemplate(&b, "summary.tmpl", format.Texts(struct {
		Info               rundir.Info
		Report             checker.Report
		Faults             []checker.Fault
		Actions, Parts     [][]string
		Scope, Answers     []ScopeLine
		Supporting, Weaker []checker.Reason
		Distinct           []failureView
	}{info, report, evidence.Faults, actionTable(evidence), parts, fullScope(report), answers, supporting, weaker,
		failureViews(report.DistinctFailures, nil, actions.Of(evidence))},
		InMarkdown)); err != nil {
		return err
	}
	_, err := fmt.Fprintf(w, "%sTo reproduce: %s.\n", shortened(b.String(), mostSummaryBytes), codeSpan(info.Repeat()))
	return err
}

// shortened truncates text to the whole lines that fit into most bytes, and then adds a pointer to the full report.
// Text that fits is returned unchanged.
func shortened(text string, most int) string {
	if len(text) <= most {
		return text
	}
	return text[:strings.LastIndexByte(text[:most], '\n')+1] + "\nThe rest is in " + fileReport + ".\n\n"
}
