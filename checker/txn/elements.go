package txn

import (
	"math/bits"
	"strconv"
	"strings"
	"unicode"

	"coup/internal/format"
)

// An element is a value that was written to a key or read from it.
type element struct {
	value    int64 // 2n for the integer n; 2i+1 for the string with index i in texts
	key      int32
	writer   int32 // the transaction that wrote it; -1 if unknown
	place    int32 // position in its list, or the transaction that replaced it in a register; else -1
	replaced bool  // its writer wrote the same key again
}

// elements interns the values of all keys. The hash table stores only indexes, to save memory: there is one element per
// write.
type elements struct {
	all   []element
	table []int32 // index in all, plus one; 0 is an empty slot
	texts numbers
}

// intern returns the index of the element for a key and value, creating it if necessary.
func (s *elements) intern(key int32, text string) int32 {
	value := s.value(text)
	if 2*len(s.all) >= len(s.table) {
		s.grow()
	}
	at := s.slot(key, value)
	for s.table[at] != 0 {
		if e := &s.all[s.table[at]-1]; e.value == value && e.key == key {
			return s.table[at] - 1
		}
		at = (at + 1) & (len(s.table) - 1)
	}
	s.all = append(s.all, element{value: value, key: key, writer: -1, place: -1})
	s.table[at] = int32(len(s.all))
	return int32(len(s.all) - 1)
}

func (s *elements) slot(key int32, value int64) int {
	high, low := bits.Mul64(uint64(value)^uint64(key)<<40, 0x9e3779b97f4a7c15)
	return int((high ^ low) & uint64(len(s.table)-1))
}

func (s *elements) grow() {
	s.table = make([]int32, max(1024, 2*len(s.table)))
	for i := range s.all {
		at := s.slot(s.all[i].key, s.all[i].value)
		for s.table[at] != 0 {
			at = (at + 1) & (len(s.table) - 1)
		}
		s.table[at] = int32(i + 1)
	}
}

// value encodes the text of a value as in element.value.
func (s *elements) value(text string) int64 {
	if n, err := strconv.ParseInt(text, 10, 62); err == nil {
		return 2 * n
	}
	return 2*int64(s.texts.number(text)) + 1
}

// name formats an element for display.
func (s *elements) name(element int32) string {
	value := s.all[element].value
	if value&1 == 0 {
		return strconv.FormatInt(value/2, 10)
	}
	return shown(s.texts.texts[value/2])
}

// shown formats a JSON value for display, without its quotation marks or a keyword's colon.
func shown(text string) string {
	if plain, err := strconv.Unquote(text); err == nil {
		text = strings.TrimPrefix(plain, ":")
	}
	return shorten(strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return unicode.ReplacementChar
		}
		return r
	}, text))
}

// shorten truncates text to fit on a line.
func shorten(text string) string { return format.Shorten(text, 60) }
