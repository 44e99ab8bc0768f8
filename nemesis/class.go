package nemesis

import (
	"slices"
	"time"
)

// The fault classes. When faults overlap, each class has its own schedule, and at most one fault of each class is
// active at a time.
const (
	ClassNetwork    = "network"
	ClassProcess    = "process"
	ClassDisk       = "disk"
	ClassClock      = "clock"
	ClassMessages   = "messages" // acts on individual messages rather than links
	ClassOperator   = "operator"
	ClassMembership = "membership"
	// ClassOther holds all remaining faults. They never overlap with a fault of another class.
	ClassOther = "other"
)

// Classes returns all classes in the order in which they are healed at the end of a run. Membership comes last because
// a membership change needs a majority.
func Classes() []string {
	return []string{ClassNetwork, ClassProcess, ClassDisk, ClassClock, ClassMessages, ClassOperator,
		ClassOther, ClassMembership}
}

// ByClass groups faults by their class, and keeps their order within each class.
func ByClass(faults []Fault) map[string][]Fault {
	all := map[string][]Fault{}
	for _, f := range faults {
		all[f.Class] = append(all[f.Class], f)
	}
	return all
}

// Overlapping plans a schedule for each class, using a separate random source for each, and merges the schedules. The
// timing of each class is random:
//   - The interval is 2/3 to 3/2 of t.Interval, but short enough for every fault of the class to occur once.
//   - The window is 2/3 to 3/2 of t.Window, but at most 3/4 of the interval.
//   - The first fault is delayed by up to 1/4 of t.Interval.
func Overlapping(source func(class string) Rand, faults []Fault, t Timing) (plan []Planned) {
	t = t.WithDefaults()
	byClass := ByClass(faults)
	for _, class := range Classes() {
		if of := byClass[class]; len(of) > 0 {
			rng := source(class)
			plan = append(plan, Plan(rng, of, t.vary(rng, of))...)
		}
	}
	slices.SortStableFunc(plan, func(a, b Planned) int { return int(a.At - b.At) })
	for i := range plan {
		plan[i].ID = i + 1
	}
	return plan
}

// vary returns the randomized timing of one class.
func (t Timing) vary(rng Rand, faults []Fault) Timing {
	t.Start += Portion(rng, t.Interval/4)
	between := func(least, most time.Duration) time.Duration { return least + Portion(rng, max(0, most-least)) }
	t.Window = between(t.Window*2/3, t.Window*3/2)
	t.Interval = between(t.Interval*2/3, min(t.Interval*3/2, (t.End-t.Start)/time.Duration(Slots(faults...))))
	return t
}
