//go:build !linux

package helper

import (
	"context"
	"errors"
)

// Main returns an error, because a helper needs Linux.
func Main(context.Context, string) error { return errors.New("the helper for pods needs Linux") }
