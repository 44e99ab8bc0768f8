package schedule

import (
	"slices"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/nemesis"
)

// In overtime, a fixed schedule extends and repeats faults until each type meets the coverage requirements. A fault can
// fall short because it found no leader, for example, or because clients were blocked until it was healed. A
// leader fault also has to finish its tour.

// mayDeviate reports whether the schedule may still extend and repeat faults.
func (f *fixed) mayDeviate(now time.Duration) bool {
	return f.coverage != nil && now < f.start+f.spec.Duration+f.spec.Overtime
}

// awaitsRecovery reports whether an active fault has stopped a cluster that still has a healthy quorum. Such a fault
// stays active until the cluster recovers, or until the outage is long enough to prove it unavailable. Healing it
// earlier would prove neither. A system's failover time is shorter than its fault window.
func (f *fixed) awaitsRecovery(l *Lane, now time.Duration) bool {
	a := l.Active
	if a == nil || a.Healing || a.Install.Result != nemesis.ResultInstalled ||
		!f.coverage.rows[a.Install.Fault].KeepsQuorum {
		return false
	}
	overlaps := slices.ContainsFunc(f.lanes, func(other *Lane) bool { return other != l && !other.Idle() })
	if overlaps && Serving(f.nodes, f.lanes, f.faults) == nil ||
		now >= max(a.Install.End, a.Stepped)+checker.MaxGap+maxExtension*(l.current.HealAt-l.current.At) {
		return false
	}
	progress := f.coverage.progress[a.Install.ID]
	return progress == nil || !progress.Recovered()
}

// holds reports whether a fault must stay active: until it has reached all of its targets, for half of its window after
// that, and while it awaits a recovery.
func (f *fixed) holds(l *Lane, now time.Duration) bool {
	a := l.Active
	if a == nil || a.Healing {
		return false
	}
	return a.Incomplete || a.Stepped > 0 && now < a.Stepped+(l.current.HealAt-l.current.At)/2 || f.awaitsRecovery(l, now)
}

// extends reports whether to keep a fault active past its planned end. On a busy machine, too few operations may have
// overlapped it.
func (f *fixed) extends(l *Lane, now time.Duration) bool {
	switch {
	case !f.mayDeviate(now):
		return l.Active != nil && l.Active.Incomplete // it would not count otherwise; the workload still ends on time
	case f.holds(l, now):
		return true
	case now >= f.start+l.current.HealAt+maxExtension*(l.current.HealAt-l.current.At):
		return false
	}
	i := slices.IndexFunc(f.coverage.plans, func(p record.Plan) bool { return p.Fault == l.current.Fault })
	plan := f.coverage.plans[i]
	plan.Joint = false // a longer fault does not help with joint-consensus coverage
	return f.coverage.unmet(plan)
}

// repeatUntested schedules a fault with insufficient coverage in each idle lane. It reports whether the workload must
// continue.
func (f *fixed) repeatUntested(now time.Duration) bool {
	if !f.mayDeviate(now) {
		return false
	}
	c := f.coverage
	untested := slices.DeleteFunc(slices.Clone(c.plans),
		func(p record.Plan) bool { return !c.unmet(p) && !f.tour.unfinished(p.Fault) })
	// Start with the least repeated fault, so that one whose coverage never suffices does not take all the time.
	slices.SortStableFunc(untested, func(a, b record.Plan) int { return c.repeats[a.Fault] - c.repeats[b.Fault] })
	for _, p := range untested {
		for _, l := range f.lanes {
			if (l.Class == "" || l.Class == f.faults[p.Fault].Class) && l.Idle() && l.exhausted() {
				f.repeat(l, p.Fault, now)
			}
		}
	}
	return len(untested) > 0 || slices.ContainsFunc(f.lanes, func(l *Lane) bool { return f.holds(l, now) })
}

// repeat schedules a fault once more. Each repetition lasts longer, unless it is one more stop of a tour.
func (f *fixed) repeat(l *Lane, fault string, now time.Duration) {
	timing := nemesis.Timing{Interval: f.spec.Interval, Window: f.spec.Window}.WithDefaults()
	f.lastID++
	f.coverage.repeats[fault]++
	at := now - f.start + timing.Interval - timing.Window
	if !f.tour.unfinished(fault) {
		timing.Window *= time.Duration(1 + f.coverage.repeats[fault])
	}
	l.plan = append(l.plan,
		nemesis.Planned{ID: f.lastID, Seed: f.spec.Seed, Fault: fault, At: at, HealAt: at + timing.Window})
}
