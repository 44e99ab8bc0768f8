package soak

import (
	"slices"

	"coup/checker/doubt"
	"coup/checker/progress"
	"coup/checker/record"
	"coup/internal/judge"
)

// maxRepeats is how many stalled windows in a row a soak repeats. The next one makes it inconclusive, so that it ends
// even on a machine that never recovers.
const maxRepeats = 3

// mayRepeat reports whether a window with these reasons has missed a pass only because the machine was stalled,
// and is to be repeated. The last window of a replay has the recorded faults, so no other can replace it.
func (k *soaking) mayRepeat(e record.Evidence, reasons []record.Reason) bool {
	stalled := progress.OftenStalled(e) || slices.ContainsFunc(reasons, isStalledDelay)
	return stalled && k.repeats < maxRepeats && !k.keepsAll && followFromStalls(reasons)
}

// followFromStalls reports whether there are reasons, and stalls fully explain each: too little was tested, or a delay
// is within its limit without them. A delay that exceeds its limit even so is not explained.
func followFromStalls(reasons []record.Reason) bool {
	return len(reasons) > 0 && len(slices.DeleteFunc(judge.Lasting(reasons), isStalledDelay)) == 0
}

func isStalledDelay(r record.Reason) bool { return r.Doubt == doubt.OftenStalled }
