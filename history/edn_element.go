package history

import (
	"fmt"
	"strconv"
	"strings"
)

// An element is one EDN value, such as a map, a vector, a string or an atom. Tags are dropped, so a record is read as
// its map.
type element struct {
	line  int       // line on which it begins, from 1
	kind  byte      // the opening ( [ { or ", 's' for a set, and 0 for anything else
	text  string    // the source text; for a string, its unquoted content
	items []element // for an operation, alternating keys and values; for other collections, see parts
}

// maxDepth is the maximum nesting depth. It keeps input that consists only of brackets from overflowing the stack.
const maxDepth = 1000

// marks is the set of characters that delimit or escape collections, strings and comments. Scanners skip all others
// quickly.
var marks = byteSet("\n\"\\;()[]{}")

// ends is the set of characters that terminate a number or a name: white space and the delimiters listed here.
var ends = func() (all [256]bool) {
	all = byteSet(",;\"()[]{}")
	for c := range ' ' + 1 {
		all[c] = true
	}
	return all
}()

func byteSet(characters string) (all [256]bool) {
	for _, c := range []byte(characters) {
		all[c] = true
	}
	return all
}

// elements is a parser that reads EDN one element at a time.
type elements struct {
	// used is the items slice of the previous operation, which is reused for the next one.
	used []element
	text string
	deep bool  // also parse nested collections
	at   int   // offset in text
	line int   // line number at that offset, from 1
	err  error // the first syntax error, a *FormatError
}

func (r *elements) syntaxError(line int, format string, arguments ...any) {
	if r.err == nil {
		r.err = &FormatError{Line: line, What: fmt.Sprintf(format, arguments...)}
	}
}

// next reads an element. It returns false at the end of the text and after an error.
func (r *elements) next(depth int) (e element, any bool) {
	if depth > maxDepth {
		r.syntaxError(r.line, "elements are nested more than %d levels deep", maxDepth)
		return e, false
	}
	if r.skip(depth); r.err != nil || r.at == len(r.text) {
		return e, false
	}
	for tags := 0; r.tagged(); tags++ { // a record is read as its map
		if tags > maxDepth {
			r.syntaxError(r.line, "elements are nested more than %d levels deep", maxDepth)
			return e, false
		}
		tag := r.text[r.at:]
		r.at++
		tag = tag[:1+len(r.word())]
		if r.skip(depth); r.err == nil && (r.at == len(r.text) || len(tag) == 1) {
			r.syntaxError(r.line, "the tag %s is not followed by a value", tag)
		}
		if r.err != nil {
			return e, false
		}
	}
	e.line = r.line
	from, rest := r.at, r.text[r.at:]
	switch c := rest[0]; {
	case depth > 0 && !r.deep && (strings.HasPrefix(rest, "#{") || strings.IndexByte("([{", c) >= 0):
		if e.kind = c; c == '#' {
			e.kind = 's'
			r.at++
		}
		r.pass()
	case strings.HasPrefix(rest, "#{"):
		r.at++
		e.kind, e.items = 's', r.collection(depth, '}')
	case strings.HasPrefix(rest, `#"`): // a regular expression, as Clojure prints it
		r.at++
		return r.next(depth)
	case c == '(' || c == '[' || c == '{':
		e.kind, e.items = c, r.collection(depth, closing[c])
	case c == '"':
		e.kind, e.text = c, r.quoted()
		return e, r.err == nil
	case c == ')' || c == ']' || c == '}':
		r.syntaxError(r.line, "%c has no matching opening bracket", c)
	default:
		r.word()
	}
	e.text = r.text[from:r.at]
	return e, r.err == nil
}

// tagged reports whether a tag starts at the current position, as opposed to a set, a regular expression or a number
// such as ##Inf.
func (r *elements) tagged() bool {
	return r.text[r.at] == '#' && (r.at+1 == len(r.text) || strings.IndexByte("{\"#", r.text[r.at+1]) < 0)
}

