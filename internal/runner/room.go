package runner

import (
	"errors"
	"slices"
	"time"

	"coup/nemesis"
)

// errNoTime is why a fault of a group does not come.
var errNoTime = errors.New("not enough time; use a longer --duration")

// dropFaults leaves out kinds of fault that a run of a chosen duration has no time for. As many stay as have time for
// clients to meet each. The seed draws them, in the order of their turns. Whose turn is 0 stays.
func (o Options) dropFaults(faults []nemesis.Fault, turn func(nemesis.Fault) int,
	intervalChosen bool) (come []nemesis.Fault, left []nemesis.LeftOut) {
	lanes := map[string][]nemesis.Fault{"": faults}
	if o.Overlap {
		lanes = nemesis.ByClass(faults)
	}
	out := map[string]bool{}
	for class, lane := range lanes {
		each := easyInterval
		if intervalChosen {
			each = o.Interval
		}
		room := o.slots(each)
		if room >= nemesis.Slots(lane...) {
			continue
		}
		random := stream(o.Seed, "kinds of fault "+class)
		lane = slices.Clone(lane)
		random.Shuffle(len(lane), func(i, j int) { lane[i], lane[j] = lane[j], lane[i] })
		slices.SortStableFunc(lane, func(a, b nemesis.Fault) int { return turn(a) - turn(b) })
		for i, f := range lane {
			if room -= nemesis.Slots(f); room < 0 && i > 0 && turn(f) > 0 {
				out[f.Name] = true
			}
		}
	}
	for _, f := range faults {
		if out[f.Name] {
			left = append(left, nemesis.LeftOut{Fault: f, Reason: errNoTime})
		} else {
			come = append(come, f)
		}
	}
	return come, left
}

// turn is when a fault gets its room: first what somebody named, then the death of a leader, which tells most, then the
// others.
func turn(f nemesis.Fault, keep func(nemesis.Fault) bool) int {
	switch {
	case keep(f):
		return 0
	case f.Name == "kill-leader":
		return 1
	}
	return 2
}

// slots is how many faults come one after the other, one every interval.
func (o Options) slots(interval time.Duration) int {
	return int((o.Duration - o.WarmUp) / interval)
}
