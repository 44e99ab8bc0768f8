// Package docgen writes generated sections, such as tables of measurements, into this repository's Markdown pages. Each
// section lies between two named markers. [Machine] describes the hardware for a measurement.
package docgen

import (
	"fmt"
	"os"
	"strings"
)

// Write replaces the text between the named markers in the page at path. If the page does not exist, Write creates it
// with the given title. If the markers do not exist, it appends line and the markers.
func Write(path, title, name, line, text string) error {
	begin, end := fmt.Sprintf("<!-- %s: begin -->", name), fmt.Sprintf("<!-- %s: end -->", name)
	old, err := os.ReadFile(path)
	if os.IsNotExist(err) {
		old = []byte("# " + title + "\n")
	} else if err != nil {
		return err
	}
	page := string(old)
	if !strings.Contains(page, begin) {
		page = strings.TrimRight(page, "\n") + "\n\n" + line + "\n\n" + begin + "\n" + end + "\n"
	}
	before, rest, _ := strings.Cut(page, begin)
	_, after, ends := strings.Cut(rest, end)
	if !ends {
		return fmt.Errorf("%s: the marker %s is missing after %s", path, end, begin)
	}
	return os.WriteFile(path, []byte(before+begin+"\n"+text+end+after), 0o644)
}

// Rows parses the tables between the named markers, and returns their rows without the headers. Each row's key is its
// first columns cells, joined with spaces.
func Rows(text, name string, columns int) map[string][]string {
	rows := map[string][]string{}
	_, text, _ = strings.Cut(text, fmt.Sprintf("<!-- %s: begin -->", name))
	text, _, _ = strings.Cut(text, fmt.Sprintf("<!-- %s: end -->", name))
	var before string
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, "|---") {
			delete(rows, before)
		}
		cells, is := strings.CutPrefix(strings.TrimSpace(line), "| ")
		if !is {
			continue
		}
		row := strings.Split(strings.TrimSuffix(cells, " |"), " | ")
		for i, cell := range row {
			row[i] = strings.ReplaceAll(strings.TrimSpace(cell), `\|`, "|")
		}
		before = strings.Join(row[:columns], " ")
		rows[before] = row
	}
	return rows
}

// Table formats rows as a Markdown table. The first row is the header. The first column is left-aligned, and the others
// are right-aligned.
func Table(rows [][]string) string {
	var b strings.Builder
	for i, row := range rows {
		cells := make([]string, len(row))
		for j, cell := range row {
			cells[j] = strings.ReplaceAll(cell, "|", `\|`)
		}
		fmt.Fprintf(&b, "| %s |\n", strings.Join(cells, " | "))
		if i == 0 {
			b.WriteString("|---|" + strings.Repeat("---:|", len(row)-1) + "\n")
		}
	}
	return b.String()
}
