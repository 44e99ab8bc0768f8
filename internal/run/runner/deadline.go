package runner

import (
	"fmt"
	"time"

	"coup/checker/record"
	"coup/workload"
)

// A deadline is the time budget of one step of the loop. Time during which the machine is stalled does not count.
type deadline struct {
	loop           *loop
	begun, lasts   time.Duration
	stalledAtBegin time.Duration
	confirms       bool // see confirmingDeadline
}

func (l *loop) deadline(lasts time.Duration) deadline {
	return deadline{loop: l, begun: l.world.Now(), lasts: lasts, stalledAtBegin: l.stalled()}
}

// confirmingDeadline returns a deadline that accuses the system if it is missed. It waits on for as long as the nodes
// were starved of CPU, up to a bound. A run in which such a wait ends during that extension is inconclusive.
func (l *loop) confirmingDeadline(lasts time.Duration) deadline {
	d := l.deadline(lasts)
	d.confirms = !l.hasBackgroundFaults()
	return d
}

// extension returns how much longer the deadline lasts because the nodes were starved.
func (d deadline) extension() time.Duration {
	if !d.confirms {
		return 0
	}
	return min(d.loop.starvation.since(d.begun), record.MaxExtension*d.lasts)
}

// stalled returns the World's total stall time. Simulated worlds never stall.
func (l *loop) stalled() time.Duration {
	if w, real := l.world.(interface{ Stalled() time.Duration }); real {
		return w.Stalled()
	}
	return 0
}

func (d deadline) end() time.Duration {
	return d.begun + d.lasts + d.loop.stalled() - d.stalledAtBegin + d.extension()
}

// over reports whether the budget is used up. It reads the clock first, so that any stall up to that reading extends
// the budget.
func (d deadline) over() bool {
	l := d.loop
	now := l.world.Now()
	left := d.end() - now
	if extension := d.extension(); left > 0 && left <= extension {
		if l.overruns == nil {
			l.overruns = map[time.Duration]overrun{}
		}
		l.overruns[d.begun] = overrun{limit: d.lasts, starved: extension}
	} else if d.confirms {
		delete(l.overruns, d.begun)
	}
	return left <= 0
}

// drive runs a generator until the budget is used up.
func (d deadline) drive(g workload.Generator) {
	for until := d.begun; until < d.end(); {
		until = d.end()
		d.loop.drive(g, until)
	}
}

// excuse describes a machine stall that may explain why the step failed, or returns "" if there was none.
func (d deadline) excuse() string {
	return record.BlameStall(d.loop.stalled()-d.stalledAtBegin, d.loop.world.Now()-d.begun)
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
