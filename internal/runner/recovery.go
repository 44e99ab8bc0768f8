package runner

import (
	"fmt"
	"slices"
	"time"

	"coup/checker"
	"coup/history"
	"coup/workload"
)

// successes records which operations succeeded, and at which nodes, before the first fault and during the recovery
// check.
type successes struct {
	before, since checker.Work
	disturbed     bool          // a fault has been injected, or the workload is over
	whole         time.Duration // time of the latest fault event, or of the start of the recovery check
	newest        time.Duration // the latest invocation time of an operation that has succeeded
}

// overtaken is how much older than the newest successful request a request must be for its response to count as late.
// A former leader may respond late to requests that it accepted before a partition. That does not show that it serves
// clients at the same time as its successor.
const overtaken = time.Second

// disturb records that a fault was injected or healed, or that the recovery check is starting.
func (w *successes) disturb(now time.Duration) {
	w.since, w.disturbed, w.whole = checker.Work{}, true, now
}

// count counts a completed operation. troubled means that the run has background faults.
func (w *successes) count(done *history.Op, hasBackgroundFaults bool) {
	late := false
	if done.Outcome == history.OK {
		w.newest = max(w.newest, done.Invoke)
		late = done.Invoke < w.newest-overtaken
	}
	if !w.disturbed {
		w.before.Take(done)
	} else if !hasBackgroundFaults && !late { // with background faults, no particular node is required to serve
		w.before.Follow(done)
	}
	if done.Invoke >= w.whole {
		w.since.Take(done)
	}
}

// checkRecovery runs the recovery check. With all faults healed, it keeps the clients running until every operation
// type has succeeded again and every node that served before serves again. This also detects a node that stopped
// serving without a fault. If something never succeeds, the checker decides what that means.
func (l *loop) checkRecovery(load workload.Load) {
	l.timeline.Again = l.world.Now()
	l.phase()
	l.successes.disturb(l.timeline.Again)
	l.notify(workload.Recovered)
	missing := l.missing()
	begun := l.begin("check recovery")
	bound := max(finalBound+2*l.traits.Failover, l.traits.Start) // a node may accept connections while it recovers
	for limit := l.deadline(bound); len(missing) > 0 && !l.broken() && !limit.over(); {
		load.Ask(l.wanted(missing))
		l.drive(load, l.world.Now()+pollInterval)
		left := l.missing()
		if remaining(left) < remaining(missing) { // slow progress extends the deadline
			limit = l.deadline(bound)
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

// missing returns the operation types and nodes that have not yet succeeded in the recovery check.
func (l *loop) missing() []checker.Lack {
	_, simulated := l.world.(Simulation)
	return checker.Lacks(&l.successes.before, &l.successes.since, l.nodes,
		checker.Options{Simulated: simulated, Model: l.workload.Model(), Troubled: l.hasBackgroundFaults(),
			Operations: l.options.operations(l.capabilities)})
}

func remaining(missing []checker.Lack) (sum int) {
	for _, lack := range missing {
		sum += lack.Owed
	}
	return sum
}

// wanted returns the nodes to send requests to: the nodes that have not served again, or all nodes if an operation type
// is missing too.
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
