package file

import (
	"cmp"

	"coup/cluster/writewatch"
)

// MayWatchWrites returns false if coup must not watch the writes of the nodes. binary, unless empty, replaces their
// program. A program that is not built yet is decided on when it starts.
func (s *System) MayWatchWrites(binary string) bool {
	if len(s.Start) == 0 {
		return false
	}
	program, err := s.program(cmp.Or(binary, s.Start[0]))
	if err != nil && s.WatchWrites == nil {
		return true
	}
	return writewatch.Allowed(program, s.WatchWrites)
}
