// Package usage marks the errors that the user's input caused, so that they are not taken for failures of coup.
package usage

import (
	"fmt"
)

// ExitCode is the exit code of a program that ends with an Error.
const ExitCode = 254

// An Error reports an invalid command line or input file.
type Error struct{ error }

func (e *Error) Unwrap() error { return e.error }

// Errorf formats an Error.
func Errorf(format string, args ...any) error { return Wrap(fmt.Errorf(format, args...)) }

// Wrap marks err as an Error.
func Wrap(err error) error { return &Error{err} }
