// Package columns lays out text by its width on a screen, where a character takes up to two columns. Text that is
// stored or feeds a signature uses package format, whose results do not depend on the version of Unicode.
package columns

import (
	"strings"

	"github.com/mattn/go-runewidth"
)

// screen ignores the locale, so that output is the same on every machine.
var screen = &runewidth.Condition{StrictEmojiNeutral: true}

// Width returns the number of columns that text takes.
func Width(text string) int { return screen.StringWidth(text) }

// AlignLeft appends spaces to text until it takes width columns.
func AlignLeft(text string, width int) string { return screen.FillRight(text, width) }

// AlignRight prepends spaces to text until it takes width columns.
func AlignRight(text string, width int) string { return screen.FillLeft(text, width) }

// Shorten truncates text to at most width columns, ending with an ellipsis if anything was removed.
func Shorten(text string, width int) string { return screen.Truncate(text, width, "…") }

// Wrap breaks text between words into lines of at most width columns. A longer word gets a line of its own, so that a
// path can still be copied.
func Wrap(text string, width int) []string {
	var lines []string
	line := ""
	for word := range strings.FieldsSeq(text) {
		switch {
		case line == "":
			line = word
		case Width(line)+1+Width(word) <= width:
			line += " " + word
		default:
			lines = append(lines, line)
			line = word
		}
	}
	return append(lines, line)
}
