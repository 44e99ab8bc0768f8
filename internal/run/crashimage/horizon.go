package crashimage

import (
	"math"
	"time"
)

// The more a node has written before a crash, the longer its image takes to build, and usually its recovery too. So a
// search that is short for its traces prefers their early calls. A class that has only late calls still gets images.

// earlyBytesPerSecond is how much of a node's trace during the workload counts as early, for each second of the budget.
const earlyBytesPerSecond = 1 << 20

// A horizon separates the early calls of a trace from the late ones. With the zero value, all calls are early.
type horizon struct {
	from, bytes int64 // the position at which the workload begins, and the length of its early part
}

// horizonOf returns the horizon of a source. A replay has none, because it must find a failure wherever that was.
func (e *explorer) horizonOf(s *source) (horizon, error) {
	if s.parent != nil || len(e.Only) > 0 {
		return horizon{}, nil
	}
	from, err := s.trace.PositionAt(e.Clock.Add(e.Timeline.Load))
	return horizon{from, int64(e.Budget.Seconds() * earlyBytesPerSecond)}, err
}

func (h horizon) isLate(position int64) bool { return h.bytes > 0 && position-h.from > h.bytes }

// weight returns the relative probability that a sample has the call at a position. However long a trace is, its late
// calls together weigh at most half as much as the early ones, if they are equally frequent.
func (h horizon) weight(position int64) float64 {
	if !h.isLate(position) {
		return 1
	}
	return math.Pow(float64(h.bytes)/float64(position-h.from), 3)
}

// lastEarlyInstant returns the latest instant at which no trace is past its horizon. It must follow a scan.
func (e *explorer) lastEarlyInstant() time.Time {
	last := e.end
	for _, s := range e.sources {
		if !s.lateFrom.IsZero() && s.lateFrom.Before(last) {
			last = s.lateFrom
		}
	}
	return last
}
