package runner

import (
	"slices"
	"sync"
	"time"

	"coup/checker/record"
)

const (
	// wakeEvery is how often a stallDetector samples the clock. A gap of at least stallFrom between samples counts as a
	// stall.
	wakeEvery = 10 * time.Millisecond
	stallFrom = 50 * time.Millisecond
	// Waking up costs more than anything else in an idle run. So once no sample has been late by lateFrom for alertFor,
	// the next one follows after restingWake. It shows a stall if it is as late as one of the others would have to be.
	restingWake = 85 * time.Millisecond
	lateFrom    = 25 * time.Millisecond
	alertFor    = 2 * time.Second
	// jumpFrom is how far the wall clock must diverge from the monotonic clock between two samples to count as a jump.
	jumpFrom = time.Second
)

// A stallDetector detects stalls: periods in which this process got no CPU time, and the nodes probably got none
// either. It also detects jumps of the wall clock, which occur when a suspended machine wakes up. A nil stallDetector
// detects nothing, which suits virtual time.
type stallDetector struct {
	begun time.Time // has a monotonic reading
	ended chan struct{}

	mu     sync.Mutex
	awake  time.Duration // monotonic time of the last sample, relative to begun
	day    time.Duration // wall-clock time of the last sample, relative to begun
	rest   time.Duration // the time until which it is not expected to take a sample
	late   time.Duration // when a sample was last late
	spans  []record.Span
	total  time.Duration
	jumps  []record.Jump
	cutOff func() bool // see alsoWhile; may be nil
}

// alsoWhile makes all time count as a stall in which coup is cut off from the nodes.
func (s *stallDetector) alsoWhile(cutOff func() bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cutOff = cutOff
}

func detectStalls(begun time.Time) *stallDetector {
	s := &stallDetector{begun: begun, ended: make(chan struct{})}
	go func() {
		timer := time.NewTimer(wakeEvery)
		defer timer.Stop()
		for {
			select {
			case <-s.ended:
				return
			case <-timer.C:
				s.takeSample()
				timer.Reset(s.pause())
			}
		}
	}()
	return s
}

func (s *stallDetector) Close() {
	if s != nil {
		close(s.ended)
	}
}

// takeSample reads the clocks, and records a stall or a clock jump.
func (s *stallDetector) takeSample() {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	s.note(now.Sub(s.begun), now.Round(0).Sub(s.begun.Round(0)))
}

// pause returns the time until the next sample.
func (s *stallDetector) pause() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.awake < s.late+alertFor {
		return wakeEvery
	}
	s.rest = s.awake + restingWake - wakeEvery
	return restingWake
}

// note records a sample: the time since begun on the monotonic clock (awake) and on the wall clock (day).
func (s *stallDetector) note(awake, day time.Duration) {
	from := min(awake, max(s.awake, s.rest))
	cutOff := s.cutOff != nil && s.cutOff()
	if cutOff || awake-from >= wakeEvery+lateFrom {
		s.late = awake
	}
	if cutOff || awake-from >= stallFrom {
		if last := len(s.spans) - 1; cutOff && last >= 0 && s.spans[last].To == from {
			s.spans[last].To = awake
		} else {
			s.spans = append(s.spans, record.Span{From: from, To: awake})
		}
		s.total += awake - from
	}
	if jump := day - s.day - (awake - s.awake); jump.Abs() >= jumpFrom {
		s.jumps = append(s.jumps, record.Jump{At: awake, By: jump})
	}
	s.awake, s.day = awake, day
}

// Stalled returns the total stall time, including a stall that ended just before the call.
func (s *stallDetector) Stalled() time.Duration {
	if s == nil {
		return 0
	}
	s.takeSample()
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.total
}

// seen returns all stalls and clock jumps so far.
func (s *stallDetector) seen() ([]record.Span, []record.Jump) {
	if s == nil {
		return nil, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.spans), slices.Clone(s.jumps)
}
