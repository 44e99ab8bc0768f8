package runner

import (
	"slices"
	"time"

	"coup/history"
)

// rateWindow is the time over which the rate of a run is measured.
const rateWindow = 2 * time.Second

// counts counts operations by result.
type counts struct {
	ok, fail, info int
	recent         []completion // successful operations within rateWindow, oldest first
}

type completion struct{ at, took time.Duration }

func (c *counts) add(t history.Type, at, took time.Duration) {
	switch t {
	case history.OK:
		c.ok++
		c.recent = append(c.recent, completion{at, took})
	case history.Fail:
		c.fail++
	case history.Info:
		c.info++
	}
}

// rate returns the successful operations per second over the last rateWindow, and discards older completions.
func (c *counts) rate(now time.Duration) float64 {
	old := 0
	for old < len(c.recent) && c.recent[old].at < now-rateWindow {
		old++
	}
	c.recent = c.recent[old:]
	return float64(len(c.recent)) / min(rateWindow, max(now, time.Millisecond)).Seconds()
}

// latencies returns the median and 99th percentile latency of the completions in the window, as of the last call to
// rate.
func (c *counts) latencies() (p50, p99 time.Duration) {
	if len(c.recent) == 0 {
		return 0, 0
	}
	var took []time.Duration
	for _, done := range c.recent {
		took = append(took, done.took)
	}
	slices.Sort(took)
	return took[(len(took)-1)/2], took[(len(took)-1)*99/100]
}
