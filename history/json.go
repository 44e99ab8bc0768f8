package history

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"coup/internal/plaintext"
)

// line is the JSON form of an Event. Pointers distinguish missing fields from zero values. Each JSON name maps to
// exactly one field, regardless of case.
type line struct {
	fields
	Time     *time.Duration  `json:"time"`
	Process  *int            `json:"process"`
	Key      json.RawMessage `json:"key"`
	Value    json.RawMessage `json:"value"`
	Held     json.RawMessage `json:"held"`
	SQL      json.RawMessage `json:"sql"` // an annotation of another program if it is not a string
	Findings json.RawMessage `json:"sql_findings"`
	// These may be quoted, as in the responses of client programs.
	Revision      json.RawMessage `json:"revision"`
	StoreRevision json.RawMessage `json:"store_revision"`
	Term          json.RawMessage `json:"term"`
}

// fields is Event without its methods, so that decoding it does not call UnmarshalJSON.
type fields Event

// MarshalJSON writes the event as one line of history.jsonl, without the newline.
func (e Event) MarshalJSON() ([]byte, error) { return e.appendJSON(nil), nil }

// appendJSON appends the event as MarshalJSON writes it. The order of the fields is part of the format: the fast reader
// expects it.
func (e *Event) appendJSON(to []byte) []byte {
	number := func(name string, n int64) {
		to = strconv.AppendInt(append(to, name...), n, 10)
	}
	natural := func(name string, n uint64) {
		if n != 0 {
			to = strconv.AppendUint(append(to, name...), n, 10)
		}
	}
	text := func(name, value string) {
		to = appendText(append(to, name...), value)
	}
	number(`{"index":`, e.Index)
	if !e.Untimed {
		number(`,"time":`, int64(e.Time))
	}
	number(`,"process":`, int64(e.Process))
	text(`,"type":`, string(e.Type))
	text(`,"f":`, string(e.F))
	text(`,"key":`, e.Key)
	to = appendValue(append(to, `,"value":`...), e.Value)
	text(`,"node":`, e.Node)
	if e.Class != "" {
		text(`,"work_class":`, e.Class)
	}
	if e.Lease {
		to = append(to, `,"lease":true`...)
	}
	if e.Attempts != 0 {
		number(`,"attempts":`, int64(e.Attempts))
	}
	if e.Repeated {
		to = append(to, `,"repeated":true`...)
	}
	natural(`,"revision":`, e.Revision)
	natural(`,"store_revision":`, e.StoreRevision)
	natural(`,"term":`, e.Term)
	if e.Error != "" {
		text(`,"error":`, e.Error)
	}
	if e.Held != nil {
		to = appendValue(append(to, `,"held":`...), e.Held)
	}
	if e.Forms != "" {
		text(`,"statement_forms":`, e.Forms)
	}
	if e.Findings != "" {
		if line := bytes.NewBuffer(append(to, `,"sql_findings":`...)); json.Compact(line, []byte(e.Findings)) == nil {
			to = line.Bytes()
		}
	}
	if e.SQL != "" {
		text(`,"sql":`, e.SQL)
	}
	return append(to, '}')
}

// appendText appends s as a JSON string, escaped as by encoding/json.
func appendText(to []byte, s string) []byte {
	for i := 0; i < len(s); i++ {
		if c := s[i]; c < ' ' || c >= 0x7f || c == '"' || c == '\\' || c == '<' || c == '>' || c == '&' {
			escaped, _ := json.Marshal(s) // marshaling a string cannot fail
			return append(to, escaped...)
		}
	}
	return append(append(append(to, '"'), s...), '"')
}

// unnumbered is the Index of an event whose line has no index, until the reader assigns one.
const unnumbered = -1

// names lists the JSON names of all fields.
var names = []string{"index", "time", "process", "type", "f", "key", "value", "node", "lease", "attempts", "repeated",
	"revision", "store_revision", "term", "error", "held", "work_class", "sql", "statement_forms", "sql_findings"}

// parseEntries converts a JSON object to a list of pairs, as element.entries does for EDN. It returns nil if data is
// not an object or the operation does not accept one.
func parseEntries(data []byte, f F) (Value, error) {
	var all map[string]json.RawMessage
	if f != Read && f != Transfer || data[0] != '{' || json.Unmarshal(data, &all) != nil {
		return nil, nil
	}
	var entries []Value
	for _, name := range slices.Sorted(maps.Keys(all)) {
		value, err := parseValue(all[name], false)
		if err != nil {
			return nil, err
		}
		entries = append(entries, ListOf(ParseScalar(name), value))
	}
	return ListOf(entries...), nil
}

