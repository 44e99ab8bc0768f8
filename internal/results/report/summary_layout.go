package report

import (
	"fmt"
	"strings"

	"coup/internal/docgen"
	"coup/internal/format"
)

const (
	// mostSummaryBytes limits the size of a summary. GitHub shows no summary larger than 1 MiB, and a job may append to
	// it.
	mostSummaryBytes = 1_000_000
	// passLines is the number of lines that the summary of a pass may show.
	passLines = 40
	// frameLines is the room for the command, the fold, and a pointer to the page in the fold.
	frameLines = 9
)

const restInPage = "\nThe rest is in " + fileReport + ".\n\n"

// A summary is a Markdown document with an open part, the command that repeats its test, and a folded part.
type summary struct {
	open, repeat  string
	title, folded string
	mostLines     int // of the whole document; 0 for no limit
}

func (s summary) String() string {
	if s.mostLines > 0 {
		s.open = firstLines(s.open, s.mostLines-frameLines)
		s.folded = firstLines(s.folded, s.mostLines-strings.Count(s.open, "\n")-6)
	}
	text := shortened(s.open, mostSummaryBytes)
	room := max(0, mostSummaryBytes-len(text))
	if s.repeat != "" {
		text += fmt.Sprintf("To run it again: %s\n\n", codeSpan(s.repeat))
	}
	if folded := strings.TrimSpace(shortened(s.folded, room)); folded != "" {
		text += fmt.Sprintf("<details><summary>%s</summary>\n\n%s\n\n</details>\n", s.title, folded)
	}
	return text
}

// shortened truncates text to the whole lines that fit into most bytes, and then adds a pointer to the full report.
// Text that fits is returned unchanged.
func shortened(text string, most int) string {
	if len(text) <= most {
		return text
	}
	return text[:strings.LastIndexByte(text[:most], '\n')+1] + restInPage
}

// firstLines is like shortened for a number of lines, which includes the pointer and must leave room for it.
func firstLines(text string, most int) string {
	if strings.Count(text, "\n") <= most {
		return text
	}
	lines := strings.SplitAfter(text, "\n")
	return strings.Join(lines[:most-strings.Count(restInPage, "\n")], "") + restInPage
}

// markdown collects the blocks of a summary.
type markdown struct {
	strings.Builder
	inList bool
}

// paragraph writes a block that is escaped already, unless it is empty.
func (m *markdown) paragraph(escaped string) {
	if escaped != "" {
		m.WriteString(escaped + "\n\n")
	}
}

// item writes an element of a list. It escapes only the quotes, which it nests below the text.
func (m *markdown) item(escaped string, quotes ...string) {
	m.inList = true
	m.WriteString("- " + escaped + "\n")
	for _, quote := range quotes {
		m.WriteString("  - " + InMarkdown(quote) + "\n")
	}
}

// labeled is like item for a text with a label. It writes nothing for an empty text.
func (m *markdown) labeled(label, escaped string, quotes ...string) {
	if escaped != "" {
		m.item("**"+InMarkdown(label)+"**: "+escaped, quotes...)
	}
}

func (m *markdown) endList() {
	if m.inList {
		m.WriteString("\n")
	}
	m.inList = false
}

// table writes a table under a heading, unless it has only a header.
func (m *markdown) table(title string, rows [][]string) {
	if len(rows) > 1 {
		m.paragraph("## " + InMarkdown(title))
		m.paragraph(strings.TrimSpace(docgen.Table(format.Texts(rows, InMarkdown))))
	}
}
