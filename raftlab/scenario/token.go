package scenario

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"coup/internal/plaintext"
)

// An Error describes a syntax error in a scenario line, or a failure while executing it.
type Error struct {
	File         string // empty for interactive input
	Line, Column int    // from 1
	Text         string
	Suggestion   string // the closest valid word; empty if none is close
	State        string // the cluster's state, formatted; empty for a syntax error
}

func (e *Error) Error() string {
	text := e.Text
	switch {
	case e.File != "":
		text = fmt.Sprintf("%s:%d:%d: %s", e.File, e.Line, e.Column, text)
	case e.Column > 1:
		text = fmt.Sprintf("column %d: %s", e.Column, text)
	}
	if e.Suggestion != "" {
		text += fmt.Sprintf("; did you mean %q?", e.Suggestion)
	}
	return text
}

// placed returns err as an *Error, and adds the given position if it has none. It returns nil if err is nil.
func placed(err error, file string, line, column int) error {
	if err == nil {
		return nil
	}
	e, ok := err.(*Error)
	if !ok {
		e = &Error{Column: column, Text: err.Error()}
	}
	if e.Line == 0 {
		e.File, e.Line = file, line
	}
	return e
}

// A token is a word, a number, a quoted string or a punctuation mark.
type token struct {
	text   string
	column int
	quoted bool
}

// marks are the characters that form a token by themselves.
const marks = ",|()[]"

// maxLine is the maximum length of a line, in bytes.
const maxLine = 4096

// tokens splits a line into tokens. An unquoted # starts a comment.
func tokens(line string) ([]token, error) {
	if len(line) > maxLine {
		return nil, &Error{Column: 1, Text: fmt.Sprintf("the line has %d bytes, but the limit is %d", len(line), maxLine)}
	}
	var all []token
	for i := 0; i < len(line); {
		c := line[i]
		r, size := utf8.DecodeRuneInString(line[i:])
		switch {
		case c == '#':
			return all, nil
		case plaintext.IsSpace(r):
			i += size
		case plaintext.IsQuotationMark(r):
			return nil, &Error{Column: i + 1, Text: fmt.Sprintf(`%c is a typographic quotation mark: use "`, r)}
		case strings.IndexByte(marks, c) >= 0:
			all = append(all, token{text: string(c), column: i + 1})
			i++
		case c == '"':
			quoted, err := strconv.QuotedPrefix(line[i:])
			if err != nil {
				return nil, &Error{Column: i + 1, Text: "the closing quotation mark is missing"}
			}
			text, err := strconv.Unquote(quoted)
			if err != nil {
				return nil, &Error{Column: i + 1, Text: "the quoted text is malformed"}
			}
			all = append(all, token{text: text, column: i + 1, quoted: true})
			i += len(quoted)
		default:
			end := i
			if length := strings.IndexFunc(line[i:], ends); length >= 0 {
				end += length
			} else {
				end = len(line)
			}
			if word := line[i:end]; strings.IndexFunc(word, unicode.IsControl) >= 0 {
				return nil, &Error{Column: i + 1, Text: "a control character"}
			}
			all = append(all, token{text: line[i:end], column: i + 1})
			i = end
		}
	}
	return all, nil
}

func ends(r rune) bool {
	return plaintext.IsSpace(r) || plaintext.IsQuotationMark(r) || r == '"' || r == '#' || strings.ContainsRune(marks, r)
}
