package runner

import (
	"time"

	"coup/history"
	"coup/nemesis/discard"
	"coup/workload"
)

// drive runs a generator and the fault schedule until the given time, or until the generator is done.
func (l *loop) drive(g workload.Generator, until time.Duration) {
	l.generator = g
	defer func() { l.generator = nil }()
	for !l.broken() {
		now := l.world.Now()
		if l.injector.over(now, now >= until) || now >= until && l.live.forgoesOvertime() {
			return
		}
		if l.injector.violation != nil {
			l.live.report("the membership is not linearizable")
		}
		l.watchForHang(now)
		if l.live.poll(now, l.injector.unrecorded); l.live.stopped() {
			return
		}
		wake := l.injector.act(now)
		if now < until {
			wake = min(wake, until)
		}
		if l.idle {
			l.step(wake)
			continue
		}
		l.sendProbe(now)
		if l.probe.throttles && now < l.probe.LoadAt() {
			l.step(min(wake, l.probe.LoadAt(), now+idlePoll))
			continue
		}
		next := g.Next(now)
		switch next.Kind {
		case workload.Done:
			if next.Err != nil {
				l.problem("No further operation could be generated: %v.", next.Err)
			}
			return
		case workload.Wait:
			l.step(min(wake, next.At))
		case workload.Invoke:
			l.submit(g, l.revise(next.Op))
			if l.probe.throttles && l.probe.beside {
				l.probe.Throttle(now)
			}
		}
	}
}

// revise returns the request that the trackers want to send instead of op.
func (l *loop) revise(op workload.Op) workload.Op {
	for _, t := range l.trackers {
		if r, revises := t.(reviser); revises {
			op = r.revise(op)
		}
	}
	return op
}

// submit records an operation's invocation, then starts it.
func (l *loop) submit(g workload.Generator, op workload.Op) {
	began := l.world.Now()
	_, later := g.(unrecorded)
	if !later {
		l.record(op.Invocation(began))
	}
	changes := op.F.Changes()
	if l.inFlight++; changes {
		l.changing++
	}
	l.successes.before.Expect(op.Class)
	l.unused = max(l.unused, op.Process+1)
	completed := l.injector.schedule.Invoked()
	l.world.Submit(op, func(c Completion) {
		if l.inFlight--; changes {
			l.changing--
		}
		if c.Broken != nil {
			l.problem("%v.", c.Broken)
		}
		if !later {
			l.record(c.Event)
			l.compareWithEarlier(c.Event)
		}
		l.counts.add(c.Type, c.Time, c.Time-began)
		if c.Type == history.OK {
			l.responded(c.Node, began)
		}
		l.completed = history.Op{
			F: op.F, In: op.Value, Asked: op.Node, Invoke: began, Outcome: c.Type, Out: c.Value, Revision: c.Revision,
			Error: c.Error, Class: op.Class, Node: c.Node, Return: c.Time, Key: op.Key, Forms: c.Forms,
		}
		for _, t := range l.trackers {
			t.completed(op, &l.completed)
		}
		completed(&l.completed, l.world.Now())
		g.Completed(c.Event)
	})
}

// record appends an event to the history. Completions are recorded when the loop notices them, so an event may be
// slightly older than the previous one. It then gets the previous event's time, which can only lengthen its operation
// and is therefore safe for the checkers.
func (l *loop) record(e history.Event) {
	e.Time = max(l.recorded.Time, e.Time)
	l.recorded = e
	l.write(&l.recorded)
}

// drain waits for operations in flight. Those that do not complete in time stay open in the history.
func (l *loop) drain() {
	patience := workload.Op{}.WithLongTimeout().Timeout(l.options.OpTimeout) + drainSlack
	if l.discards() {
		patience = discard.Grace
	}
	limit := l.deadline(patience)
	for l.inFlight > 0 && !l.ended && !limit.over() {
		l.step(limit.end())
	}
}
