package runner

import (
	"time"

	"coup/nemesis"
)

var _ nemesis.RunClock = (*laneView)(nil)

// Elapsed implements nemesis.RunClock. It returns 0 in a world whose view has no clock.
func (c *laneView) Elapsed() time.Duration {
	if world, ok := c.Observer.(interface{ Now() time.Duration }); ok {
		return world.Now()
	}
	return 0
}
