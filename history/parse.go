package history

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"
	"unicode/utf8"
)

// A parser is a fast path for events in the form that Writer produces. It avoids encoding/json, which is ten times
// slower, and would make `coup check` take seven times the CPU time. For any other input it falls back to
// Event.UnmarshalJSON, which defines the format and produces the errors.
type parser struct {
	texts       []interned      // recent strings by their hash, since keys, nodes and errors recur
	annotations map[string]bool // names of fields that other programs added, which are ignored
	at          int
	line        []byte
	unsupported bool // the fast path met unsupported input, so its result is invalid
}

// An interned string carries its last eight bytes, so that comparing a short one reads no other memory.
type interned struct {
	text string
	tail uint64
}

// maxInterned limits the number of strings that a parser interns.
const maxInterned = 1 << 12

// event parses a line into e.
func (p *parser) event(line []byte, e *Event) error {
	p.line, p.at, p.unsupported = line, 0, false
	*e = Event{Index: unnumbered, Untimed: true}
	if p.fast(e) {
		return nil
	}
	if !utf8.Valid(line) {
		return errEncoding // encoding/json would replace invalid bytes, which could merge two distinct keys
	}
	return json.Unmarshal(line, e)
}

// The fields that an event must have, as bits.
const (
	hasProcess = 1 << iota
	hasType
	hasF
	hasAll = 1<<iota - 1
)

// fast parses the line on the fast path, and reports whether it succeeded.
func (p *parser) fast(e *Event) bool {
	has := 0
	var value, held []byte
	more := true
	if value = p.usualFields(e); value != nil {
		has = hasAll
		more = p.skip(',')
	} else {
		p.expect('{')
	}
	for ; more && !p.unsupported; more = p.skip(',') {
		name := p.quoted()
		p.expect(':')
		switch string(name) {
		case "index":
			e.Index = p.number()
		case "time":
			e.Time, e.Untimed = time.Duration(p.number()), false
		case "process":
			e.Process, has = int(p.number()), has|hasProcess
		case "type":
			e.Type, has = p.kind(), has|hasType
		case "f":
			e.F, has = p.function(), has|hasF
		case "key":
			e.Key = p.text()
		case "node":
			e.Node = p.text()
		case "work_class":
			e.Class = p.text()
		case "error":
			e.Error = p.text()
		case "statement_forms":
			e.Forms = p.escaped()
		case "sql":
			e.SQL = p.escaped()
		case "value":
			value = p.raw()
		case "held":
			held = p.raw()
		case "revision":
			e.Revision = p.natural()
		case "store_revision":
			e.StoreRevision = p.natural()
		case "term":
			e.Term = p.natural()
		case "lease":
			e.Lease = p.readTrue()
		case "repeated":
			e.Repeated = p.readTrue()
		case "attempts":
			e.Attempts = int(p.number())
		default:
			if !p.annotations[string(name)] {
				if p.unsupported || slices.Contains(names, strings.ToLower(string(name))) ||
					misspelledField(string(name)) != "" {
					return false
				}
				if p.annotations == nil {
					p.annotations = make(map[string]bool)
				}
				p.annotations[string(name)] = len(p.annotations) < maxInterned
			}
			if !json.Valid(p.raw()) {
				return false
			}
		}
	}
	p.expect('}')
	p.blank()
	if p.unsupported || has != hasAll || p.at != len(p.line) {
		return false
	}
	if e.Value = p.value(value, e.F == CAS); held != nil {
		e.Held = p.value(held, false)
		p.unsupported = p.unsupported || e.Held == nil
	}
	return !p.unsupported && (e.Type != Invoke || fits(e.F, e.Value))
}

// usualFields parses the fields with which Writer begins every line, which is faster than looking at their names. It
// returns the text of the value. For any other line, it returns nil and consumes nothing.
func (p *parser) usualFields(e *Event) (value []byte) {
	if p.literal(`{"index":`) {
		e.Index = p.number()
		if p.literal(`,"time":`) {
			e.Time, e.Untimed = time.Duration(p.number()), false
		}
	}
	if p.at > 0 && p.literal(`,"process":`) {
		e.Process = int(p.number())
		p.expectLiteral(`,"type":`)
		e.Type = p.kind()
		p.expectLiteral(`,"f":`)
		e.F = p.function()
		p.expectLiteral(`,"key":`)
		e.Key = p.text()
		p.expectLiteral(`,"value":`)
		value = p.raw()
	}
	if p.unsupported || value == nil {
		p.at, p.unsupported = 0, false
		*e = Event{Index: unnumbered, Untimed: true}
		return nil
	}
	if p.literal(`,"node":`) {
		e.Node = p.text()
	}
	return value
}

