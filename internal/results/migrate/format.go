package migrate

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
)

// A Format is a kind of JSON document that coup stores, with the steps that convert its earlier versions.
type Format struct {
	Version int // the one that coup writes

	field      string // holds the version
	unnumbered bool   // a document without that field has version 1
	// convert changes a document of an earlier version in place. It is nil if later versions only added fields.
	convert func(document jsonObject, version int) error
}

// A VersionError says that coup cannot read the version of a file, usually because a later release wrote it.
type VersionError struct {
	Field         string
	Found, Latest int
}

func (e *VersionError) Error() string {
	text := fmt.Sprintf("its %s is %d, and this release reads 1 to %d", e.Field, e.Found, e.Latest)
	if e.Found > e.Latest {
		text += ": upgrade coup"
	}
	return text
}

// Into returns a target for [json.Unmarshal] that converts a document to the current version, and decodes it into v.
// The error for an unknown version is a [*VersionError].
func (f Format) Into(v any) json.Unmarshaler { return &formatTarget{f, v} }

type formatTarget struct {
	format Format
	into   any
}

func (t *formatTarget) UnmarshalJSON(text []byte) error {
	text, err := t.format.current(text)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, t.into)
}

// current returns a document in the current version.
func (f Format) current(text []byte) ([]byte, error) {
	var numbers struct{ Schema, Version json.RawMessage }
	if err := json.Unmarshal(text, &numbers); err != nil {
		return nil, err
	}
	number, version := numbers.Schema, 0
	if f.field == "version" {
		number = numbers.Version
	}
	if number != nil && json.Unmarshal(number, &version) != nil {
		return nil, fmt.Errorf("its %s must be a whole number", f.field)
	}
	if f.unnumbered {
		version = cmp.Or(version, 1)
	}
	if version < 1 || version > f.Version {
		return nil, &VersionError{f.field, version, f.Version}
	}
	if version == f.Version || f.convert == nil {
		return text, nil
	}
	return rewriteObject(text, func(document jsonObject) error {
		document[f.field] = f.Version
		return f.convert(document, version)
	})
}

// A jsonObject is a decoded JSON object, in which numbers are of type [json.Number].
type jsonObject = map[string]any

// rewriteObject applies a change to the JSON object in text.
func rewriteObject(text []byte, change func(jsonObject) error) ([]byte, error) {
	document := jsonObject{}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber() // a seed does not fit into a float64
	if err := decoder.Decode(&document); err != nil || document == nil {
		return text, err
	}
	if err := change(document); err != nil {
		return nil, err
	}
	return json.Marshal(document)
}

// valueAt returns the value at a path of keys, or the zero value if there is none of that type.
func valueAt[T any](value any, path ...string) T {
	for _, key := range path {
		parent, _ := value.(jsonObject)
		value = parent[key]
	}
	found, _ := value.(T)
	return found
}

// stringsAt is like valueAt for a list of strings. It returns nil if the list has anything else.
func stringsAt(value any, path ...string) (list []string) {
	for _, element := range valueAt[[]any](value, path...) {
		text, ok := element.(string)
		if !ok {
			return nil
		}
		list = append(list, text)
	}
	return list
}
