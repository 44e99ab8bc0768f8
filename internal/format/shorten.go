package format

import "unicode/utf8"

// Shorten truncates text to at most width characters, ending with an ellipsis if anything was removed.
func Shorten(text string, width int) string {
	if utf8.RuneCountInString(text) <= width {
		return text
	}
	if width < 1 {
		return ""
	}
	return string([]rune(text)[:width-1]) + "…"
}
