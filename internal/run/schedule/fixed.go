package schedule

import (
	"slices"
	"time"

	"coup/history"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

// fixed injects faults at planned times. It deviates from its plan only so that each fault is tested: it extends a
// fault that too few operations have overlapped, and repeats one that missed.
type fixed struct {
	spec     Spec
	nodes    []string
	faults   map[string]nemesis.Fault
	lanes    []*Lane
	start    time.Duration // when the workload began
	lastID   int
	coverage *coverage // nil if the schedule may not deviate from its plan
	tour     tour
}

func newFixed(spec Spec, run Run, lanes ...*Lane) *fixed {
	f := &fixed{spec: spec, nodes: run.Nodes, faults: spec.ByName(), lanes: lanes}
	if spec.Overtime > 0 && spec.Recorded == nil {
		f.coverage = newCoverage(spec, run)
	}
	if spec.Recorded == nil && spec.Recipe == "" {
		f.tour = newTour(spec, run)
	}
	return f
}

// Lanes implements Schedule.
func (f *fixed) Lanes() []*Lane { return f.lanes }

// Begin implements Schedule.
func (f *fixed) Begin(b Baseline) {
	f.start, f.lastID = b.Start, b.LastID
	for _, l := range f.lanes {
		f.lastID = max(f.lastID, LastID(l.plan))
	}
}

// Next implements Schedule.
func (f *fixed) Next(l *Lane, now time.Duration) (*Step, time.Duration) {
	entry, at := l.due(f.start, now)
	if entry == nil {
		return nil, at
	}
	*entry = f.tour.aim(*entry)
	return &Step{*entry, catalogue.AsRecorded(f.faults[entry.Fault], *entry).AimedAt(entry.Prefer)}, at
}

// Retry implements Schedule. A fault is retried while enough of its window is left.
func (f *fixed) Retry(l *Lane, _, now time.Duration) bool {
	at, ok := l.plan[l.next].Retry(now - f.start)
	l.retryAt = f.start + at
	return ok
}

// Injected implements Schedule.
func (f *fixed) Injected(l *Lane, e nemesis.Event, _ time.Duration) {
	l.advance()
	// Confirming the fault may use up part of its window. Leave at least half of the window.
	l.current.HealAt = max(l.current.HealAt, e.End-f.start+(l.current.HealAt-l.current.At)/2)
	if f.coverage != nil && l.Active != nil && e.Result == nemesis.ResultInstalled {
		f.coverage.injected(e.Fault)
	}
}

// HealAt implements Schedule.
func (f *fixed) HealAt(l *Lane, now time.Duration) time.Duration {
	planned := f.start + l.current.HealAt
	playing := l.Active.Incomplete && l.Active.Install.Combination != nil // a script decides how long it takes
	if now < planned || !playing && !f.extends(l, now) {
		return planned
	}
	l.extended = now + pollInterval - planned
	return now + pollInterval
}

// Healing implements Schedule.
func (*fixed) Healing(*Lane) {}

// Healed implements Schedule. The later faults of the lane are delayed by as much as this one was extended.
func (f *fixed) Healed(l *Lane, install, heal nemesis.Event) {
	if f.coverage != nil && install.Result == nemesis.ResultInstalled {
		f.coverage.healed(install, heal)
	}
	f.tour.visit(install)
	for i := l.next; i < len(l.plan); i++ {
		l.plan[i].At += l.extended
		l.plan[i].HealAt += l.extended
	}
}

// Invoked implements Schedule.
func (f *fixed) Invoked() func(*history.Op, time.Duration) {
	if f.coverage == nil {
		return func(*history.Op, time.Duration) {}
	}
	return f.coverage.invoked(f.lanes)
}

// Polled implements Schedule.
func (f *fixed) Polled(s Status) {
	if f.coverage != nil {
		f.coverage.past.Observations = append(f.coverage.past.Observations, s.Changes...)
	}
}

// Over implements Schedule. The workload outlasts its duration for a fault that is late or has not been tested yet.
func (f *fixed) Over(now time.Duration, expired bool) bool {
	if !expired || f.repeatUntested(now) {
		return false
	}
	return now >= f.start+f.spec.Duration+maxLateFaultTime || !slices.ContainsFunc(f.lanes, func(l *Lane) bool {
		if l.Active == nil {
			return l.Busy // a fault is being injected
		}
		return now < f.start+l.current.HealAt
	})
}

// Summary implements Schedule. The coverage checker says everything else about a fixed schedule.
func (f *fixed) Summary() Summary { return Summary{Gaps: f.tour.gaps()} }

// LastID returns the highest ID in a plan, or 0 if it has no positive one.
func LastID(plan []nemesis.Planned) (id int) {
	for _, p := range plan {
		id = max(id, p.ID)
	}
	return id
}