// literal consumes a text if it comes next, and reports whether it does.
func (p *parser) literal(text string) bool {
	end := p.at + len(text)
	if end > len(p.line) || string(p.line[p.at:end]) != text {
		return false
	}
	p.at = end
	return true
}

func (p *parser) expectLiteral(text string) { p.unsupported = !p.literal(text) || p.unsupported }

func (p *parser) blank() {
	for p.at < len(p.line) && (p.line[p.at] == ' ' || p.line[p.at] == '\t' || p.line[p.at] == '\r') {
		p.at++
	}
}

// skip consumes c if it is the next character after any blanks, and reports whether it was.
func (p *parser) skip(c byte) bool {
	if p.at < len(p.line) && p.line[p.at] <= ' ' {
		p.blank()
	}
	if p.at < len(p.line) && p.line[p.at] == c {
		p.at++
		return true
	}
	return false
}

func (p *parser) expect(c byte) { p.unsupported = !p.skip(c) || p.unsupported }

// quoted reads a string of plain ASCII.
func (p *parser) quoted() []byte {
	p.expect('"')
	for at, c := range p.line[p.at:] {
		if c == '"' {
			text := p.line[p.at : p.at+at]
			p.at += at + 1
			return text
		}
		if c < ' ' || c == '\\' || c >= 0x80 {
			break
		}
	}
	p.unsupported = true
	return nil
}

func (p *parser) text() string { return p.intern(p.quoted()) }

// escaped reads a string that may have escape sequences, and that is not worth interning.
func (p *parser) escaped() (text string) {
	p.blank()
	from := p.at
	for p.expect('"'); p.at < len(p.line) && p.line[p.at] != '"'; p.at++ {
		if p.line[p.at] == '\\' {
			p.at++
		}
	}
	p.at = min(p.at+1, len(p.line))
	p.unsupported = p.unsupported || !utf8.Valid(p.line[from:p.at]) || json.Unmarshal(p.line[from:p.at], &text) != nil
	return text
}

func (p *parser) intern(raw []byte) string {
	if p.texts == nil {
		p.texts = make([]interned, maxInterned)
	}
	var hash uint
	var tail uint64
	for _, c := range raw {
		hash = 11*hash + uint(c) // keys that differ in a short decimal number do not collide
		tail = tail<<8 | uint64(c)
	}
	known := &p.texts[hash%maxInterned]
	if known.tail != tail || len(known.text) != len(raw) || len(raw) > 8 && known.text != string(raw) {
		*known = interned{string(raw), tail}
	}
	return known.text
}

// number reads an integer of at most 18 digits.
func (p *parser) number() int64 {
	p.blank()
	n, length := digits(p.line[p.at:])
	p.at, p.unsupported = p.at+length, p.unsupported || length == 0
	return n
}

func (p *parser) natural() uint64 {
	n := p.number()
	p.unsupported = p.unsupported || n < 0
	return uint64(n)
}

// digits parses the integer at the start of text and returns its length in bytes. The length is 0 unless the integer is
// certainly well-formed.
func digits(text []byte) (n int64, length int) {
	i, negative := 0, false
	if len(text) > 0 && text[0] == '-' {
		i, negative = 1, true
	}
	from := i
	for ; i < len(text) && text[i] >= '0' && text[i] <= '9'; i++ {
		if i-from >= 18 {
			return 0, 0
		}
		n = 10*n + int64(text[i]-'0')
	}
	if i == from || text[from] == '0' && i > from+1 {
		return 0, 0
	}
	if i < len(text) && (text[i] == '.' || text[i] == 'e' || text[i] == 'E') {
		return 0, 0
	}
	if negative {
		n = -n
	}
	return n, i
}

func (p *parser) kind() Type {
	switch string(p.quoted()) {
	case string(OK):
		return OK
	case string(Invoke):
		return Invoke
	case string(Info):
		return Info
	case string(Fail):
		return Fail
	}
	p.unsupported = true
	return ""
}

