//go:build !linux

package sshhosts

import "errors"

// Serve returns an error, because nodes run only on Linux. Coup itself may run on another operating system.
func Serve(...string) error { return errors.New("nodes run on Linux machines only") }
