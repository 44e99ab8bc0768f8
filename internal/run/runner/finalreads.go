package runner

import (
	"fmt"
	"slices"
	"time"

	"coup/checker/progress"
	"coup/checker/record"
	"coup/history"
	"coup/internal/format"
	"coup/workload"
)

// A Rereader connects a run of a Session to the earlier runs on the same cluster, so that their data is checked too.
type Rereader interface {
	// Begin reports when the run's clock was zero.
	Begin(clock time.Time)
	// Compare is called with each completion in the run's history. If that contradicts an earlier run, it returns both.
	Compare(done history.Event) (conflict record.Look, found bool)
	// Watch wraps the run's final reads.
	Watch(final workload.Final) workload.Final
	// Reread is called after all final reads have succeeded. It returns the reads of earlier data, or nil if none are
	// due. They pass each result to found.
	Reread(o workload.FinalReadOptions, found func(record.Look)) workload.Final
}

// unrecorded marks reads that are kept out of the run's history, which does not contain the writes that they observe.
type unrecorded struct{ workload.Final }

// finalReads is the phase in which clients read every key, to detect lost writes.
func (l *loop) finalReads(load workload.Load) {
	if slices.Contains(l.missed, progress.GoalRecovered) && l.hang.succeeded < l.timeline.Quiet {
		return // nothing has succeeded since the faults, so the reads would only delay the verdict
	}
	l.awaitLosses()
	l.awaitReplicas(load)
	l.timeline.Final = l.world.Now()
	l.phase()
	l.readAll(load)
}

// readAll reads every key. In a Session, it then reads the data of earlier runs again.
func (l *loop) readAll(load workload.Load) {
	final := l.finalReadsOf(load)
	if l.earlier != nil {
		final = l.earlier.Watch(final)
	}
	if !l.repeatReads("final reads", final) {
		return
	}
	if l.requireCurrentReaders(); l.earlier == nil {
		return
	}
	o := l.finalOptions()
	o.FirstProcess = l.unused
	if reads := l.earlier.Reread(o, l.recordLook); reads != nil {
		l.repeatReads("read earlier windows again", unrecorded{reads})
	}
}

// compareWithEarlier records a completion that contradicts an earlier run of the Session.
func (l *loop) compareWithEarlier(done history.Event) {
	if l.earlier == nil {
		return
	}
	if conflict, found := l.earlier.Compare(done); found {
		l.recordLook(conflict)
	}
}

func (l *loop) recordLook(look record.Look) {
	if err := l.recorder.Look(look); err != nil {
		l.problem("The reads of earlier windows could not be recorded: %v.", err)
	}
}

func (l *loop) finalOptions() workload.FinalReadOptions {
	nodes := l.writers.inUse(l.nodes, l.round.Nodes, l.timeline.Again)
	leader, _ := l.monitor.leader()
	return workload.FinalReadOptions{Seed: l.options.Seed, Nodes: nodes, Leader: leader,
		Concurrency: l.options.Concurrency, Until: workload.Never, Alone: l.successes.before.Alone() && !l.hasReaders()}
}

// repeatReads repeats reads until all succeeded, and reports whether they did.
func (l *loop) repeatReads(step string, g workload.Final) bool {
	begun := l.begin(step)
	// A removed node may keep a client with a long timeout waiting, and a lease may last as long as a failover.
	bound := max(finalBound, 3*l.options.OpTimeout) + 2*l.traits.Failover
	limit := l.deadline(bound)
	limit.drive(g)
	// slow progress extends the deadline
	for left := g.Wanted(); len(g.Missing()) > 0 && len(g.Missing()) < left && !l.broken(); {
		left, limit = len(g.Missing()), l.deadline(bound)
		limit.drive(g)
	}
	l.drain()
	missing := g.Missing()
	if l.broken() || len(missing) > 0 {
		if !l.broken() {
			goal := progress.GoalFinalReads
			if _, later := g.(unrecorded); later {
				goal = progress.GoalEarlierReads
			}
			why := shortfall{text: fmt.Sprintf("%d of %d keys are missing, including %s", len(missing), g.Wanted(), missing[0])}
			limit.miss(goal, why)
		}
		l.failed(step, fmt.Sprintf("%d of %d keys", g.Wanted()-len(missing), g.Wanted()), begun)
		return false
	}
	l.done(step, format.Of(g.Wanted(), "key"), begun)
	return true
}
