package runner

import (
	"slices"
	"time"

	"coup/checker"
	"coup/history"
	"coup/internal/report"
	"coup/nemesis"
)

// overtime extends the workload and repeats faults until each fault type meets the coverage requirements. A fault can
// fall short because it found no leader, for example, or because clients were blocked until it was healed. Recovery
// after the faults is checked separately, by checkRecovery.
type overtime struct {
	Model string // the workload's checker model
	plans []checker.Plan
	rows  map[string]*checker.CoverageRow // by fault, counted as the coverage checker will count them
	tries map[string]int                  // repetitions, by fault
	said  []checker.Observation           // show whether a fault hit its intended target

	hasBackgroundFaults bool                            // there are background faults
	past                checker.Evidence                // the healed faults, and a sample of the successful operations
	sampled             map[sample]time.Duration        // completion time of the latest sampled operation of each kind
	progress            map[int]*checker.WindowProgress // of the active faults, by ID
}

// A sample is a kind of successful operation. overtime keeps at most one of each kind per pollInterval.
type sample struct {
	node string
	f    history.F
}

// virtualOvertime is the factor by which overtime is extended in virtual time.
const virtualOvertime = 4

// newOvertime returns nil if the duration or the schedule is fixed.
func newOvertime(o Options, faults []nemesis.Fault) *overtime {
	if o.Overtime == 0 || o.Adaptive || o.Schedule != nil || o.Recipe != "" {
		return nil
	}
	t := &overtime{Model: o.Model(), plans: plans(o, faults), rows: map[string]*checker.CoverageRow{},
		tries: map[string]int{}, sampled: map[sample]time.Duration{}, progress: map[int]*checker.WindowProgress{}}
	t.hasBackgroundFaults = len(o.Trouble) > 0
	for _, p := range t.plans {
		t.rows[p.Fault] = &checker.CoverageRow{Fault: p.Fault, KeepsQuorum: p.KeepsQuorum, Under: checker.Tries{}}
	}
	return t
}

// installed counts a fault that has just become active.
func (t *overtime) installed(fault string) {
	if t == nil {
		return
	}
	row := t.rows[fault]
	row.Windows++
	if row.KeepsQuorum {
		row.Owed++
	}
}

func (t *overtime) heard(o checker.Observation) {
	if t != nil {
		t.said = append(t.said, o)
	}
}

// completed samples a completed operation, whose Node and Return must be set.
func (t *overtime) completed(op *history.Op) {
	if t == nil || op.Outcome != history.OK {
		return
	}
	if last, any := t.sampled[sample{op.Node, op.F}]; !any || op.Return >= last+pollInterval {
		t.sampled[sample{op.Node, op.F}] = op.Return
		t.past.Ops = append(t.past.Ops, *op)
	}
}

// healed removes a healed fault from the count if the coverage checker will not count it: it missed its target, one of
// its steps failed, or it killed nodes that had not served since their restart.
func (t *overtime) healed(install, heal nemesis.Event) {
	if t == nil {
		return
	}
	delete(t.progress, install.ID)
	fault := report.Installed(install)
	fault.To = heal.Start
	t.past.Faults, t.past.Observations = append(t.past.Faults, fault), t.said
	untested := !t.hasBackgroundFaults && (heal.StepError() != "" || t.past.KilledIdle(fault))
	if !untested && !report.Missed(install, t.said) {
		return
	}
	if row := t.rows[install.Fault]; row.Windows > 1 {
		row.Windows--
	} else {
		*row = checker.CoverageRow{Fault: row.Fault, KeepsQuorum: row.KeepsQuorum, Under: checker.Tries{}}
	}
}

// missing reports whether the coverage of a fault is not sufficient yet.
func (t *overtime) missing(p checker.Plan) bool {
	return checker.Unmet(p, *t.rows[p.Fault], checker.Options{Model: t.Model})
}

