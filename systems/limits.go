package systems

import (
	"fmt"

	"coup/cluster"
)

// MinValueLimit is the lowest limit on the size of values that a system can declare. It fits any number that clients
// write.
const MinValueLimit = 20

// CheckLimits returns an error if the settings exceed a limit that the system declares in its traits.
func CheckLimits(system cluster.Software, s Settings) error {
	switch limit := system.Traits().MaxValueSize; {
	case limit == 0:
	case limit < MinValueLimit:
		return fmt.Errorf("%s declares values of up to %d bytes: the limit must be at least %d", system.Name(), limit,
			MinValueLimit)
	case s.ValueSize > limit:
		return &OptionError{Option: "value-size",
			Problem: fmt.Sprintf("%s declares values of up to %d bytes: use at most that", system.Name(), limit)}
	}
	return nil
}
