package history

import (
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

// line is how an Event stands in a file. Pointers tell what is missing from what is zero. Each name belongs to one
// field, in any letters.
type line struct {
	fields
	Time    *time.Duration  `json:"time"`
	Process *int            `json:"process"`
	Key     json.RawMessage `json:"key"`
	Value   json.RawMessage `json:"value"`
	Held    json.RawMessage `json:"held"`
}

// fields are an event's, without its methods.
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
	return append(to, '}')
}

// appendText appends a text's JSON, as encoding/json writes it.
func appendText(to []byte, s string) []byte {
	for i := 0; i < len(s); i++ {
		if c := s[i]; c < ' ' || c >= 0x7f || c == '"' || c == '\\' || c == '<' || c == '>' || c == '&' {
			escaped, _ := json.Marshal(s) // a string has no other error
			return append(to, escaped...)
		}
	}
	return append(append(append(to, '"'), s...), '"')
}

// unnumbered is the Index of an event in whose line none stands, until the reader gives it one.
const unnumbered = -1

// names are those of all fields.
var names = []string{"index", "time", "process", "type", "f", "key", "value", "node", "lease", "attempts", "repeated",
	"revision", "store_revision", "term", "error", "held", "work_class"}

// parseEntries reads the JSON of a map, as element.entries does; nil where none can stand.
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

// foreign reports why a field of another name cannot be somebody's remark: a name that was mistyped would lose what
// stands there.
func foreign(name string) error {
	if meant := plaintext.DidYouMean(name, names); meant != "" {
		return fmt.Errorf("unknown field %q%s", name, meant)
	}
	return nil
}

// UnmarshalJSON is strict: a type, an operation or a value that does not exist is an error, and so is a field that is
// called nearly as another. An event may lack its index, its time, its node and its value; a whole history may lack
// indexes or times.
func (e *Event) UnmarshalJSON(data []byte) error {
	l := line{fields: fields{Index: unnumbered}}
	if err := json.Unmarshal(data, &l); err != nil {
		return plainly(err)
	}
	var all map[string]json.RawMessage
	if err := json.Unmarshal(data, &all); err != nil {
		return err
	}
	for name := range all {
		if !slices.ContainsFunc(names, func(known string) bool { return strings.EqualFold(known, name) }) {
			if err := foreign(name); err != nil {
				return err
			}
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
	e.Process, e.Untimed = *l.Process, l.Time == nil
	if !e.Untimed {
		e.Time = *l.Time
	}
	var err error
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
