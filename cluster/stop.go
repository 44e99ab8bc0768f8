package cluster

import (
	"cmp"
	"slices"
	"time"
)

// Stop describes how to shut a node down gracefully. The zero value sends SIGTERM.
type Stop struct {
	Signal string // a key of StopSignals; empty means "TERM"
	// Codes lists the exit codes of a clean shutdown. Termination by a signal counts as 128 plus the signal number. By
	// default, the codes are 0 and the code for Signal.
	Codes  []int
	Within time.Duration // grace period after which the node is killed; 0 means 20 s
}

// StopSignals maps the names of the supported shutdown signals to their numbers.
var StopSignals = map[string]int{"TERM": 15, "INT": 2, "QUIT": 3}

// SignalToSend returns the name and number of the signal to send.
func (s Stop) SignalToSend() (name string, number int) {
	name = cmp.Or(s.Signal, "TERM")
	return name, StopSignals[name]
}

// GracePeriod returns the grace period for the shutdown.
func (s Stop) GracePeriod() time.Duration { return cmp.Or(s.Within, 20*time.Second) }

// IsCleanExit reports whether an exit code indicates a clean shutdown.
func (s Stop) IsCleanExit(code int) bool {
	if len(s.Codes) > 0 {
		return slices.Contains(s.Codes, code)
	}
	_, number := s.SignalToSend()
	return code == 0 || code == 128+number
}
