package schedule

import (
	"slices"
	"time"

	"coup/nemesis"
	"coup/workload"
)

// overlapping is a fixed schedule with a lane for each class of faults. A fault may have to wait for resources that
// the faults of other lanes hold.
type overlapping struct{ *fixed }

func newOverlapping(spec Spec, run Run) overlapping {
	plan, faults := spec.Plan(), spec.ByName()
	var lanes []*Lane
	for _, class := range nemesis.Classes() {
		other := func(p nemesis.Planned) bool { return faults[p.Fault].Class != class }
		lanes = append(lanes, &Lane{Class: class, plan: slices.DeleteFunc(slices.Clone(plan), other)})
	}
	return overlapping{newFixed(spec, run, lanes...)}
}

// Next implements Schedule. It omits a fault that has waited until too little of the workload is left for it.
func (o overlapping) Next(l *Lane, now time.Duration) (*Step, time.Duration) {
	step, at := o.fixed.Next(l, now)
	if step != nil && now-o.start+(step.Planned.HealAt-step.Planned.At)/2 > o.spec.Duration+o.spec.Overtime {
		return nil, workload.Never
	}
	return step, at
}

// Retry implements Schedule.
func (overlapping) Retry(l *Lane, since, now time.Duration) bool {
	l.retryAt = now + blockedRetry
	return now-since < maxBlockedTime
}

// Injected implements Schedule. A fault that had to wait still gets its whole window.
func (o overlapping) Injected(l *Lane, e nemesis.Event, waited time.Duration) {
	entry := l.plan[l.next]
	if o.fixed.Injected(l, e, waited); waited > 0 {
		l.current.HealAt = e.End - o.start + entry.HealAt - entry.At
	}
}

// Healed implements Schedule.
func (o overlapping) Healed(l *Lane, install, heal nemesis.Event) {
	o.fixed.Healed(l, install, heal)
	l.retryAt = heal.End + minLanePause
}
