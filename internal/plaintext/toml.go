package plaintext

import (
	"bytes"
	"cmp"
	"encoding/json"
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
// is a single line with the line number, the problem and a remedy.
func DecodeTOML(text []byte, into any) error {
	err := toml.NewDecoder(bytes.NewReader(text)).DisallowUnknownFields().Decode(into)
	if err == nil {
		return nil
	}
	root := reflect.TypeOf(into)
	var unknown *toml.StrictMissingError
	if errors.As(err, &unknown) && len(unknown.Errors) > 0 {
		row, _ := unknown.Errors[0].Position()
		key := unknown.Errors[0].Key()
		return fmt.Errorf("line %d: %s", row, cmp.Or(misfit(text, root, key, true), unknownKey(root, key)))
	}
	var wrong *toml.DecodeError
	if !errors.As(err, &wrong) {
		return errors.New(cmp.Or(misfit(text, root, nil, false), oneLine(err)))
	}
	row, _ := wrong.Position()
	if at, cause := typographic(strings.Split(string(text), "\n"), row); cause != "" {
		return fmt.Errorf("line %d: %s", at, cause)
	}
	if key := wrong.Key(); len(key) > 0 && outOfRange.MatchString(err.Error()) {
		return fmt.Errorf("line %d: the number in %s is out of range", row, strings.Join(key, "."))
	}
	if !strings.Contains(err.Error(), "cannot decode") && !strings.Contains(err.Error(), "cannot store") {
		return fmt.Errorf("line %d: %s%s", row, oneLine(err), quotingAdvice(text, row))
	}
	// The decoder's own message names Go types, and its key ends where an inline table begins.
	if cause := misfit(text, root, wrong.Key(), false); cause != "" {
		return fmt.Errorf("line %d: %s", row, cause)
	}
	if toml.Unmarshal(text, new(any)) != nil { // a later syntax error hides the value
		return DecodeTOML(text, new(any))
	}
	return fmt.Errorf("line %d: the value of %s has the wrong type", row, strings.Join(wrong.Key(), "."))
}

// outOfRange matches the decoder's errors about a number that its field cannot hold.
var outOfRange = regexp.MustCompile(`number is too large|cannot be stored in|value out of range`)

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

// misfit explains a value in a document that does not fit the type root, or returns "". With unknown, it explains an
// unknown key that ends like near. Otherwise it explains a wrong type at, above or below near.
func misfit(text []byte, root reflect.Type, near []string, unknown bool) (cause string) {
	var walk func(value any, want reflect.Type, key []string, element int)
	walk = func(value any, want reflect.Type, key []string, element int) {
		want, _ = follow(want, nil)
		common := min(len(key), len(near))
		if cause != "" || want.Kind() == reflect.Interface || !unknown && !slices.Equal(key[:common], near[:common]) {
			return
		}
		if !fits(value, want) {
			if !unknown {
				cause = wrongType(value, root, want, key, element)
			}
			return
		}
		switch value := value.(type) {
		case []any:
			for i, inner := range value {
				walk(inner, want.Elem(), key, i+1)
			}
		case map[string]any:
			for _, name := range slices.Sorted(maps.Keys(value)) {
				path := append(slices.Clip(key), name)
				if t, known := follow(want, []string{name}); known {
					walk(value[name], t, path, 0)
				} else if unknown && name == near[len(near)-1] && (cause == "" || slices.Equal(path, near)) {
					cause = unknownKey(root, path)
				}
			}
		}
	}
	var document map[string]any
	if toml.Unmarshal(text, &document) == nil {
		walk(document, root, nil, 0)
	}
	return cause
}

// fits reports whether a decoded value, apart from its elements, can be stored in a type.
func fits(value any, want reflect.Type) bool {
	switch zero := reflect.Zero(want); value.(type) {
	case int64:
		return zero.CanInt() || zero.CanUint() || zero.CanFloat()
	case map[string]any:
		return want.Kind() == reflect.Map || want.Kind() == reflect.Struct
	case string, bool, float64, []any:
		return reflect.TypeOf(value).Kind() == want.Kind()
	}
	return false // a date or a time
}

// wrongType says what the value of a key must be. element counts from 1 if the value is in a list, and is otherwise 0.
func wrongType(value any, root, want reflect.Type, key []string, element int) string {
	name, kind := strings.Join(key, "."), cmp.Or(kinds[want.Kind()], kinds[reflect.Int])
	table, _ := follow(root, key[:len(key)-1])
	dotted := dottedName(key[len(key)-1], value, want)
	switch {
	case element == 0 && dotted != "" && table.Kind() == reflect.Map:
		return fmt.Sprintf("a name with a dot in [%s] needs quotation marks: write %q", strings.Join(key[:len(key)-1], "."),
			dotted)
	case element > 0:
		shown, _ := json.Marshal(value)
		return fmt.Sprintf("element %d of %s must be %s, not %.60s", element, name, kind, shown)
	case want.Kind() == reflect.Slice && fits(map[string]any{}, want.Elem()):
		kind = "a list of tables, each of which begins with [[" + name + "]]"
	case want.Kind() == reflect.String:
		kind += ", in quotation marks"
	}
	if table.Kind() == reflect.Map {
		kind += misplaced(root, key)
	}
	return name + " must be " + kind
}

// dottedName returns the name that TOML has split into the nested tables of value, such as "server.conf". It returns ""
// unless they end in a value of the wanted type.
func dottedName(name string, value any, want reflect.Type) string {
	table, _ := value.(map[string]any)
	if len(table) == 0 {
		return ""
	}
	first := slices.Min(slices.Collect(maps.Keys(table)))
	if fits(table[first], want) {
		return name + "." + first
	}
	return dottedName(name+"."+first, table[first], want)
}

func unknownKey(root reflect.Type, key []string) string {
	return fmt.Sprintf("there is no key %s; %s%s", strings.Join(key, "."), offer(root, key), misplaced(root, key))
}

// misplaced returns advice for a top-level key that is in a table, and otherwise "".
func misplaced(root reflect.Type, key []string) string {
	last := len(key) - 1
	if last == 0 || !HasKey(root, key[last]) {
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
	var visit func(value any, path []string)
	visit = func(value any, path []string) {
		switch value := value.(type) {
		case []any:
			for _, element := range value {
				visit(element, path)
			}
		case map[string]any:
			table, _ := follow(t, path)
			seen := map[string]bool{}
			for name, element := range value {
				if table.Kind() != reflect.Map { // whose keys are the user's own names
					name = strings.ToLower(name)
				}
				key := append(slices.Clip(path), name)
				if seen[name] {
					repeated = append(repeated, strings.Join(key, ".")+
						" appears more than once, in different letter case. A later value replaces an earlier one.")
				}
				seen[name] = true
				visit(element, key)
			}
		}
	}
	var document any
	if toml.Unmarshal(text, &document) == nil {
		visit(document, nil)
	}
	return repeated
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

// offer lists the valid keys in the table that contains an unknown key.
func offer(t reflect.Type, key []string) string {
	table, _ := follow(t, key)
	if table.Kind() != reflect.Struct {
		return "it has no keys"
	}
	var known []string
	for _, field := range reflect.VisibleFields(table) {
		if name := keyOf(field); name != "" {
			known = append(known, name)
		}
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
