package checker

import (
	"fmt"
	"slices"
	"time"

	"coup/history"
)

// healBound is how long healing a fault may take.
const healBound = 30 * time.Second

// leastStill is the shortest stall that a run reports.
const leastStill = 2 * time.Second

// A Jump is a difference between the machine's wall clock and the elapsed time, as occurs when a suspended machine
// resumes.
type Jump struct {
	At time.Duration `json:"at_ns"`
	By time.Duration `json:"by_ns"` // negative if the clock was set back
}

// Excuse returns a sentence that blames a failure on a stall of coup or the whole machine, and suggests a remedy.
// stalled is the length of the stall within a period of length took. The result is empty if the stall is less than a
// fifth of that period, and so too short to explain the failure.
func Excuse(stalled, took time.Duration) string {
	if stalled <= 0 || stalled < took/5 {
		return ""
	}
	return fmt.Sprintf(
		"coup, or the whole machine, stood still for %.1f of these %.1f s: run it again where processors are free.",
		stalled.Seconds(), took.Seconds())
}

// excuse is Excuse for a span of the run.
func (e Evidence) excuse(within Span) string { return Excuse(e.stalled(within), within.Length()) }

// spoiled reports whether a stall of coup or the machine may be the only reason that a fault could not be verified. Its
// type still counts as tested if another injection was verified.
func (e Evidence) spoiled(f Fault) bool {
	return f.Attempt == Indeterminate && e.excuse(Span{f.Begun, f.From}) != ""
}

// Idle returns the time before the first successful operation and the time after the last one. Both exclude stalls of
// coup or the machine.
func Idle(e Evidence) (before, after time.Duration) {
	end := max(e.Timeline.End, lastHeard(e.Ops))
	first, last := end, time.Duration(0)
	for _, op := range e.Ops {
		if op.Outcome == history.OK {
			first, last = min(first, op.Return), max(last, op.Return)
		}
	}
	for _, look := range e.Looks {
		last = max(last, look.Again.Time)
	}
	return first - e.stalled(Span{To: first}), end - last - e.stalled(Span{From: last, To: end})
}

// stood returns sentences about the total stall time of coup or the machine and about clock jumps, or "" if there was
// nothing significant.
func (e Evidence) stood() (told string) {
	whole := Span{To: max(e.Timeline.End, lastHeard(e.Ops))}
	if all := e.stalled(whole); all >= leastStill {
		longest := slices.MaxFunc(e.Stalls, func(a, b Span) int { return int(a.Length() - b.Length()) })
		told = fmt.Sprintf(" coup, or the whole machine, stood still for %.1f s, for %.1f s at once.",
			all.Seconds(), longest.Length().Seconds())
	}
	for _, j := range e.Jumps {
		told += fmt.Sprintf(" At %s the machine's clock jumped by %v, as it does after a suspension.",
			clock(j.At), j.By.Round(time.Second))
	}
	return told
}
