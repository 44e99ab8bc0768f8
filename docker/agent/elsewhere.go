//go:build !linux

package agent

import (
	"context"
	"errors"
)

var errNoContainer = errors.New("the agent runs only in a Linux container")

func keepTime(context.Context) error          { return errNoContainer }
func keepDisks(context.Context, string) error { return errNoContainer }

// UnmountStale does nothing, because disk servers run only on Linux.
func UnmountStale() error { return nil }
