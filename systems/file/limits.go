package file

import (
	"fmt"
	"time"

	"coup/systems"
)

// validateLimits checks the limits that the system declares, and parses max_clock_offset.
func (s *System) validateLimits() (err error) {
	if size := s.MaxValueSize; size != 0 && size < systems.MinValueLimit {
		return fmt.Errorf("max_value_size: %d is too small: give a number of bytes, at least %d", size,
			systems.MinValueLimit)
	}
	s.clockOffset, err = duration("max_clock_offset", s.MaxClockOffset, time.Hour)
	return err
}