// parseKey reads a key, which is a string or an integer. The keys 1 and "1" are the same.
func parseKey(data json.RawMessage) (key string, err error) {
	if data == nil || json.Unmarshal(data, &key) == nil {
		return key, nil
	}
	if v, err := parseValue(data, false); err == nil {
		if n, ok := v.(Int); ok {
			return strconv.FormatInt(int64(n), 10), nil
		}
	}
	return "", fmt.Errorf(`"key" must be a string or a whole number, not %.40s`, data)
}

// parseNatural reads the revision or term with the given name into n. It may be quoted or missing.
func parseNatural(name string, data json.RawMessage, n *uint64) error {
	v, err := DecodeValue(data)
	if err == nil && v != nil {
		*n, err = strconv.ParseUint(decimal(v), 10, 64)
	}
	if err != nil {
		return fmt.Errorf("%q must be a whole number of 0 or more, not %.40s", name, data)
	}
	return nil
}

// checkedNames lists the fields that a verdict depends on, except for "f", which any short name resembles.
var checkedNames = []string{"time", "process", "type", "key", "value", "lease", "revision", "store_revision", "error", "held"}

// misspelledField returns the field in checkedNames from which an unknown name differs by one letter or by two swapped
// letters, or "" if there is none. If the event lacks that field, ignoring the name would lose data. All other unknown
// fields are annotations.
func misspelledField(name string) string {
	meant := plaintext.Nearest(name, checkedNames)
	a, b := strings.ToLower(name), meant
	for a != "" && b != "" && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	for a != "" && b != "" && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	if max(len(a), len(b)) == 1 || len(a) == 2 && len(b) == 2 && a[0] == b[1] && a[1] == b[0] {
		return meant
	}
	return ""
}

// UnmarshalJSON decodes one line of history.jsonl. It rejects an unknown type or operation, an invalid value, and a
// field whose name looks like a misspelling of a missing one. The node and the value are optional. So are the index
// and the time, but each must be present in all events of a history or in none.
func (e *Event) UnmarshalJSON(data []byte) error {
	l := line{Index: unnumbered}
	if err := json.Unmarshal(data, &l); err != nil {
		return rewordTypeError(err)
	}
	var all map[string]json.RawMessage
	if err := json.Unmarshal(data, &all); err != nil {
		return err
	}
	for name := range all {
		if meant := misspelledField(name); meant != "" && all[meant] == nil {
			return fmt.Errorf("unknown field %q; did you mean %q?", name, meant)
		}
	}
	switch {
	case l.Process == nil:
		return errors.New(`no "process"`)
	case l.Type == "":
		return errors.New(`no "type"`)
	case l.F == "":
		return errors.New(`no "f"`)
	case !slices.Contains([]Type{Invoke, OK, Fail, Info}, l.Type):
		return fmt.Errorf("unknown type %q", l.Type)
	case !l.F.known():
		return fmt.Errorf("unknown operation %q", l.F)
	}
	*e = Event(l.fields)
	_ = json.Unmarshal(l.SQL, &e.SQL)
	e.Findings = string(l.Findings)
	e.Process, e.Untimed = *l.Process, l.Time == nil
	if !e.Untimed {
		e.Time = *l.Time
	}
	err := cmp.Or(parseNatural("revision", l.Revision, &e.Revision), parseNatural("term", l.Term, &e.Term),
		parseNatural("store_revision", l.StoreRevision, &e.StoreRevision))
	if err != nil {
		return err
	}
	if e.Key, err = parseKey(l.Key); err != nil {
		return err
	}
	if l.Value != nil {
		if e.Value, err = parseEntries(l.Value, e.F); e.Value == nil && err == nil {
			e.Value, err = parseValue(l.Value, e.F == CAS)
		}
		if err != nil {
			return err
		}
	}
	if e.Type == Invoke && !fits(e.F, e.Value) {
		return fmt.Errorf("a %s of value %s", e.F, appendValue(nil, e.Value))
	}
	if l.Held != nil {
		if e.Held, err = parseValue(l.Held, false); err != nil {
			return err
		}
		if e.Held == nil {
			e.Held = Absent{}
		}
	}
	return nil
}
