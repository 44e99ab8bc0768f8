package scenario

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"coup/internal/plaintext"
)

// A Scenario is a parsed scenario file.
type Scenario struct {
	File  string
	Title string // its first comment
	Lines []Line
}

// A Line is one parsed statement.
type Line struct {
	Number int
	Text   string
	Pinned []string // expected output, from the ">" lines after it; nil for any
	do     func(*stage) error
	verb   string
}

// Limits on a scenario file.
const (
	maxBytes = 1 << 20
	maxNodes = 25
	maxTicks = 100_000 // per statement
)

// Parse parses the text of a scenario; file is used in error messages. It returns the first problem as an *Error.
func Parse(file, text string) (*Scenario, error) {
	if len(text) > maxBytes {
		return nil, &Error{File: file, Line: 1, Column: 1, Text: fmt.Sprintf("the file has %d bytes, but the limit is %d",
			len(text), maxBytes)}
	}
	s := &Scenario{File: file}
	names := newScope()
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimRightFunc(line, plaintext.IsSpace)
		trimmed := strings.TrimLeftFunc(line, plaintext.IsSpace)
		if pinned, ok := strings.CutPrefix(trimmed, ">"); ok {
			if len(s.Lines) == 0 {
				return nil, &Error{File: file, Line: i + 1, Column: 1, Text: "expected output must follow a statement"}
			}
			last := &s.Lines[len(s.Lines)-1]
			last.Pinned = append(last.Pinned, strings.TrimPrefix(pinned, " "))
			continue
		}
		if comment, ok := strings.CutPrefix(trimmed, "#"); ok && s.Title == "" && len(s.Lines) == 0 {
			s.Title = strings.TrimSpace(comment)
		}
		parsed, err := names.parse(file, i+1, line)
		if err != nil {
			return nil, err
		}
		if parsed != nil {
			s.Lines = append(s.Lines, *parsed)
		}
	}
	return s, nil
}

// A scope holds the nodes, clients and variables that earlier lines have defined.
type scope struct {
	begun   bool
	nodes   int
	clients []string
	lets    []string
}

func newScope() *scope { return &scope{clients: []string{anybody}} }

func (s *scope) clone() *scope {
	return &scope{begun: s.begun, nodes: s.nodes, clients: slices.Clone(s.clients), lets: slices.Clone(s.lets)}
}

// parse parses one line. It returns nil for a blank line or a comment.
func (s *scope) parse(file string, number int, line string) (*Line, error) {
	before := s.clone()
	p := &parser{scope: s, end: len(line) + 1}
	if p.tokens, p.err = tokens(line); p.err == nil && len(p.tokens) == 0 {
		return nil, nil
	}
	do := p.statement()
	if p.err != nil {
		*s = *before
		return nil, placed(p.err, file, number, 1)
	}
	return &Line{Number: number, Text: strings.TrimSpace(line), verb: p.tokens[0].text, do: func(s *stage) error {
		do(s)
		return placed(s.wrong(), file, number, p.tokens[0].column)
	}}, nil
}

// A parser parses the tokens of one line. After the first error it behaves as if the line had ended, and its methods
// return zero values.
type parser struct {
	*scope
	end    int // the column just past the end of the line
	tokens []token
	at     int
	err    error // the first error, an *Error

	offers     []string // words that could follow the end of the line, for completion
	offersName bool     // a name such as leader.term could also follow
}

func (p *parser) column() int {
	if p.at < len(p.tokens) {
		return p.tokens[p.at].column
	}
	return p.end
}

// refuse records an error, unless there already is one. It returns a nil step for the caller's convenience.
func (p *parser) refuse(e *Error) step {
	if p.err == nil {
		p.err = e
	}
	return nil
}

func (p *parser) fail(format string, args ...any) step {
	return p.refuse(&Error{Column: p.column(), Text: fmt.Sprintf(format, args...)})
}

