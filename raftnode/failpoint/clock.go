package failpoint

import (
	"errors"
	"sync"
	"time"

	"coup/internal/faultspec"
	"coup/raftnode/server"
)

// ClockFaults describes the faults of a clock. The zero value is a correct clock.
type ClockFaults = faultspec.ClockFaults

// validateClock rejects faults that are out of range.
func validateClock(f ClockFaults) error {
	switch {
	case f.Rate < 0 || f.Rate > 1000:
		return errors.New("rate: must be from 0 to 1000")
	case f.Strobe != 0 && f.Period <= 0:
		return errors.New("period_ns: must be positive for a strobe")
	case f.Strobe < 0:
		return errors.New("strobe_ns: must not be negative")
	}
	return nil
}

// ClockReport reports the active clock faults and the time that the node sees.
type ClockReport = faultspec.ClockReport

// A Clock is a replica's source of ticks, with fault injection. The tick count never decreases. If the clock moves
// backward, through a negative jump or at the end of a strobe, the count stalls until the clock has caught up, and no
// time passes for the node. A forward jump passes many ticks at once. It is safe for concurrent use.
type Clock struct {
	tick time.Duration
	now  func() time.Duration // the true time since the start

	mu     sync.Mutex
	faults ClockFaults
	since  time.Duration // true time at which the faults were set
	from   time.Duration // the clock's reading at that time
	ticks  int           // the highest tick count reported
}

// NewClock returns a correct clock with the given tick length.
func NewClock(tick time.Duration) *Clock {
	begun := time.Now()
	return &Clock{tick: tick, now: func() time.Duration { return time.Since(begun) }}
}

// Set replaces the active faults with f. The clock continues from its current reading, but skips any time that it had
// moved backward, so that a healed clock ticks again immediately.
func (c *Clock) Set(f ClockFaults) error {
	if err := validateClock(f); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.count()
	now := c.now()
	c.from = max(c.seen(now), time.Duration(c.ticks)*c.tick) + f.Jump
	c.faults, c.since = f, now
	return nil
}

// seen returns the clock's reading at the true time now.
func (c *Clock) seen(now time.Duration) time.Duration {
	passed, rate := now-c.since, c.faults.Rate
	if rate == 0 {
		rate = 1
	}
	seen := c.from + time.Duration(float64(passed)*rate)
	if c.faults.Strobe > 0 && passed/c.faults.Period%2 == 1 {
		seen += c.faults.Strobe
	}
	return seen
}

// count updates and returns the tick count.
func (c *Clock) count() int {
	c.ticks = max(c.ticks, int(c.seen(c.now())/c.tick))
	return c.ticks
}

// Report returns the clock's current state.
func (c *Clock) Report() ClockReport {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.now()
	r := ClockReport{Faults: c.faults, True: now, Seen: c.seen(now), Ticks: c.count()}
	r.Offset = r.Seen - r.True
	return r
}

// Ticks returns a tick source that starts now. It polls the clock about ten times per true tick. Call stop to release
// it.
func (c *Clock) Ticks() (t server.Ticks, stop func()) {
	passed := func() int {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.count()
	}
	begun, ticker := passed(), time.NewTicker(max(c.tick/10, time.Millisecond))
	return server.Ticks{C: ticker.C, Passed: func() int { return passed() - begun }}, ticker.Stop
}
