package faultspec

import (
	"fmt"
	"regexp"
	"time"
)

// HungShutdown returns the error for a node that did not exit within its grace period. signal is a name such as TERM.
func HungShutdown(grace time.Duration, signal string) error {
	return fmt.Errorf("it was still running %v after SIG%s, and was killed", grace, signal)
}

var hungShutdown = regexp.MustCompile(`it was still running \S+ after SIG\w+, and was killed`)

// IsHungShutdown reports whether a text contains that error, whose type is lost on its way from a remote machine.
func IsHungShutdown(text string) bool { return hungShutdown.MatchString(text) }
