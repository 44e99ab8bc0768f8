package terminal

import (
	"fmt"
	"strings"

	"coup/internal/format"
	"coup/internal/format/columns"
)

// Table formats rows as aligned columns. The first column is left-aligned, and the others are right-aligned. The first
// row is the heading.
func (t *Terminal) Table(rows [][]string) string {
	var b strings.Builder
	for n, row := range Align(rows, 1) {
		text := strings.TrimRight("  "+strings.Join(row, "  "), " ")
		if n == 0 {
			text = t.Paint(Dim, text)
		}
		b.WriteString(text + "\n")
	}
	return b.String()
}

// Align pads each cell to the width of its column. The first left columns are left-aligned, and the rest are
// right-aligned.
func Align(rows [][]string, left int) [][]string {
	rows = format.Texts(rows, format.OneLine)
	widths := map[int]int{}
	for _, row := range rows {
		for i, cell := range row {
			widths[i] = max(widths[i], columns.Width(cell))
		}
	}
	for _, row := range rows {
		for i, cell := range row {
			if i < left {
				row[i] = columns.AlignLeft(cell, widths[i])
			} else {
				row[i] = columns.AlignRight(cell, widths[i])
			}
		}
	}
	return rows
}

// Number formats f with one decimal place, or none if that is zero.
func Number(f float64) string { return strings.TrimSuffix(fmt.Sprintf("%.1f", f), ".0") }

// Paragraph indents text by two columns, wrapped at the terminal's width.
func (t *Terminal) Paragraph(text string) string { return "  " + t.Hanging(text, 2) + "\n" }

// Wrapf prints an indented paragraph, wrapped at the width of the terminal.
func (t *Terminal) Wrapf(format string, args ...any) {
	t.Printf("%s", t.Paragraph(fmt.Sprintf(format, args...)))
}

// Hanging wraps text at the terminal's width, with the lines after the first indented.
func (t *Terminal) Hanging(text string, indent int) string {
	width := max(20, min(t.Width(), 100)-indent)
	var lines []string
	for line := range strings.Lines(text) {
		lines = append(lines, columns.Wrap(strings.TrimSpace(line), width)...)
	}
	return strings.Join(lines, "\n"+strings.Repeat(" ", indent))
}

// List prints left-aligned rows under a dimmed heading. On a TTY, lines that are too long are truncated.
func (t *Terminal) List(rows [][]string) {
	for i, row := range Align(rows, len(rows[0])) {
		line := strings.TrimRight(strings.Join(row, "  "), " ")
		if t.Live { // otherwise a program may be reading the output
			line = columns.Shorten(line, max(60, t.Width()))
		}
		if i == 0 {
			line = t.Paint(Dim, line)
		}
		t.Printf("%s\n", line)
	}
}
