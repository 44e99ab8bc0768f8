package report

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"coup/checker"
	"coup/checker/record"
	"coup/checker/stats"
	"coup/internal/format"
	"coup/internal/judge/actions"
	"coup/internal/results/answers"
	"coup/internal/results/rundir"
)

// writeSummary writes the Markdown summary of a run or soak for a CI job's page. parts is the table of a soak's
// windows, or nil.
func writeSummary(w io.Writer, info rundir.Info, evidence record.Evidence, r checker.Report, parts [][]string,
	a answers.Answers) error {
	var open, folded markdown
	open.paragraph("# coup: " + InMarkdown(string(r.Verdict)))
	open.paragraph(InMarkdown(describeRun(info, r.Stats)))
	open.answers(a)
	open.findings(r, a, actions.Of(evidence))
	open.table("Failovers", Failovers(r.Failovers))
	if r.Recipe != nil {
		open.table("Steps of the recipe "+r.Recipe.Name, r.Recipe.Table())
		open.paragraph(InMarkdown(r.Recipe.Bound()))
	}
	for _, line := range Inventory(a, r.Scope, false) {
		folded.labeled(line.Label, InMarkdown(line.Text))
	}
	s := summary{repeat: info.Repeat(), title: "Scope, checks and statistics"}
	if r.Verdict == record.Pass { // the page has the tables
		folded.labeled("checks passed", InMarkdown(strings.Join(passedChecks(r), ", ")))
		s.title, s.mostLines = "Scope and checks", passLines
	} else {
		folded.endList()
		folded.statistics(info, evidence, r, parts)
	}
	if a.Failure != nil && a.Failure.Command == s.repeat {
		s.repeat = ""
	}
	s.open, s.folded = open.String(), folded.String()
	_, err := io.WriteString(w, s.String())
	return err
}

func describeRun(info rundir.Info, stats stats.Stats) string {
	return fmt.Sprintf("%s on %s, seed %d, %s. %s, %s ok.", info.Subject(), info.Environment, info.Seed,
		format.Time(info.Timeline.End), format.Of(stats.Invoked, "operation"), format.Count(stats.OK))
}

func passedChecks(r checker.Report) (names []string) {
	for _, c := range r.Checkers {
		if c.Verdict == record.Pass && !c.Skipped {
			names = append(names, c.Name)
		}
	}
	return names
}

// findings writes the failures and the reasons of a verdict.
func (m *markdown) findings(r checker.Report, a answers.Answers, done []actions.Action) {
	for _, f := range failureViews(r.DistinctFailures, nil, done, a) {
		m.paragraph("## " + InMarkdown(f.Heading))
		m.paragraph(InMarkdown(f.Summary) + ".")
		if len(f.Proof) > 0 {
			m.labeled("proof", InMarkdown(f.Proof[0]), f.Proof[1:]...)
		}
		for _, line := range f.Lines {
			m.labeled(line.Label, InMarkdown(line.Text), line.Quotes...)
		}
		m.endList()
	}
	supporting, weaker := Supporting(r)
	supporting = slices.DeleteFunc(supporting, func(reason record.Reason) bool {
		return slices.ContainsFunc(r.DistinctFailures, func(f checker.Failure) bool {
			return len(f.Proof) > 0 && strings.HasSuffix(reason.Text, f.Proof[0]) // a soak prefixes the window
		})
	})
	if len(r.DistinctFailures) > 0 && len(supporting) > 0 {
		m.paragraph("## More symptoms")
	}
	for _, reason := range supporting {
		m.labeled(string(reason.Verdict), InMarkdown("("+reason.Checker+") "+reason.Text), reason.Details...)
	}
	m.endList()
	if len(weaker) > 0 {
		m.paragraph("## Other findings")
		m.paragraph("These did not decide the verdict.")
	}
	for _, reason := range weaker {
		m.labeled(string(reason.Verdict), InMarkdown("("+reason.Checker+") "+reason.Text))
	}
	m.endList()
}

// statistics writes the tables of a run.
func (m *markdown) statistics(info rundir.Info, evidence record.Evidence, r checker.Report, parts [][]string) {
	checks := [][]string{{"checker", "verdict", "summary"}}
	for _, c := range r.Checkers {
		if c.Skipped {
			c.Verdict = "skipped"
		}
		checks = append(checks, []string{c.Name, string(c.Verdict), c.Summary})
	}
	m.table("Endpoints", endpointsTable(info.Endpoints))
	m.table("Checks", checks)
	m.table("Windows", parts)
	m.table("Operations", Operations(r.Stats))
	m.table("Failed operations", Failures(r.Stats))
	m.table("Operations during faults", Faults(r))
	for _, row := range r.Coverage.Rows {
		if row.Joint != nil {
			m.paragraph(InMarkdown(fmt.Sprintf("%s: %s", row.Fault, row.Joint)))
		}
	}
	m.table("Recovery times", Recovery(r.Recovery))
	m.table("Fault timeline", actionTable(evidence)) // which includes the membership requests
}

// summary returns the Markdown summary of a series. A pass folds everything but its answers.
func (s Series) summary() string {
	var open, details, tables markdown
	open.paragraph(fmt.Sprintf("# %s: %s", InMarkdown(s.Info.Name), InMarkdown(string(s.Verdict))))
	open.paragraph(InMarkdown(s.Line))
	open.answers(s.Answers)
	for _, note := range s.Notes {
		open.item(InMarkdown(note))
	}
	open.endList()
	details.paragraph(strings.TrimSpace(s.TopMarkdown))
	for _, f := range s.Findings {
		details.paragraph(fmt.Sprintf("## %s: %s", InMarkdown(f.Name), InMarkdown(string(f.Verdict))))
		for _, reason := range f.Reasons {
			details.item(InMarkdown(reason))
		}
		details.endList()
		if f.Minimized != "" {
			details.paragraph(CodeBlock(f.Minimized))
		}
		for _, way := range f.Ways {
			details.paragraph(InMarkdown(way.To) + ": " + codeSpan(way.Command))
		}
	}
	for _, t := range s.Tables {
		tables.table(t.Name, t.Rows)
	}
	all := summary{open: open.String() + details.String(), repeat: s.Repeat, title: "Details", folded: tables.String()}
	if s.Verdict == record.Pass {
		all.open, all.folded = firstLines(open.String(), passLines-frameLines), details.String()+tables.String()
	}
	return all.String()
}
