package plaintext

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"strings"

	"github.com/pelletier/go-toml/v2"
)

// DecodeTOML decodes a TOML document into a struct or map, and rejects keys that the struct has no field for. The error
// is a single line with the line number, the problem and a remedy.
func DecodeTOML(text []byte, into any) error {
	err := toml.NewDecoder(bytes.NewReader(text)).DisallowUnknownFields().Decode(into)
	if err == nil {
		return nil
	}
	var unknown *toml.StrictMissingError
	if errors.As(err, &unknown) && len(unknown.Errors) > 0 {
		row, _ := unknown.Errors[0].Position()
		key := unknown.Errors[0].Key()
		return fmt.Errorf("line %d: there is no key %s; %s", row, strings.Join(key, "."), offer(reflect.TypeOf(into), key))
	}
	var wrong *toml.DecodeError
	if !errors.As(err, &wrong) {
		return errors.New(oneLine(err))
	}
	row, _ := wrong.Position()
	if at, cause := typographic(strings.Split(string(text), "\n"), row); cause != "" {
		return fmt.Errorf("line %d: %s", at, cause)
	}
	if strings.Contains(err.Error(), "cannot decode") || strings.Contains(err.Error(), "cannot store") {
		if t, whole := follow(reflect.TypeOf(into), wrong.Key()); whole && kinds[t.Kind()] != "" {
			return fmt.Errorf("line %d: %s", row, typeError(text, reflect.TypeOf(into), t, wrong.Key()))
		}
	}
	return fmt.Errorf("line %d: %s", row, oneLine(err))
}

// typeError explains why the value of key does not have the type want. root is the type of the whole document.
func typeError(text []byte, root, want reflect.Type, key []string) string {
	name := strings.Join(key, ".")
	var document map[string]any
	_ = toml.Unmarshal(text, &document) // after a later syntax error, the message is only less specific
	value := any(document)
	for _, part := range key {
		table, _ := value.(map[string]any)
		value = table[part]
	}
	if list, ok := value.([]any); ok && want.Kind() == reflect.Slice {
		for i, element := range list {
			if kind := reflect.TypeOf(element).Kind(); kind != want.Elem().Kind() &&
				(kind != reflect.Int64 || !reflect.Zero(want.Elem()).CanInt()) {
				shown, _ := json.Marshal(element)
				return fmt.Sprintf("element %d of %s must be %s, not %.60s", i+1, name, kinds[want.Elem().Kind()], shown)
			}
		}
	}
	message := fmt.Sprintf("%s must be %s", name, kinds[want.Kind()])
	if last := len(key) - 1; last > 0 && HasKey(root, key[last]) {
		if table, _ := follow(root, key[:last]); table.Kind() == reflect.Map {
			message += fmt.Sprintf("; if %s is meant as a top-level setting, move it above [%s]", key[last], key[0])
		}
	}
	return message
}

// HasKey reports whether the struct type t has a field for a TOML key.
func HasKey(t reflect.Type, key string) bool {
	table, _ := follow(t, nil)
	_, found := follow(t, []string{key})
	return found && table.Kind() == reflect.Struct
}

// kinds describes each kind of value for error messages.
var kinds = map[reflect.Kind]string{
	reflect.String: "a string", reflect.Int: "a whole number, without quotation marks",
	reflect.Float64: "a number, without quotation marks",
	reflect.Bool:    "true or false", reflect.Slice: `a list, such as ["a", "b"]`, reflect.Map: "a table",
	reflect.Struct: "a table",
}

func oneLine(err error) string {
	return strings.ReplaceAll(strings.TrimPrefix(err.Error(), "toml: "), "\n", " ")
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
		for field := range t.Fields() {
			if field.Tag.Get("toml") == key[0] {
				return follow(field.Type, key[1:])
			}
		}
	}
	return t, false
}

// offer lists the valid keys in the table that contains an unknown key.
func offer(t reflect.Type, key []string) string {
	table, _ := follow(t, key)
	if table.Kind() != reflect.Struct {
		return "it has no keys"
	}
	var known []string
	for field := range table.Fields() {
		known = append(known, field.Tag.Get("toml"))
	}
	if len(known) == 1 {
		return "there is " + known[0]
	}
	return "there are " + strings.Join(known, ", ")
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
