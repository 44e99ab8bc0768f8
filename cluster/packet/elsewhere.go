//go:build !linux

package packet

import (
	"context"
	"errors"
)

// Clear returns an error, because packet rules need Linux.
func Clear() error { return errors.New("packet rules need Linux") }

// Serve returns an error, because packet rules need Linux. A Client works on every operating system.
func Serve(context.Context, string) error {
	return errors.New("the packet agent needs Linux")
}
