package report

import (
	_ "embed"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/results/answers"
)

// answersText defines the template "answers", which the pages of runs and of series share.
//
//go:embed answers.html
var answersText string

// Answers returns the answers for the run or search in dir, with the remarks that limit its verdict.
func Answers(dir string, r checker.Report) answers.Answers {
	a := WithRemarks(answers.Of(dir, r), r.Scope)
	a.Add(answers.TestMore, answers.NextStep(r))
	return a
}

// SoakAnswers is like Answers for a soak, with its GrowthLines.
func SoakAnswers(dir string, r checker.Report, growth []ScopeLine) answers.Answers {
	a := answers.Of(dir, r)
	for _, line := range growth {
		a.Add(line.Label, line.Text)
	}
	return WithRemarks(a, r.Scope)
}

// remarkLabels are the lines of a scope that limit a pass or ask for action. The others are inventory.
var remarkLabels = []string{"guarantee", "staleness", "loss", "unconfirmed", "note"}

// WithRemarks adds the lines of a scope that qualify a verdict. They matter little beside a failure.
func WithRemarks(a answers.Answers, s *record.Scope) answers.Answers {
	for _, line := range ScopeLines(s, true) {
		switch {
		case line.Label == record.NoteRegression:
			a.Add(line.Label, line.Text)
		case a.Failure != nil:
		case slices.Contains(record.Warnings(s), line.Text):
			a.Add(answers.Warning, line.Text)
		case slices.Contains(remarkLabels, line.Label):
			a.Add(line.Label, line.Text)
		}
	}
	return a
}

// Inventory returns the lines of a scope that the answers lack.
func Inventory(a answers.Answers, s *record.Scope, brief bool) []ScopeLine {
	return slices.DeleteFunc(ScopeLines(s, brief), func(line ScopeLine) bool {
		return line.Label == "checked" || line.Label == answers.NotTested ||
			slices.ContainsFunc(a.Lines, func(shown answers.Line) bool { return shown.Text == line.Text })
	})
}

// link returns a relative path as a URL that is safe in HTML and in Markdown.
func link(path string) string {
	segments := strings.Split(strings.TrimLeft(path, "/"), "/")
	for i, segment := range segments {
		segments[i] = inURL.Replace(url.PathEscape(segment))
	}
	return strings.Join(segments, "/")
}

var inURL = strings.NewReplacer(":", "%3A", "&", "%26", "$", "%24")

// answers writes the answers as a list. A headline precedes it, unless the verdict says the same.
func (m *markdown) answers(a answers.Answers) {
	if a.Verdict != record.Pass && a.Headline != "" {
		m.paragraph("**" + InMarkdown(a.Headline) + "**")
	}
	for _, line := range a.Lines {
		text := InMarkdown(line.Text)
		if line.Command != "" {
			text = codeSpan(line.Command)
		} else if line.Page != "" {
			text = fmt.Sprintf("[%s](%s)", strings.ReplaceAll(text, "]", `\]`), link(line.Page))
		}
		m.labeled(line.Label, text)
		if len(line.Block) > 0 {
			m.endList()
			m.paragraph(CodeBlock(strings.Join(line.Block, "\n")))
		}
	}
	m.endList()
}
