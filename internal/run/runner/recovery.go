package runner

import (
	"slices"
	"time"

	"coup/checker/progress"
	"coup/checker/record"
	"coup/history"
	"coup/internal/judge"
	"coup/nemesis"
	"coup/workload"
)

// successes records which operations succeeded, and at which nodes, before the first fault and during the recovery
// check.
type successes struct {
	nopTracker
	background    bool // the run has background faults
	before, since progress.Work
	disturbed     bool          // a fault has been injected, or the workload is over
	whole         time.Duration // time of the latest fault event, or of the start of the recovery check
	newest        time.Duration // the latest invocation time of an operation that has succeeded
	revision      uint64        // the highest of an acknowledged change
	first         []history.Op  // the first success at each node
	faults        []nemesis.Event
	earlier       map[history.F][]string // see progress.Options.Servers
}

// overtaken is how much older than the newest successful request a request must be for its response to count as late.
// A former leader may respond late to requests that it accepted before a partition. That does not show that it serves
// clients at the same time as its successor.
const overtaken = time.Second

// disturb records that a fault was injected or healed, or that the recovery check is starting.
func (w *successes) disturb(now time.Duration) {
	w.since, w.disturbed, w.whole = progress.Work{}, true, now
}

func (w *successes) faulted(e nemesis.Event) {
	if e.Result != nemesis.ResultSkipped {
		w.disturb(e.End)
		w.faults = append(w.faults, e)
	}
}

func (w *successes) completed(_ workload.Op, done *history.Op) {
	late := false
	if done.Outcome == history.OK {
		w.newest = max(w.newest, done.Invoke)
		late = done.Invoke < w.newest-overtaken
		if done.F.Changes() {
			w.revision = max(w.revision, done.Revision)
		}
		if !slices.ContainsFunc(w.first, func(op history.Op) bool { return op.Asked == done.Asked }) {
			w.first = append(w.first, *done)
		}
	}
	if !w.disturbed {
		w.before.Take(done)
	} else if !w.background && !late { // with background faults, no particular node is required to serve
		w.before.Follow(done)
	}
	if done.Invoke >= w.whole {
		w.since.Take(done)
	}
}

// missing returns the operation types and nodes that have not yet succeeded in the recovery check.
func (l *loop) missing() []progress.Lack {
	return progress.LacksAfter(l.pastFaults(), &l.successes.before, &l.successes.since, l.nodes, l.requirements())
}

// requirements returns the progress that the checkers will require. The start time is left out, because every wait
// allows for it anyway.
func (l *loop) requirements() progress.Options {
	_, simulated := l.world.(Simulation)
	return progress.Options{Simulated: simulated, Model: l.workload.Model(), Troubled: l.hasBackgroundFaults(),
		Operations: l.options.operations(l.capabilities), Members: l.nodes, Failover: l.traits.Failover,
		Servers: l.successes.earlier}
}

// servers returns the nodes that must keep serving each operation type in the next run on this cluster.
func (l *loop) servers() map[history.F][]string {
	return progress.Servers(l.pastFaults(), &l.successes.before, l.requirements())
}

// pastFaults returns a record of the faults so far.
func (l *loop) pastFaults() record.Evidence {
	faults, _ := judge.JoinFaults(l.successes.faults) // the checkers report inconsistent events
	return record.Evidence{Faults: faults, Timeline: l.timeline, Endpoints: l.writers.of.Endpoints}
}

// excusedFor returns how much longer one of the nodes has an excuse from serving. No wait ends before that. first holds
// the first success at each node, or is nil if slow replicas get no extra time.
func (l *loop) excusedFor(nodes []string, first []history.Op) time.Duration {
	past := l.pastFaults()
	past.Ops = first
	return progress.ExcusedUntil(past, nodes, l.requirements()) - l.world.Now()
}

// idleNodes returns the nodes that have not served again.
func idleNodes(missing []progress.Lack) (nodes []string) {
	for _, lack := range missing {
		if lack.Node != "" {
			nodes = append(nodes, lack.Node)
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}
