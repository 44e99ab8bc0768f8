package plaintext

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"
)

// DecodeTOML decodes a TOML document into a struct or map, and rejects keys that the struct has no field for. The error
// is a single line with the line number, the key and the problem.
func DecodeTOML(text []byte, into any) error {
	err := toml.NewDecoder(bytes.NewReader(text)).DisallowUnknownFields().Decode(into)
	wrong, located := errors.AsType[*toml.DecodeError](err)
	if !located {
		return err
	}
	row, column := wrong.Position()
	key := strings.Join(wrong.Key(), ".")
	if _, unknown := errors.AsType[*toml.StrictMissingError](err); unknown {
		root := reflect.TypeOf(into)
		return fmt.Errorf("line %d: there is no key %s%s", row, strings.Join(wholeKey(text, root, wrong.Key()), "."),
			misplaced(root, wrong.Key()))
	}
	lines := strings.Split(string(text), "\n")
	if at, cause := typographic(lines, row); cause != "" {
		return fmt.Errorf("line %d: %s", at, cause)
	}
	if key != "" && row <= len(lines) {
		key += inlineKey(lines[row-1], column)
	}
	problem := strings.ReplaceAll(internals.ReplaceAllString(wrong.Error(), ""), "\n", " ")
	if key != "" {
		problem = key + ": " + problem
	}
	return fmt.Errorf("line %d: %s%s", row, problem, quotingAdvice(text, row))
}

// wholeKey returns the path of a key for which the type t has no field. The decoder omits inline tables from it.
func wholeKey(text []byte, t reflect.Type, reported []string) []string {
	var whole []string
	visitTables(text, func(table map[string]any, path []string) {
		at, known := follow(t, path)
		for name := range table {
			key := append(slices.Clip(path), name)
			if _, found := follow(t, key); found || !known || at.Kind() == reflect.Interface {
				continue
			}
			if slices.Equal(key, reported) || whole == nil && name == reported[len(reported)-1] {
				whole = key
			}
		}
	})
	if whole == nil {
		return reported
	}
	return whole
}

// visitTables calls visit for each table of a valid document, with its path.
func visitTables(text []byte, visit func(table map[string]any, path []string)) {
	var walk func(value any, path []string)
	walk = func(value any, path []string) {
		switch value := value.(type) {
		case []any:
			for _, element := range value {
				walk(element, path)
			}
		case map[string]any:
			visit(value, path)
			for _, name := range slices.Sorted(maps.Keys(value)) {
				walk(value[name], append(slices.Clip(path), name))
			}
		}
	}
	var document any
	if toml.Unmarshal(text, &document) == nil {
		walk(document, nil)
	}
}

// beforeInlineValue matches a line up to a value in an inline table.
var beforeInlineValue = regexp.MustCompile(`\{(?:.*,)?\s*([\w.-]+)\s*=\s*$`)

// inlineKey returns the key of the value at a column, after a dot, if that is in an inline table. The decoder names
// only the table.
func inlineKey(line string, column int) string {
	m := beforeInlineValue.FindStringSubmatch(line[:min(len(line), max(0, column-1))])
	if m == nil {
		return ""
	}
	return "." + m[1]
}

// internals matches the parts of the decoder's messages that mean nothing to the author of a file.
var internals = regexp.MustCompile(`^toml: |struct field .* of type | \{ .*`)

// bareValue matches a line whose value has a letter, and is neither a string, a list nor a table.
var bareValue = regexp.MustCompile(`^\s*([\w.-]+)\s*=[^"'\[{#]*\pL`)

// quotingAdvice returns advice for a row such as "ready = 5 min", and otherwise "".
func quotingAdvice(text []byte, row int) string {
	lines := bytes.SplitAfter(text, []byte("\n"))
	if row < 1 || row > len(lines) {
		return ""
	}
	valid := func(lines ...[]byte) bool { return toml.Unmarshal(bytes.Join(lines, nil), new(any)) == nil }
	m := bareValue.FindSubmatch(lines[row-1])
	if m == nil || valid(lines[row-1]) || !valid(lines[:row-1]...) { // the row may be within a long string
		return ""
	}
	return fmt.Sprintf("; if the value of %s is a text or a duration, put it in quotation marks", m[1])
}

// misplaced returns advice for a top-level key that is in a table, and otherwise "".
func misplaced(root reflect.Type, key []string) string {
	last := len(key) - 1
	if last < 1 || !HasKey(root, key[last]) {
		return ""
	}
	return fmt.Sprintf("; if %s is meant as a top-level setting, move it above [%s]", key[last],
		strings.Join(key[:last], "."))
}

// HasKey reports whether the struct type t has a field for a TOML key.
func HasKey(t reflect.Type, key string) bool {
	table, _ := follow(t, nil)
	_, found := follow(t, []string{strings.ReplaceAll(key, "-", "_")})
	return found && table.Kind() == reflect.Struct && key != strings.ToUpper(key) // PORT is an environment variable
}

// RepeatedKeys returns a warning for each key that a valid document for the type t repeats in another letter case.
func RepeatedKeys(text []byte, t reflect.Type) (repeated []string) {
	visitTables(text, func(table map[string]any, path []string) {
		if at, _ := follow(t, path); at.Kind() == reflect.Map { // whose keys are the user's own names
			return
		}
		seen := map[string]bool{}
		for name := range table {
			if name = strings.ToLower(name); seen[name] {
				repeated = append(repeated, strings.Join(append(slices.Clip(path), name), ".")+
					" appears more than once, in different letter case. A later value replaces an earlier one.")
			}
			seen[name] = true
		}
	})
	return repeated
}

// follow returns the type of the value at key. If the key does not exist, whole is false and it returns the type of the
// last table on its path.
func follow(t reflect.Type, key []string) (at reflect.Type, whole bool) {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice && len(key) > 0 {
		t = t.Elem()
	}
	if len(key) == 0 {
		return t, true
	}
	switch t.Kind() {
	case reflect.Map:
		return follow(t.Elem(), key[1:])
	case reflect.Struct:
		for _, field := range reflect.VisibleFields(t) {
			if name := keyOf(field); name != "" && strings.EqualFold(name, key[0]) {
				return follow(field.Type, key[1:])
			}
		}
	}
	return t, false
}

func keyOf(field reflect.StructField) string {
	name, _, _ := strings.Cut(field.Tag.Get("toml"), ",")
	return name
}

// proper matches strings and comments, which may contain any character.
var proper = regexp.MustCompile(`"[^"]*"|'[^']*'|#.*`)

// typographic searches backward from row for a typographic character that explains a syntax error. The decoder may
// report the error several lines later, for example if a string is not closed.
func typographic(lines []string, row int) (at int, cause string) {
	for at := min(row, len(lines)); at > 0; at-- {
		line := lines[at-1]
		if at < row {
			line = proper.ReplaceAllString(line, "") // this line parsed, so its strings are fine
		}
		if cause := Typographic(line); cause != "" {
			return at, cause
		}
	}
	return 0, ""
}