// wanted records an "expected what" error. The valid words are used for the suggestion and for completion.
func (p *parser) wanted(what string, words ...string) step {
	e := &Error{Column: p.column(), Text: fmt.Sprintf("expected %s, found %s", what, p.found())}
	if p.more() {
		e.Suggestion = plaintext.Nearest(p.tokens[p.at].text, words)
	}
	p.offer(words...)
	return p.refuse(e)
}

func (p *parser) found() string {
	if !p.more() {
		return "the end of the line"
	}
	return strconv.Quote(p.tokens[p.at].text)
}

func (p *parser) more() bool { return p.err == nil && p.at < len(p.tokens) }

// offer records words as completions if the parser is at the end of the line.
func (p *parser) offer(words ...string) {
	if p.err == nil && !p.more() {
		p.offers = append(p.offers, words...)
	}
}

// offerName records that a name such as leader.term could follow, if the parser is at the end of the line.
func (p *parser) offerName() { p.offersName = p.offersName || p.err == nil && !p.more() }

// peek reports whether the next token is the given word, unquoted.
func (p *parser) peek(word string) bool {
	p.offer(word)
	return p.next() == word
}

// next returns the next token without consuming it, or "" if it is quoted or missing.
func (p *parser) next() string {
	if !p.more() || p.tokens[p.at].quoted {
		return ""
	}
	return p.tokens[p.at].text
}

// accept consumes the given sequence of words if it comes next, and reports whether it did.
func (p *parser) accept(words ...string) bool {
	for i, w := range words {
		if p.err != nil {
			return false
		}
		if p.at+i >= len(p.tokens) {
			p.offers = append(p.offers, w)
			return false
		}
		if p.tokens[p.at+i].quoted || p.tokens[p.at+i].text != w {
			return false
		}
	}
	p.at += len(words)
	return true
}

func (p *parser) expect(word string) {
	if !p.accept(word) {
		p.wanted(strconv.Quote(word), word)
	}
}

// word consumes any token and returns its text.
func (p *parser) word(what string) string {
	if !p.more() {
		p.wanted(what)
		return ""
	}
	p.at++
	return p.tokens[p.at-1].text
}

// number parses an integer from least to most, inclusive.
func (p *parser) number(what string, least, most int) int {
	text := p.word(what)
	if p.err != nil {
		return 0
	}
	p.at--
	n, err := strconv.Atoi(text)
	if err != nil {
		p.wanted(what)
	} else if n < least || n > most {
		p.fail("%s must be from %d to %d, not %d", what, least, most, n)
	}
	p.at++
	return n
}

func (p *parser) isNumber() bool {
	_, err := strconv.Atoi(p.next())
	return err == nil
}

// done requires the end of the line, and returns the line's first error.
func (p *parser) done() error {
	if p.more() {
		p.wanted("the end of the line")
	}
	return p.err
}

// statement parses a complete statement.
func (p *parser) statement() step {
	if p.err != nil {
		return nil
	}
	v := find(p.tokens[0].text)
	if v == nil || p.tokens[0].quoted {
		return p.wanted("a verb", verbNames()...)
	}
	if !p.begun && v.name != "cluster" {
		return p.fail("a scenario must begin with %q", "cluster of 3")
	}
	p.at++
	do := v.parse(p)
	_ = p.done() // the caller checks p.err
	return do
}

// nodeName parses a node name, such as "2" or "raft-2", and returns the node's index.
func nodeName(text string) (index int, ok bool) {
	n, err := strconv.Atoi(strings.TrimPrefix(text, "raft-"))
	return n, err == nil && n >= 0 && n < maxNodes && text == strings.TrimPrefix(text, "+")
}

// newName parses the name of a new client or variable, and rejects words that already have a meaning.
func (p *parser) newName(what string) string {
	name := p.word(what)
	if p.err != nil {
		return ""
	}
	p.at--
	if _, isNode := nodeName(name); isNode || strings.ContainsAny(name, ".\" \t"+marks) || slices.Contains(reserved,
		name) || isOperation(name) || find(name) != nil {
		p.fail("%q cannot be %s: the word is reserved", name, what)
	}
	p.at++
	return name
}
