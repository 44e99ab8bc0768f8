package runner

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"coup/checker"
	"coup/workload"
)

const (
	// wakeEvery is how often a standstill samples the clock. A gap of at least stallFrom between samples counts as a
	// stall.
	wakeEvery = 10 * time.Millisecond
	stallFrom = 50 * time.Millisecond
	// jumpFrom is how far the wall clock must diverge from the monotonic clock between two samples to count as a jump.
	jumpFrom = time.Second
)

// A standstill detects stalls: periods in which this process got no CPU time, and the nodes probably got none either.
// It also detects jumps of the wall clock, which occur when a suspended machine wakes up. A nil standstill detects
// nothing, which suits virtual time.
type standstill struct {
	begun time.Time // has a monotonic reading
	ended chan struct{}

	mu    sync.Mutex
	awake time.Duration // monotonic time of the last sample, relative to begun
	day   time.Duration // wall-clock time of the last sample, relative to begun
	spans []checker.Span
	total time.Duration
	jumps []checker.Jump
}

func watchStandstill(begun time.Time) *standstill {
	s := &standstill{begun: begun, ended: make(chan struct{})}
	go func() {
		timer := time.NewTicker(wakeEvery)
		defer timer.Stop()
		for {
			select {
			case <-s.ended:
				return
			case <-timer.C:
				s.takeSample()
			}
		}
	}()
	return s
}

func (s *standstill) Close() {
	if s != nil {
		close(s.ended)
	}
}

// takeSample reads the clocks, and records a stall or a clock jump.
func (s *standstill) takeSample() {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	s.note(now.Sub(s.begun), now.Round(0).Sub(s.begun.Round(0)))
}

// note records a sample: the time since begun on the monotonic clock (awake) and on the wall clock (day).
func (s *standstill) note(awake, day time.Duration) {
	if awake-s.awake >= stallFrom {
		s.spans = append(s.spans, checker.Span{From: s.awake, To: awake})
		s.total += awake - s.awake
	}
	if jump := day - s.day - (awake - s.awake); jump.Abs() >= jumpFrom {
		s.jumps = append(s.jumps, checker.Jump{At: awake, By: jump})
	}
	s.awake, s.day = awake, day
}

// Stalled returns the total stall time, including a stall that ended just before the call.
func (s *standstill) Stalled() time.Duration {
	if s == nil {
		return 0
	}
	s.takeSample()
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.total
}

// seen returns all stalls and clock jumps so far.
func (s *standstill) seen() ([]checker.Span, []checker.Jump) {
	if s == nil {
		return nil, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.spans), slices.Clone(s.jumps)
}

// An allowance is the time budget of one step of the loop. Time during which the machine is stalled does not count.
type allowance struct {
	loop           *loop
	begun, lasts   time.Duration
	stalledAtBegin time.Duration
}

func (l *loop) allow(lasts time.Duration) allowance {
	return allowance{l, l.world.Now(), lasts, l.stalled()}
}

// stalled returns the World's total stall time. Simulated worlds never stall.
func (l *loop) stalled() time.Duration {
	if w, real := l.world.(interface{ Stalled() time.Duration }); real {
		return w.Stalled()
	}
	return 0
}

func (a allowance) end() time.Duration {
	return a.begun + a.lasts + a.loop.stalled() - a.stalledAtBegin
}

// over reports whether the budget is used up. It reads the clock first, so that any stall up to that reading extends
// the budget.
func (a allowance) over() bool { return a.loop.world.Now() >= a.end() }

// drive runs a generator until the budget is used up.
func (a allowance) drive(g workload.Generator) {
	for until := a.begun; until < a.end(); {
		until = a.end()
		a.loop.drive(g, until)
	}
}

// excuse describes a machine stall that may explain why the step failed, or returns "" if there was none.
func (a allowance) excuse() string {
	return checker.Excuse(a.loop.stalled()-a.stalledAtBegin, a.loop.world.Now()-a.begun)
}

// accuse records that a healthy cluster made no progress. If the machine stalled in the meantime, the finding is only
// inconclusive.
func (a allowance) accuse(format string, args ...any) {
	a.loop.blame(&a.loop.unavailable, a.excuse(), format, args...)
}

// blame appends a message to a list of findings. If there is an excuse, the message goes to l.excused instead, which
// ends the run as inconclusive.
func (l *loop) blame(to *[]string, excuse, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if excuse != "" {
		to, text = &l.excused, text+" But "+excuse
	}
	*to = append(*to, text)
}
