package runner

import (
	"errors"
	"slices"
	"time"

	"coup/internal/random"
	"coup/nemesis"
)

// ErrNoTime is the reason given for a fault that was selected through a group and does not fit into the run.
var ErrNoTime = errors.New("not enough time; use a longer --duration")

// DropFaults omits the fault types that do not fit into the run's duration, and returns the kept and the omitted ones.
// It keeps faults in ascending order of turn, and breaks ties at random from the seed. A fault whose turn is 0 is
// always kept.
func (o Options) DropFaults(faults []nemesis.Fault, turn func(nemesis.Fault) int,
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
		room := o.Slots(each)
		if room >= nemesis.Slots(lane...) {
			continue
		}
		rng := random.Stream(o.Seed, "kinds of fault "+class)
		lane = slices.Clone(lane)
		rng.Shuffle(len(lane), func(i, j int) { lane[i], lane[j] = lane[j], lane[i] })
		slices.SortStableFunc(lane, func(a, b nemesis.Fault) int { return turn(a) - turn(b) })
		for i, f := range lane {
			if room -= nemesis.Slots(f); room < 0 && i > 0 && turn(f) > 0 {
				out[f.Name] = true
			}
		}
	}
	for _, f := range faults {
		if out[f.Name] {
			left = append(left, nemesis.LeftOut{Fault: f, Reason: ErrNoTime})
		} else {
			come = append(come, f)
		}
	}
	return come, left
}

// Priority returns a fault's priority for DropFaults, lowest first: the faults that the user named, then kill-leader, which
// is the most informative, then all others.
func Priority(f nemesis.Fault, keep func(nemesis.Fault) bool) int {
	switch {
	case keep(f):
		return 0
	case f.Name == "kill-leader":
		return 1
	}
	return 2
}

// Slots returns how many faults fit into the run at one per interval.
func (o Options) Slots(interval time.Duration) int {
	return int((o.Duration - o.WarmUp) / interval)
}
