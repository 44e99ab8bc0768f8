package history

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
)

// This file defines what a value means. Every file format and every client kit decodes values through it.

// DecodeValue parses a JSON value: null, an integer, a string or an array of these. An integer may have a zero
// fraction, as in 5.0. One that does not fit an [Int], such as an unsigned 64-bit ID, becomes the [Text] of its digits.
// Empty data means null.
func DecodeValue(data []byte) (Value, error) {
	if data = bytes.TrimSpace(data); len(data) == 0 {
		return nil, nil
	}
	return parseValue(data, false)
}

// parseValue parses a JSON value. If change is true, an array of two elements becomes the argument of a cas. Any other
// array becomes a List.
func parseValue(data []byte, change bool) (Value, error) {
	if string(data) == "null" {
		return nil, nil
	}
	if n, ok := parseInteger(string(data)); ok {
		return n, nil
	}
	var text string
	if json.Unmarshal(data, &text) == nil {
		return Text(text), nil
	}
	if list, ok := parseList(data); ok {
		if change {
			if pair := list.Elements(); len(pair) == 2 {
				return ChangeOf(pair[0], pair[1]), nil
			}
		}
		return list, nil
	}
	return nil, fmt.Errorf("value %.80s is neither null, an integer, a string nor a list of these", data)
}

// parseList parses a JSON array in one pass, however deeply it is nested.
func parseList(data []byte) (List, bool) {
	if !bytes.HasPrefix(data, []byte("[")) || !json.Valid(data) {
		return List{}, false
	}
	tokens := json.NewDecoder(bytes.NewReader(data))
	tokens.UseNumber()
	var text []byte
	for {
		token, err := tokens.Token()
		if err != nil { // the end, since the data is valid
			return List{string(text)}, true
		}
		if n := len(text); n > 0 && text[n-1] != '[' && token != json.Delim(']') {
			text = append(text, ',')
		}
		switch token := token.(type) {
		case nil:
			text = appendValue(text, nil)
		case string:
			text = appendText(text, token)
		case json.Number:
			n, ok := parseInteger(string(token))
			if !ok {
				return List{}, false
			}
			text = appendValue(text, n)
		case json.Delim:
			if token != '[' && token != ']' {
				return List{}, false
			}
			text = append(text, byte(token))
		default:
			return List{}, false
		}
	}
}

// parseInteger parses an integer of any size, which may have a zero fraction. It returns an Int if the integer fits
// one, and otherwise the Text of its digits.
func parseInteger(text string) (Value, bool) {
	text, fraction, _ := strings.Cut(text, ".")
	if strings.Trim(fraction, "0") != "" {
		return nil, false
	}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return Int(n), true
	}
	if !isDecimal(text) {
		return nil, false
	}
	return Text(text), true
}

// isDecimal reports whether text is an integer in canonical form: without a plus sign, leading zeros or white space.
func isDecimal(text string) bool {
	digits := strings.TrimPrefix(text, "-")
	return text == "0" || digits != "" && digits[0] != '0' && strings.Trim(digits, "0123456789") == ""
}

// CompareIntegers compares two integers of any size, each an [Int] or a [Text] of decimal digits. ok is false if either
// value is something else.
func CompareIntegers(a, b Value) (order int, ok bool) {
	x, y := decimal(a), decimal(b)
	if x == "" || y == "" {
		return 0, false
	}
	sign := 1
	switch negative := x[0] == '-'; {
	case negative && y[0] != '-':
		return -1, true
	case negative:
		sign = -1
	case y[0] == '-':
		return 1, true
	}
	if len(x) != len(y) {
		return sign * max(-1, min(1, len(x)-len(y))), true
	}
	return sign * strings.Compare(x, y), true
}

// decimal returns the digits of an integer, or "" if v is not one.
func decimal(v Value) string {
	switch v := v.(type) {
	case Int:
		return strconv.FormatInt(int64(v), 10)
	case Text:
		if isDecimal(string(v)) {
			return string(v)
		}
	}
	return ""
}

