package history

import (
	"encoding/json"
	"strconv"
	"strings"
)

// A Value is the argument or result of an operation: nil, an [Int], a [Pair], a [Change], a [Text], a [List] or
// [Absent]. Values can be compared with ==.
type Value interface{ value() }

// An Int is an integer, such as a register's value.
type Int int64

// A Pair is the argument of a cas on integers: the expected value and the new value.
type Pair [2]int64

// A Change is the argument of a cas whose values are not both integers. Old is Absent if the key is expected not to
// exist.
type Change struct{ Old, New Value }

// A Text is a string value.
type Text string

// Absent is the value of a register that was never written.
type Absent struct{}

// A List is an immutable sequence of values, such as the contents of a set or a log.
type List struct {
	text string // compact JSON array, so that equal lists have equal texts
}

func (Int) value()    {}
func (Pair) value()   {}
func (Change) value() {}
func (Text) value()   {}
func (Absent) value() {}
func (List) value()   {}

// ListOf returns a List of the given elements.
func ListOf(elements ...Value) List {
	text := []byte{'['}
	for i, e := range elements {
		if i > 0 {
			text = append(text, ',')
		}
		text = appendValue(text, e)
	}
	return List{string(append(text, ']'))}
}

// Elements returns the list's elements in order. A Pair in the list is returned as a List of two elements.
func (l List) Elements() []Value {
	if l.text == "" {
		return nil
	}
	elements := []Value{}
	from, depth, quoted := len("["), 0, false
	for at := from; at < len(l.text); at++ {
		switch c := l.text[at]; {
		case c == '\\':
			at++
		case c == '"':
			quoted = !quoted
		case quoted:
		case depth == 0 && (c == ',' || c == ']'):
			if at > from { // false for an empty list
				elements = append(elements, elementOf(l.text[from:at]))
			}
			from = at + 1
		case c == '[':
			depth++
		case c == ']':
			depth--
		}
	}
	return elements
}

// elementOf parses one element of a List. It avoids encoding/json, which is ten times slower, for all but escaped
// strings.
func elementOf(text string) Value {
	switch {
	case text == "null":
		return nil
	case text[0] == '[':
		return List{text}
	case text[0] == '"' && !strings.Contains(text, `\`):
		return Text(text[1 : len(text)-1])
	case text[0] == '"':
		var plain string
		_ = json.Unmarshal([]byte(text), &plain) // a List always holds valid JSON
		return Text(plain)
	}
	n, _ := strconv.ParseInt(text, 10, 64)
	return Int(n)
}

func (l List) String() string {
	if l.text == "" {
		return "[]"
	}
	return l.text
}

// MarshalJSON writes the list as an array.
func (l List) MarshalJSON() ([]byte, error) { return []byte(l.String()), nil }

// MarshalJSON writes null.
func (Absent) MarshalJSON() ([]byte, error) { return []byte("null"), nil }

// appendValue appends a value's JSON.
func appendValue(text []byte, v Value) []byte {
	switch v := v.(type) {
	case Int:
		return strconv.AppendInt(text, int64(v), 10)
	case Pair:
		text = strconv.AppendInt(append(text, '['), v[0], 10)
		return append(strconv.AppendInt(append(text, ','), v[1], 10), ']')
	case Change:
		text = appendValue(append(text, '['), v.Old)
		return append(appendValue(append(text, ','), v.New), ']')
	case Text:
		return appendText(text, string(v))
	case List:
		return append(text, v.String()...)
	}
	return append(text, "null"...)
}

// ParseScalar returns an Int if text is an integer, and otherwise a Text, with any enclosing quotation marks removed.
func ParseScalar(text string) Value {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return Int(n)
	}
	if quoted, err := strconv.Unquote(text); err == nil {
		text = quoted
	}
	return Text(text)
}

// ChangeOf returns the argument of a cas from old to wanted: a Pair if both are integers, and otherwise a Change.
func ChangeOf(old, wanted Value) Value {
	if a, number := old.(Int); number {
		if b, number := wanted.(Int); number {
			return Pair{int64(a), int64(b)}
		}
	}
	if old == nil {
		old = Absent{}
	}
	return Change{old, wanted}
}
