//go:build linux

package vdso

import (
	"time"

	"golang.org/x/sys/unix"
)

// Fault describes how a clock deviates from real time. The zero value is a correct clock.
type Fault struct {
	Jump           time.Duration // moves the wall clock once
	Rate           float64       // seconds counted per real second, by all clocks; 0 means 1
	Strobe, Period time.Duration // the wall clock is Strobe ahead during every other Period
}

// skew holds the parameters of all clocks of a process. patch_amd64.s depends on its layout.
type skew [clocks]line

// The clocks. Each needs its own line, because their real readings differ.
const (
	wall = iota
	monotonic
	raw
	boot
	clocks
)

var clockIDs = [clocks]int32{unix.CLOCK_REALTIME, unix.CLOCK_MONOTONIC, unix.CLOCK_MONOTONIC_RAW, unix.CLOCK_BOOTTIME}

// clockFor returns the clock that serves a clock ID, as patch_amd64.s does. CPU-time clocks are not skewed.
func clockFor(id int32) (clock int, skewed bool) {
	switch id {
	case unix.CLOCK_REALTIME, unix.CLOCK_REALTIME_COARSE, unix.CLOCK_REALTIME_ALARM, unix.CLOCK_TAI:
		return wall, true
	case unix.CLOCK_MONOTONIC, unix.CLOCK_MONOTONIC_COARSE:
		return monotonic, true
	case unix.CLOCK_MONOTONIC_RAW:
		return raw, true
	case unix.CLOCK_BOOTTIME, unix.CLOCK_BOOTTIME_ALARM:
		return boot, true
	}
	return 0, false
}

// A line maps real time t to Then + (t-Since)*Rate, in nanoseconds. The zero line is the real clock.
type line struct {
	Since, Then int64
	Rate        int64 // fixed point; realRate is 1
	Period      int64 // 0 if the clock does not strobe
	Strobe      int64 // added during every other Period
	Floor       int64 // if not 0, the clock is never behind real time
}

const realRate = 1 << 32

// at returns the clock's reading at a real time.
func (l line) at(real int64) int64 {
	if l.Rate == 0 {
		return real
	}
	t := l.Then + int64(float64(real-l.Since)*float64(l.Rate)/realRate)
	if l.Period != 0 && real/l.Period%2 == 1 {
		t += l.Strobe
	}
	if l.Floor != 0 {
		t = max(t, real)
	}
	return t
}

// deadline returns the real time at which the clock reaches the given reading, as seen at the real time now.
func (l line) deadline(reading, now int64) int64 {
	if l.Rate == 0 {
		return reading
	}
	const limit = 1 << 62 // a slow clock must not make a distant deadline overflow
	return now + int64(max(-limit, min(limit, float64(reading-l.at(now))*realRate/float64(l.Rate))))
}

// next returns the skew that starts now with a fault. The wall clock starts from real time. The other clocks cannot go
// backward, so they keep any lead that a fast rate gave them, as a real oscillator would. If they are behind, they jump
// to real time, which lets the tracer detach.
func (s skew) next(f Fault) (n skew) {
	rate := int64(realRate)
	if f.Rate != 0 {
		rate = int64(f.Rate * realRate)
	}
	for clock, id := range clockIDs {
		t := now(id)
		l := line{Since: t, Then: max(t, s[clock].at(t)), Rate: rate}
		if clock == wall {
			l.Then, l.Period, l.Strobe = t+int64(f.Jump), int64(f.Period), int64(f.Strobe)
		}
		if l != (line{Since: t, Then: t, Rate: realRate}) {
			n[clock] = l
		}
	}
	return n
}

// released returns the skew to leave in processes that outlive the tracer. Nothing translates their deadlines any more,
// so a monotonic clock that is ahead runs at half speed until it is correct.
func (s skew) released() skew {
	n := s.next(Fault{})
	for clock, l := range n {
		if l.Rate != 0 {
			n[clock].Rate, n[clock].Floor = realRate/2, 1
		}
	}
	return n
}

// now reads a real clock. It uses the system call, which is never skewed.
func now(id int32) int64 {
	var t unix.Timespec
	_ = unix.ClockGettime(id, &t) // fails only for an unknown clock
	return t.Nano()
}
