//go:build !linux

package sshhosts

import "errors"

// Serve says that nodes run on Linux machines only. coup itself may be elsewhere.
func Serve(...string) error { return errors.New("nodes run on Linux machines only") }
