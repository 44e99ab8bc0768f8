package plaintext

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
)

// RewordJSON makes a type error of package json name the key instead of a Go type. It returns other errors unchanged.
func RewordJSON(err error) error {
	if wrong, is := errors.AsType[*json.UnmarshalTypeError](err); is {
		return fmt.Errorf("a value in %s must be %s", cmp.Or(wrong.Field, "it"),
			cmp.Or(kinds[wrong.Type.Kind()], kinds[reflect.Int]))
	}
	return err
}