// parts returns the items of a collection. They are parsed on demand, because most are never needed.
func (e element) parts() []element {
	if e.items != nil || e.kind == 0 || e.kind == '"' {
		return e.items
	}
	r := elements{text: strings.TrimPrefix(e.text, "#"), line: e.line, deep: true}
	return r.collection(0, closing[r.text[0]])
}

// pass skips the collection that starts at the current position.
func (r *elements) pass() {
	type bracket struct {
		end  byte
		line int
	}
	var few [8]bracket
	open := few[:0]
	for ; r.at < len(r.text); r.at++ {
		c := r.text[r.at]
		if !marks[c] {
			continue
		}
		switch c {
		case '\n':
			r.line++
		case '"':
			r.quoted()
			r.at--
		case ';':
			if length := strings.IndexByte(r.text[r.at:], '\n'); length >= 0 {
				r.at += length - 1
			} else {
				r.at = len(r.text)
			}
		case '\\':
			r.at++
		case '(', '[', '{':
			if len(open) > maxDepth {
				r.syntaxError(r.line, "elements are nested more than %d levels deep", maxDepth)
				return
			}
			open = append(open, bracket{closing[c], r.line})
		case ')', ']', '}':
			if open[len(open)-1].end != c {
				r.syntaxError(r.line, "%c has no matching opening bracket", c)
				return
			}
			if open = open[:len(open)-1]; len(open) == 0 {
				r.at++
				return
			}
		}
	}
	r.at = len(r.text)
	if len(open) > 0 {
		last := open[len(open)-1]
		r.syntaxError(last.line, "the collection that begins here has no closing %c", last.end)
	}
}

// list converts a vector of strings, keywords, integers, nils and such vectors directly to a List. It returns false for
// anything that needs the full parser.
func (e element) list() (List, bool) {
	var few [256]byte
	json, behind := few[:0], false // behind means that an element precedes, so the next one needs a comma
	for at := 0; at < len(e.text); at++ {
		c := e.text[at]
		if c <= ' ' || c == ',' {
			continue
		}
		if c == ']' || c == ')' {
			json, behind = append(json, ']'), true
			continue
		}
		if behind {
			json = append(json, ',')
		}
		if behind = c != '[' && c != '('; !behind {
			json = append(json, '[')
			continue
		}
		from := at
		if c == '"' {
			for at++; at < len(e.text) && e.text[at] != '"'; at++ {
				if e.text[at] == '\\' {
					return List{}, false
				}
			}
			json = appendText(json, e.text[from+1:at])
			continue
		}
		digits := true
		for ; at < len(e.text) && e.text[at] > ' ' && strings.IndexByte(",()[]", e.text[at]) < 0; at++ {
			digits = digits && (e.text[at] >= '0' && e.text[at] <= '9' || at == from && e.text[at] == '-')
		}
		word := e.text[from:at]
		at--
		switch {
		case digits && len(word) < 18 && word != "-" && (word == "0" || strings.TrimLeft(word, "-")[0] != '0'):
			json = append(json, word...)
		case word == "nil":
			json = append(json, "null"...)
		case c == ':' && !strings.ContainsAny(word, `"\;{}`):
			json = appendText(json, word)
		default:
			return List{}, false
		}
	}
	return List{string(json)}, true
}

// closing maps each opening bracket to its closing bracket.
var closing = map[byte]byte{'(': ')', '[': ']', '{': '}'}

// collection reads the items between the opening bracket at the current position and its closing bracket.
func (r *elements) collection(depth int, end byte) (items []element) {
	begun := r.line
	r.at++
	if depth == 0 && !r.deep {
		items = r.used[:0]
		defer func() { r.used = items }()
	}
	for r.skip(depth + 1); r.err == nil; r.skip(depth + 1) {
		if r.at < len(r.text) && r.text[r.at] == end {
			r.at++
			break
		}
		item, any := r.next(depth + 1)
		if !any {
			r.syntaxError(begun, "the collection that begins here has no closing %c", end)
		}
		items = append(items, item)
	}
	return items
}

