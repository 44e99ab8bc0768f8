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
)

// mostSummaryBytes is how long a summary gets. GitHub shows none of more than 1 MiB, and a job may add to it.
const mostSummaryBytes = 1_000_000

//go:embed *.tmpl
var summaryTexts embed.FS

// summaries are the pages for CI jobs: summary.tmpl of a run, and series.tmpl of a series.
var summaries = template.Must(template.New("").Funcs(template.FuncMap{
	"cell": cell, "join": strings.Join, "inSeconds": inSeconds, "text": InMarkdown,
	"operations": Operations, "failures": Failures, "faults": Faults, "recovery": Recovery,
	"section": func(title string, rows [][]string) string {
		return fmt.Sprintf("## %s\n\n%s\n", title, docgen.Table(rows))
	},
	"table": func(rows [][]string) string {
		return docgen.Table(format.Texts(rows, func(text string) string { return cell(InMarkdown(text)) }))
	},
	"membership": func(faults []checker.Fault) [][]string { return format.Texts(membershipTable(faults), cell) },
	"code":       codeSpan, "codeBlock": codeBlock,
}).ParseFS(summaryTexts, "*.tmpl"))

// writeSummary writes the run for a CI job's page. Parts is the table of what it consists of; nil for a single run.
func writeSummary(w io.Writer, info Info, evidence checker.Evidence, report checker.Report, parts [][]string) error {
	supporting, weaker := Supporting(report)
	var b strings.Builder
	if err := summaries.ExecuteTemplate(&b, "summary.tmpl", format.Texts(struct {
		Info               Info
		Report             checker.Report
		Faults             []checker.Fault
		Parts              [][]string
		Scope              []ScopeLine
		Supporting, Weaker []checker.Reason
	}{info, report, evidence.Faults, parts, ScopeLines(report.Scope, false), supporting, weaker},
		InMarkdown)); err != nil {
		return err
	}
	_, err := fmt.Fprintf(w, "%sTo reproduce: %s.\n", shortened(b.String(), mostSummaryBytes), codeSpan(info.Repeat()))
	return err
}

// shortened is a summary's text, or as many whole lines of its beginning as fit, and a word on where the rest is.
func shortened(text string, most int) string {
	if len(text) <= most {
		return text
	}
	return text[:strings.LastIndexByte(text[:most], '\n')+1] + "\nThe rest is in " + fileReport + ".\n\n"
}
