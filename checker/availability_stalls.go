package checker

import (
	"fmt"
	"slices"
	"time"

	"coup/history"
)

// healBound is how long healing a fault may take.
const healBound = 30 * time.Second

// leastStill is the shortest standstill that a run may tell of as such.
const leastStill = 2 * time.Second

// Jump is how far the machine's clock ran ahead of the time that passed, as it does when a suspended machine wakes up.
type Jump struct {
	At time.Duration `json:"at_ns"`
	By time.Duration `json:"by_ns"` // less than 0 if it was set back
}

// Excuse says for how long coup, or the whole machine, stood still while something took its time, and what to do. It is
// empty if that was too short to be the reason why something failed.
func Excuse(stalled, took time.Duration) string {
	if stalled <= 0 || stalled < took/5 {
		return ""
	}
	return fmt.Sprintf(
		"coup, or the whole machine, stood still for %.1f of these %.1f s: run it again where processors are free.",
		stalled.Seconds(), took.Seconds())
}

// excuse is Excuse for a part of the run.
func (e Evidence) excuse(within Span) string { return Excuse(e.stalled(within), within.Length()) }

// spoiled reports whether a fault may lack its proof only because coup or the machine stood still. If the same kind was
// proven at another time, it was tested all the same.
func (e Evidence) spoiled(f Fault) bool {
	return f.Attempt == Indeterminate && e.excuse(Span{f.Begun, f.From}) != ""
}

// Idle is how long it took until the first operation succeeded, and how much time was left when the last one had. What
// coup or the machine stood still does not count.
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

// stood says for how long coup or the machine stood still in all; empty where that was hardly any time.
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
