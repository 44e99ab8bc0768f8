package failure

import (
	"regexp"
	"slices"
	"strings"
	"unicode"
)

var (
	quoted      = regexp.MustCompile(`\bb?'[^' ]*'|\B'[^']*'\B|"[^"]*"`)
	plainQuoted = regexp.MustCompile(`^["'][\w ./-]*[A-Za-z]{2}[\w ./-]*["']$`)
	directories = regexp.MustCompile(`(^|[\s"'(\[=:])(?:/|\.\.?/|[\w.@-]+/[\w.@-]+/)(?:[\w.@+~-]*/)*`)
	word        = regexp.MustCompile(`[\pL\d]+`)
	identifier  = regexp.MustCompile(`^(?:[a-f]{8,}|[A-F]{8,}|tmp[a-z_]{8}|localhost|` + calendar + `)$`)
	// masks matches neighboring masks, such as those of an address, a time or a list of nodes.
	masks = regexp.MustCompile(`-?\*(?:[\s.,:/_%+-]*\*)*`)
)

// mask replaces everything in a message that may differ between two occurrences of one bug by "*": words with digits,
// the names of nodes, and quoted data. Of a path, it keeps the name of the file.
func mask(text string, nodes []string) string {
	text = quoted.ReplaceAllStringFunc(text, func(q string) string {
		if plainQuoted.MatchString(q) {
			return q
		}
		return "*"
	})
	text = directories.ReplaceAllString(text, "$1")
	text = word.ReplaceAllStringFunc(text, func(w string) string {
		if strings.ContainsFunc(w, unicode.IsDigit) || slices.Contains(nodes, w) || identifier.MatchString(w) {
			return "*"
		}
		return w
	})
	return strings.Join(strings.Fields(masks.ReplaceAllString(text, "*")), " ")
}

// longest is the maximum number of characters of a message in a title or signature.
const longest = 140

// shorten returns the start of a text as one printable line.
func shorten(text string) string {
	runes := []rune(strings.Join(strings.FieldsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }), " "))
	if len(runes) <= longest {
		return string(runes)
	}
	return strings.TrimSpace(string(runes[:longest])) + "..."
}