func (p *parser) function() F {
	text := p.quoted()
	switch string(text) {
	case string(Read):
		return Read
	case string(Write):
		return Write
	case string(CAS):
		return CAS
	}
	f := F(p.intern(text))
	p.unsupported = p.unsupported || !f.known()
	return f
}

// readTrue reads the literal true. Writer never writes false.
func (p *parser) readTrue() bool {
	p.blank()
	p.unsupported = p.unsupported || !bytes.HasPrefix(p.line[p.at:], []byte("true"))
	p.at = min(p.at+len("true"), len(p.line))
	return true
}

// raw returns the unparsed text of a value: null, a number, a string or an array of these.
func (p *parser) raw() []byte {
	p.blank()
	from, depth := p.at, 0
	for ; p.at < len(p.line) && !p.unsupported; p.at++ {
		switch p.line[p.at] {
		case '"':
			p.quoted()
			p.at--
		case '[':
			depth++
		case ']':
			depth--
		case '{':
			p.unsupported = true // an object, as in an annotation, needs the slow path
		case ',', '}':
			if depth == 0 {
				p.unsupported = p.at == from
				return p.line[from:p.at]
			}
		}
	}
	p.unsupported = true
	return nil
}

// value parses a result of raw.
func (p *parser) value(text []byte, change bool) Value {
	if len(text) == 0 || string(text) == "null" {
		return nil
	}
	if n, length := digits(text); length == len(text) {
		return Int(n)
	}
	if change && text[0] == '[' {
		a, length := digits(text[1:])
		if rest := text[1+length:]; length > 0 && rest[0] == ',' {
			if b, more := digits(rest[1:]); more > 0 && string(rest[1+more:]) == "]" {
				return Pair{a, b}
			}
		}
	}
	if !change && text[0] == '[' && isPlainList(text) {
		return List{string(text)}
	}
	v, err := parseValue(bytes.TrimSpace(text), change)
	// parseValue accepts more number formats than JSON does
	p.unsupported = p.unsupported || err != nil || !json.Valid(text)
	return v
}

// isPlainList reports whether text is a list in the form that ListOf produces, and contains only numbers, strings
// without escapes, null and such lists.
func isPlainList(text []byte) bool {
	depth, item := 0, false // item is true directly after an item
	for at := 0; at < len(text); {
		switch c := text[at]; {
		case c == '[' && !item:
			depth++
			at++
			if at < len(text) && text[at] == ']' {
				depth, item = depth-1, true
				at++
			}
		case c == ']' && item:
			depth--
			at++
		case c == ',' && item:
			item = false
			at++
		case c == '"' && !item:
			for at++; at < len(text) && text[at] != '"'; at++ {
				if c := text[at]; c < ' ' || c >= 0x7f || c == '\\' || c == '<' || c == '>' || c == '&' {
					return false
				}
			}
			at, item = at+1, true
		case c == 'n' && !item && bytes.HasPrefix(text[at:], []byte("null")):
			at, item = at+len("null"), true
		case !item:
			n, length := digits(text[at:])
			if length == 0 || n == 0 && length > 1 {
				return false
			}
			at, item = at+length, true
		default:
			return false
		}
		if depth == 0 {
			return at == len(text)
		}
	}
	return false
}

// numbering assigns indexes and times to the events of a history that lacks them.
type numbering struct {
	unnumbered, untimed bool // determined by the first event
	next                int64
	skipped             int64 // number of indexes used by skipped nemesis events
}

func (n *numbering) number(e *Event) error {
	if n.next == 0 {
		n.unnumbered, n.untimed = e.Index == unnumbered, e.Untimed
	}
	if n.unnumbered != (e.Index == unnumbered) {
		return errors.New(`either all events have an "index", or none has`)
	}
	if n.untimed != e.Untimed {
		return errors.New(`either all events have a "time", or none has`)
	}
	if n.unnumbered {
		e.Index = n.next
	} else if n.skipped > 0 {
		e.Filed, e.Index = e.Index, e.Index-n.skipped
	}
	if n.untimed {
		e.Time = time.Duration(n.next) * time.Second
	}
	n.next++
	return nil
}