// An Unquoter turns quoted integers in results into numbers, because many stores return "7" when they were given 7. It
// stops once an argument contains a quoted integer: the clients then write strings, and a string is what they must
// read.
//
// The results of a [Qualified] operation keep one type, because a model compares them as they are. Its first result
// with a quoted integer decides: they remain strings only if that result contains one that a client has sent.
//
// The zero value is ready to use. An Unquoter is safe for concurrent use.
type Unquoter struct {
	strings atomic.Bool

	own atomic.Pointer[ownResults]
}

// ownResults holds what decides the result types of Qualified operations.
type ownResults struct {
	sync.Mutex
	sent   []string   // the quoted integers in arguments
	quoted map[F]bool // for each operation that is decided, whether its results remain strings
}

// lockOwn returns u.own, which the caller must unlock.
func (u *Unquoter) lockOwn() *ownResults {
	if u.own.Load() == nil {
		u.own.CompareAndSwap(nil, &ownResults{quoted: map[F]bool{}})
	}
	own := u.own.Load()
	own.Lock()
	return own
}

// maxSent bounds the memory of an Unquoter. Beyond it, any quoted integer counts as sent.
const maxSent = 1000

// Argument records a value that a client is about to send.
func (u *Unquoter) Argument(v Value) {
	if change, ok := v.(Change); ok {
		u.Argument(change.Old)
		v = change.New
	}
	if unquote(v) != v {
		u.strings.Store(true)
		own := u.lockOwn()
		defer own.Unlock()
		if len(own.sent) < maxSent {
			own.sent = append(own.sent, quotedIntegers(v)...)
		}
	}
}

// keepsStrings reports whether the quoted integers in a completion remain strings.
func (u *Unquoter) keepsStrings(e *Event) bool {
	if e.Type != OK || e.F.Workload() == "" || unquote(e.Value) == e.Value {
		return u.strings.Load()
	}
	own := u.lockOwn()
	defer own.Unlock()
	if _, decided := own.quoted[e.F]; !decided {
		result := strings.Join(quotedIntegers(e.Value), " ")
		own.quoted[e.F] = len(own.sent) >= maxSent ||
			slices.ContainsFunc(own.sent, func(sent string) bool { return strings.Contains(result, sent) })
	}
	return own.quoted[e.F]
}

// quotedIntegers returns the digits of each quoted integer in v.
func quotedIntegers(v Value) (all []string) {
	for i, part := range strings.Split(string(appendValue(nil, v)), `"`) {
		if i > 0 && isDecimal(part) {
			all = append(all, part)
		}
	}
	return all
}

// Result decodes the values that a completion returned. It leaves a lock's token as it is, so that the release receives
// what the acquire returned.
func (u *Unquoter) Result(e *Event) {
	if u.keepsStrings(e) {
		return
	}
	if e.Held = unquote(e.Held); e.Type == OK && e.F.HasResult() && e.F != Acquire {
		e.Value = unquote(e.Value)
	}
}

// sameArgument reports whether two arguments are equal, apart from quotation marks around integers.
func sameArgument(a, b Value) bool {
	plain := func(v Value) Value {
		if change, ok := v.(Change); ok {
			return ChangeOf(unquote(change.Old), unquote(change.New))
		}
		return unquote(v)
	}
	return a == b || plain(a) == plain(b)
}

// unquote replaces each Text in v that is the canonical form of an Int by that Int.
func unquote(v Value) Value {
	switch v := v.(type) {
	case Text:
		if isDecimal(string(v)) {
			n, _ := parseInteger(string(v))
			return n
		}
	case List:
		var text []byte
		copied := 0 // how much of v.text is in text
		for at := 0; at < len(v.text); at++ {
			if v.text[at] != '"' {
				continue
			}
			from := at
			for at++; v.text[at] != '"'; at++ {
				if v.text[at] == '\\' {
					at++
				}
			}
			if n, is := unquote(Text(v.text[from+1 : at])).(Int); is {
				text, copied = appendValue(append(text, v.text[copied:from]...), n), at+1
			}
		}
		if copied > 0 {
			return List{string(text) + v.text[copied:]}
		}
	}
	return v
}
