package runner

import (
	"fmt"
	"slices"
	"time"

	"coup/checker"
	"coup/history"
	"coup/workload"
)

// worked is what was seen to work: before the first fault, and at the end.
type worked struct {
	before, since checker.Work
	disturbed     bool          // there was a fault, or the load is over
	whole         time.Duration // when the end began, or the last fault was gone
}

// disturb notes that a fault has begun or ended, or that the end begins.
func (w *worked) disturb(now time.Duration) {
	w.since, w.disturbed, w.whole = checker.Work{}, true, now
}

// take counts an operation that has ended.
func (w *worked) take(done *history.Op, troubled bool) {
	if !w.disturbed {
		w.before.Take(done)
	} else if !troubled { // where no node is owed anything
		w.before.Follow(done)
	}
	if done.Invoke >= w.whole {
		w.since.Take(done)
	}
}

// workAgain has clients go on, now that all faults are gone, until each kind of operation has worked once more, and
// each node serves that did before. So it is found out, too, if one had stopped for no reason. What never works is the
// checker's matter.
func (l *loop) workAgain(load workload.Load) {
	l.timeline.Again = l.world.Now()
	l.phase()
	l.worked.disturb(l.timeline.Again)
	l.notify(workload.Recovered)
	missing := l.missing()
	begun := l.begin("check recovery")
	bound := finalBound + 2*l.traits.Failover
	for allowed := l.allow(bound); len(missing) > 0 && !l.broken() && !allowed.over(); {
		load.Ask(l.wanted(missing))
		l.drive(load, l.world.Now()+pollInterval)
		left := l.missing()
		if owed(left) < owed(missing) { // it serves, if slowly
			allowed = l.allow(bound)
		}
		missing = left
	}
	load.Ask(l.nodes)
	l.drain()
	if len(missing) > 0 {
		l.failed("check recovery", fmt.Sprintf("%s did not succeed", missing[0]), begun)
		return
	}
	l.done("check recovery", "every operation type succeeded", begun)
}

// missing is what has not worked again.
func (l *loop) missing() []checker.Lack {
	return checker.Lacks(&l.worked.before, &l.worked.since, l.nodes,
		checker.Options{Model: l.workload.Model(), Troubled: l.troubled(),
			Operations: l.options.operations(l.capabilities)})
}

func owed(missing []checker.Lack) (sum int) {
	for _, lack := range missing {
		sum += lack.Owed
	}
	return sum
}

// wanted are the nodes to be asked for it: all, unless only some of them have not served.
func (l *loop) wanted(missing []checker.Lack) (nodes []string) {
	for _, lack := range missing {
		if lack.Node == "" {
			return l.nodes
		}
		nodes = append(nodes, lack.Node)
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}