// invoked records which faults are active when an operation starts. Call the returned function when the operation
// completes.
func (s *nemesisScheduler) invoked() (completed func(*history.Op)) {
	var during []*activeFault
	for _, l := range s.lanes {
		if s.overtime != nil && l.current != nil && !l.current.healing {
			during = append(during, l.current)
		}
	}
	if len(during) == 0 {
		return s.overtime.completed
	}
	return func(op *history.Op) {
		s.overtime.completed(op)
		for _, a := range during {
			s.overtime.rows[a.planned.Fault].Met(op, !a.healing)
			if a.healing {
				continue
			}
			if s.overtime.progress[a.planned.ID] == nil {
				s.overtime.progress[a.planned.ID] = new(checker.WindowProgress)
			}
			s.overtime.progress[a.planned.ID].Take(op, true)
		}
	}
}

// awaitsRecovery reports whether an active fault has stopped a cluster that still has a healthy quorum. Such a fault
// stays active until the cluster recovers, or until the outage is long enough to prove it unavailable. Healing it
// earlier would prove neither. A system's failover time is shorter than its fault window.
func (s *nemesisScheduler) awaitsRecovery(l *lane, now time.Duration) bool {
	a := l.current
	if a == nil || a.healing || a.event.Result != nemesis.ResultInstalled ||
		!s.overtime.rows[a.planned.Fault].KeepsQuorum || !s.alone(l) && s.claims.serving() == nil ||
		now >= a.event.End+checker.MaxGap+unmet*(a.planned.HealAt-a.planned.At) {
		return false
	}
	progress := s.overtime.progress[a.planned.ID]
	return progress == nil || !progress.Recovered()
}

// unmet is how much longer a fault may stay active while its coverage is insufficient, as a multiple of its planned
// duration.
const unmet = 2

// stays reports whether to keep a fault active past its planned end. On a busy machine, too few operations may have
// overlapped it.
func (s *nemesisScheduler) stays(a *activeFault, now time.Duration) bool {
	if s.overtime == nil || now >= s.offset+s.options.Duration+s.options.Overtime {
		return false
	}
	if slices.ContainsFunc(s.lanes, func(l *lane) bool { return l.current == a && s.awaitsRecovery(l, now) }) {
		return true
	}
	if now >= s.offset+a.planned.HealAt+unmet*(a.planned.HealAt-a.planned.At) {
		return false
	}
	i := slices.IndexFunc(s.overtime.plans, func(p checker.Plan) bool { return p.Fault == a.planned.Fault })
	plan := s.overtime.plans[i]
	plan.Joint = false // a longer fault does not help with joint-consensus coverage
	return s.overtime.missing(plan)
}

// goesOn reports whether the workload must continue, and schedules a fault with insufficient coverage in each idle
// lane.
func (s *nemesisScheduler) goesOn(now time.Duration) bool {
	if s.overtime == nil || !s.running || now >= s.offset+s.options.Duration+s.options.Overtime {
		return false
	}
	missing := slices.DeleteFunc(slices.Clone(s.overtime.plans),
		func(p checker.Plan) bool { return !s.overtime.missing(p) })
	// Start with the least repeated fault, so that one whose coverage never suffices does not take all the time.
	slices.SortStableFunc(missing,
		func(a, b checker.Plan) int { return s.overtime.tries[a.Fault] - s.overtime.tries[b.Fault] })
	for _, p := range missing {
		for _, l := range s.lanes {
			if (!s.overlap || l.class == s.faults[p.Fault].Class) && l.idle() && l.next == len(l.plan) {
				s.repeat(l, p.Fault, now-s.offset)
			}
		}
	}
	return len(missing) > 0 || slices.ContainsFunc(s.lanes, func(l *lane) bool { return s.awaitsRecovery(l, now) })
}

// repeat schedules a fault once more. Each repetition lasts longer.
func (s *nemesisScheduler) repeat(l *lane, fault string, now time.Duration) {
	timing := nemesis.Timing{Interval: s.options.Interval, Window: s.options.Window}.WithDefaults()
	id := 0
	for _, other := range s.lanes {
		for _, p := range other.plan {
			id = max(id, p.ID)
		}
	}
	s.overtime.tries[fault]++
	at := now + timing.Interval - timing.Window
	l.plan = append(l.plan, nemesis.Planned{
		ID: id + 1, Seed: s.options.Seed, Fault: fault, At: at,
		HealAt: at + timing.Window*time.Duration(1+s.overtime.tries[fault]),
	})
}
