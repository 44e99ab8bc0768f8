package cluster

import (
	"errors"
	"strings"
)

const clockRefused = "its clock cannot be skewed"

// ClockRefusal returns the error with which Breaker.BreakClock leaves a clock unchanged, because the node's program
// would see effects that no real clock has.
func ClockRefusal(why string) error { return errors.New(clockRefused + ": " + why) }

// IsClockRefusal reports whether err contains a ClockRefusal. It compares text, since the error may have come from
// another process.
func IsClockRefusal(err error) bool { return err != nil && strings.Contains(err.Error(), clockRefused) }
