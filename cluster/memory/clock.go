package memory

import (
	"sync"
	"time"

	"coup/cluster"
)

// A clock is a node's wall clock.
type clock struct {
	begun time.Time // when the node started

	mu     sync.Mutex
	faults cluster.ClockFaults
	since  time.Time // the true time at which faults was set
}

func newClock() *clock { return &clock{begun: time.Now()} }

// at returns the clock's reading at the true time now.
func (c *clock) at(now time.Time) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	passed, f := now.Sub(c.since), c.faults
	if f.Rate > 0 {
		now = c.since.Add(time.Duration(float64(passed) * f.Rate))
	}
	if f.Period > 0 && passed/f.Period%2 == 1 {
		now = now.Add(f.Strobe)
	}
	return now.Add(f.Jump).Round(0)
}

func (c *clock) set(f cluster.ClockFaults) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.faults, c.since = f, time.Now()
}

func (c *clock) report() cluster.ClockReport {
	now := time.Now()
	seen := c.at(now)
	c.mu.Lock()
	defer c.mu.Unlock()
	return cluster.ClockReport{Faults: c.faults, True: now.Sub(c.begun), Seen: seen.Sub(c.begun), Offset: seen.Sub(now)}
}
