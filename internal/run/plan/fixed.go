package plan

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"coup/internal/random"
	"coup/internal/run/runner"
	"coup/internal/run/schedule"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

// ErrNoTime is the reason given for a fault that was selected through a group and does not fit into the run.
var ErrNoTime = errors.New("not enough time; use a longer --duration")

// fix selects a fixed schedule.
func (p *Plan) fix(r Request) {
	paced := r.Chosen.Interval || slowDown(&p.Options, r.System.Traits().Failover)
	faults, late := stretch(&p.Options, p.Faults, r.Selection.Named, r.Chosen.Duration, paced)
	p.Possible, p.Faults, p.Skipped = p.Faults, faults, append(p.Skipped, late...)
	// A soak takes turns with all possible faults.
	p.Options.Overtime = max(p.Options.Overtime, schedule.TourTime(p.Options.Spec(p.Possible), r.System.Traits()))
}

// The shortest fault intervals that stretch chooses: minInterval when it must fit faults into a given duration, and
// easyInterval when it can drop faults or extend the run. A fault must last for an election plus some operations. With
// overlapping faults, clients also need time to abandon requests that a node never responds to.
const (
	minInterval  = 2500 * time.Millisecond
	easyInterval = 4500 * time.Millisecond
)

// slowDown adjusts the timing for a system that is slow to elect a leader: each fault lasts longer than a failover, and
// the pause between faults is as long as one. It reports whether the system is slow, that is, whether failover is not
// zero.
func slowDown(o *runner.Options, failover time.Duration) bool {
	if failover == 0 {
		return false
	}
	o.Window = cmp.Or(o.Window, failover+5*time.Second)
	o.Interval = o.Window + failover
	return true
}

// stretch fits the duration, the fault interval and the set of faults to each other, changing only what the user did
// not set. It returns the faults to inject and those that it omits.
//
// If the user did not choose a duration, the run is made long enough for every fault. Otherwise stretch keeps the named
// faults and adds as many random others as fit. In both cases the run may take up to twice its duration, until enough
// operations have overlapped each fault.
func stretch(o *runner.Options, faults []nemesis.Fault, named func(nemesis.Fault) bool,
	durationChosen, intervalChosen bool) (kept []nemesis.Fault, skipped []catalogue.LeftOut) {
	if kept = faults; durationChosen {
		kept, skipped = DropFaults(*o, faults, func(f nemesis.Fault) int { return Priority(f, named) }, intervalChosen)
	}
	lanes := [][]nemesis.Fault{kept}
	if o.Overlap {
		lanes = slices.Collect(maps.Values(nemesis.ByClass(kept)))
	}
	slots := 0 // of the longest lane
	for _, lane := range lanes {
		slots = max(slots, nemesis.Slots(lane...))
	}
	if slots == 0 {
		return kept, skipped
	}
	if !intervalChosen {
		least := easyInterval
		if durationChosen {
			least = minInterval
		}
		each := ((o.Duration - o.WarmUp) / time.Duration(slots)).Truncate(50 * time.Millisecond)
		if short := max(each, least, o.Window+time.Second); short < o.Interval {
			o.Interval = short
			if o.Window == 0 {
				// In a short interval the election takes a larger part of the window.
				o.Window = (short * 7 / 10).Truncate(50 * time.Millisecond)
			}
		}
	}
	if !durationChosen {
		o.Duration = max(o.Duration, o.WarmUp+time.Duration(slots)*o.Interval)
	}
	o.Overtime = o.Duration
	return kept, skipped
}

// DropFaults omits the fault types that do not fit into the run's duration, and returns the kept and the omitted ones.
// It keeps faults in ascending order of priority, and breaks ties at random from the seed. A fault whose priority is 0
// is always kept.
func DropFaults(o runner.Options, faults []nemesis.Fault, priority func(nemesis.Fault) int,
	intervalChosen bool) (kept []nemesis.Fault, skipped []catalogue.LeftOut) {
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
		free := Slots(o, each)
		if free >= nemesis.Slots(lane...) {
			continue
		}
		rng := random.Stream(o.Seed, "kinds of fault "+class)
		lane = slices.Clone(lane)
		rng.Shuffle(len(lane), func(i, j int) { lane[i], lane[j] = lane[j], lane[i] })
		slices.SortStableFunc(lane, func(a, b nemesis.Fault) int { return priority(a) - priority(b) })
		for i, f := range lane {
			if free -= nemesis.Slots(f); free < 0 && i > 0 && priority(f) > 0 {
				out[f.Name] = true
			}
		}
	}
	for _, f := range faults {
		if out[f.Name] {
			skipped = append(skipped, catalogue.LeftOut{Fault: f, Reason: ErrNoTime})
		} else {
			kept = append(kept, f)
		}
	}
	return kept, skipped
}

// Priority returns a fault's priority for DropFaults, lowest first: the faults that the user named, then kill-leader,
// which is the most informative, then all others.
func Priority(f nemesis.Fault, keep func(nemesis.Fault) bool) int {
	switch {
	case keep(f):
		return 0
	case f.Preferred:
		return 1
	}
	return 2
}

// Slots returns how many faults fit into the run at one per interval.
func Slots(o runner.Options, interval time.Duration) int {
	return int((o.Duration - o.WarmUp) / interval)
}
