package runner

import (
	"fmt"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/workload"
)

// A deadline is the time budget of one step of the loop. Time during which the machine is stalled does not count.
type deadline struct {
	loop           *loop
	begun, lasts   time.Duration
	stalledAtBegin time.Duration
}

func (l *loop) deadline(lasts time.Duration) deadline {
	return deadline{l, l.world.Now(), lasts, l.stalled()}
}

// stalled returns the World's total stall time. Simulated worlds never stall.
func (l *loop) stalled() time.Duration {
	if w, real := l.world.(interface{ Stalled() time.Duration }); real {
		return w.Stalled()
	}
	return 0
}

func (d deadline) end() time.Duration {
	return d.begun + d.lasts + d.loop.stalled() - d.stalledAtBegin
}

// over reports whether the budget is used up. It reads the clock first, so that any stall up to that reading extends
// the budget.
func (d deadline) over() bool { return d.loop.world.Now() >= d.end() }

// drive runs a generator until the budget is used up.
func (d deadline) drive(g workload.Generator) {
	for until := d.begun; until < d.end(); {
		until = d.end()
		d.loop.drive(g, until)
	}
}

// excuse describes a machine stall that may explain why the step failed, or returns "" if there was none.
func (d deadline) excuse() string {
	return checker.Excuse(d.loop.stalled()-d.stalledAtBegin, d.loop.world.Now()-d.begun)
}

// miss records that the run gave up waiting for a goal. The checkers decide what that means.
func (d deadline) miss(goal string, why shortfall) {
	l := d.loop
	l.missed = append(l.missed, goal)
	l.recordIncident(record.Incident{Kind: record.IncidentDeadline, Goal: goal, Since: d.begun, At: l.world.Now(),
		Limit: d.lasts, Stalled: l.stalled() - d.stalledAtBegin, Nodes: why.nodes, Detail: why.text})
}

// addFinding appends a message to a list of findings. If there is an excuse, the message goes to l.inconclusive
// instead, which ends the run as inconclusive.
func (l *loop) addFinding(to *[]string, excuse, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if excuse != "" {
		to, text = &l.inconclusive, text+" But "+excuse
	}
	*to = append(*to, text)
}
