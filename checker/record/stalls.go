package record

import (
	"fmt"
	"time"
)

// A Jump is a difference between the machine's wall clock and the elapsed time, as occurs when a suspended machine
// resumes.
type Jump struct {
	At time.Duration `json:"at_ns"`
	By time.Duration `json:"by_ns"` // negative if the clock was set back
}

// BlameStall returns a sentence that blames a failure on a stall of coup or the whole machine, and suggests a remedy.
// stalled is the length of the stall within a period of length took. The result is empty if the stall is less than a
// fifth of that period, and so too short to explain the failure.
func BlameStall(stalled, took time.Duration) string {
	if stalled <= 0 || stalled < took/5 {
		return ""
	}
	return fmt.Sprintf(
		"coup was stalled for %.1f of these %.1f s: its process or the whole machine stood still. Repeat the run on a less busy machine.",
		stalled.Seconds(), took.Seconds())
}

// StallExcuse is BlameStall for a span of the run.
func StallExcuse(e Evidence, within Span) string {
	return BlameStall(e.Stalled(within), within.Length())
}

// SpoiledByStall reports whether a stall of coup or the machine may be the only reason that a fault could not be
// verified. Its type still counts as tested if another injection was verified.
func SpoiledByStall(e Evidence, f Fault) bool {
	return f.Attempt == Indeterminate && StallExcuse(e, Span{f.Begun, f.From}) != ""
}
