package plaintext

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"regexp"
)

// RewordJSON makes a type error of package json name the key instead of a Go type. It returns other errors unchanged.
func RewordJSON(err error) error {
	if wrong, is := errors.AsType[*json.UnmarshalTypeError](err); is {
		return fmt.Errorf("a value in %s must be %s", cmp.Or(wrongKey(wrong), "it"),
			cmp.Or(kinds[wrong.Type.Kind()], kinds[reflect.Int]))
	}
	return err
}

// wrongKey returns the key whose value has the wrong type, without the indexes of list elements.
func wrongKey(wrong *json.UnmarshalTypeError) string {
	return listIndex.ReplaceAllString(wrong.Field, "")
}

var listIndex = regexp.MustCompile(`(\.\d+)+$`)

// kinds describes each kind of value for error messages.
var kinds = map[reflect.Kind]string{
	reflect.String: "a string", reflect.Int: "a whole number, without quotation marks",
	reflect.Float64: "a number, without quotation marks",
	reflect.Bool:    "true or false", reflect.Slice: `a list, such as ["a", "b"]`, reflect.Map: "a table",
	reflect.Struct: "a table",
}
