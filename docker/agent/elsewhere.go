//go:build !linux

package agent

import (
	"context"
	"errors"
)

var errNoContainer = errors.New("the agent runs only in a Linux container")

func keepTime(context.Context) error  { return errNoContainer }
func keepDisks(context.Context) error { return errNoContainer }