// skip advances to the next element, past white space, comments and elements discarded with #_.
func (r *elements) skip(depth int) {
	for r.at < len(r.text) && r.err == nil {
		switch c := r.text[r.at]; {
		case c > ' ' && c != ',' && c != ';' && c != '#':
			return
		case c == ';':
			length := strings.IndexByte(r.text[r.at:], '\n')
			if length < 0 {
				length = len(r.text) - r.at
			}
			r.at += length
		case strings.HasPrefix(r.text[r.at:], "#_"):
			line := r.line
			r.at += len("#_")
			if _, any := r.next(depth + 1); !any {
				r.syntaxError(line, "#_ is not followed by a value to discard")
			}
		case c > ' ' && c != ',':
			return
		default:
			if c == '\n' {
				r.line++
			}
			r.at++
		}
	}
}

// word reads a number, a keyword, a symbol or a character.
func (r *elements) word() string {
	from := r.at
	if r.at < len(r.text) && r.text[r.at] == '\\' {
		r.at = min(r.at+2, len(r.text)) // the character may be a bracket
	}
	for r.at < len(r.text) && !ends[r.text[r.at]] {
		r.at++
	}
	return r.text[from:r.at]
}

// quoted reads a string.
func (r *elements) quoted() string {
	from := r.at
	for r.at++; r.at < len(r.text) && r.text[r.at] != '"'; r.at++ {
		if r.text[r.at] == '\\' {
			r.at++
		}
	}
	if r.at >= len(r.text) {
		r.at = len(r.text) // at is past the end if the last character is a backslash
		r.syntaxError(r.line, "the string that begins here has no closing quote")
		return ""
	}
	r.at++
	raw := r.text[from:r.at]
	r.line += strings.Count(raw, "\n")
	// Go's escapes match EDN's, except that Go requires newlines to be escaped. A string with an unknown escape, as in
	// a regular expression, is returned unchanged.
	if text, err := strconv.Unquote(strings.ReplaceAll(raw, "\n", `\n`)); err == nil {
		return text
	}
	return raw[1 : len(raw)-1]
}

// number returns the element's value if it is an integer of any size; see parseInteger.
func (e element) number() (Value, bool) {
	if e.kind != 0 {
		return nil, false
	}
	return parseInteger(strings.TrimRight(e.text, "NM"))
}

// integer returns the element's value if it is an integer that fits an Int.
func (e element) integer() (int64, bool) {
	v, _ := e.number()
	n, ok := v.(Int)
	return int64(n), ok
}

// isNil reports whether the element is nil or missing.
func (e element) isNil() bool { return e.kind == 0 && (e.text == "nil" || e.text == "") }

// pair returns the items of a vector or list that has exactly two.
func (e element) pair() (first, second element, ok bool) {
	if e.kind != '[' && e.kind != '(' {
		return first, second, false
	}
	items := e.parts()
	if len(items) != 2 {
		return first, second, false
	}
	return items[0], items[1], true
}

// name returns the content of a string or the name of a keyword, or "" for nil.
func (e element) name() string {
	if e.isNil() {
		return ""
	}
	if e.kind == 0 {
		return strings.TrimPrefix(e.text, ":")
	}
	return e.text
}

// String formats the element for an error message, on one line and truncated if it is long.
func (e element) String() string {
	const most = 60
	text := strings.Join(strings.Fields(e.text), " ")
	switch {
	case e.kind == '"':
		text = quote(e.text)
	case e.isNil():
		text = "nil"
	}
	if runes := []rune(text); len(runes) > most {
		text = string(runes[:most-1]) + "…"
	}
	return text
}

// field returns the value of a keyword in a map, or a nil element if the map does not contain it.
func (e element) field(name string) element {
	items := e.parts()
	for i := 0; i+1 < len(items); i += 2 {
		if key := items[i]; key.kind == 0 && key.text == name {
			return items[i+1]
		}
	}
	return element{line: e.line}
}
