package runner

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"coup/checker"
	"coup/checker/guarantee"
	"coup/checker/model"
	"coup/checker/progress"
	"coup/checker/record"
	"coup/history"
	"coup/internal/format"
	"coup/systems"
	"coup/workload"
)

// consistency returns the guarantee of registers and sets: the one in the options, or else the system's.
func consistency(o Options, of systems.System) string {
	return cmp.Or(o.Consistency, systems.Consistency(of))
}

func (o Options) guarantee() guarantee.Guarantee { return guarantee.For(o.Consistency, o.Model()) }

// awaitLosses waits until the guarantee no longer excuses anything for a failover or a power loss. Final reads before
// that would pass even if two leaders went on serving different data.
func (l *loop) awaitLosses() {
	ends := func() (end time.Duration) {
		past := l.pastFaults()
		past.Observations = l.monitor.roles
		for _, w := range checker.LossWindows(past,
			checker.Options{Model: l.options.Model(), Consistency: l.options.Consistency, Failover: l.traits.Failover}) {
			if w.To != record.Never {
				end = max(end, w.To)
			}
		}
		return end
	}
	limit := ends() // a later failover does not extend the wait, or it might never end
	if limit < l.world.Now() {
		return
	}
	const step = "wait for the last failover to end"
	begun := l.begin(step)
	for !l.broken() && l.world.Now() <= min(limit, ends()) {
		for until := l.world.Now() + pollInterval; l.world.Now() < until && !l.broken(); {
			l.step(min(until, l.injector.act(l.world.Now())))
		}
	}
	l.writers.retire(l.round.Nodes)
	l.done(step, "", begun)
}

// probePause is the time before each round of reads that tests whether the replicas have converged.
const probePause = time.Second

// replicasMayLag reports whether a correct system may serve stale reads: as declared, or in transactions at a reader.
func (l *loop) replicasMayLag() bool {
	return l.options.guarantee().StaleReads.Allowed ||
		l.hasReaders() && slices.Contains(model.Does(l.options.Model()), history.Txn)
}

// awaitReplicas gives replicas that may serve stale reads the time to catch up, so that the final reads can be required
// to be current. It reads all keys until the results agree or the time is up. The checker judges only the final reads.
func (l *loop) awaitReplicas(load workload.Load) {
	if !l.replicasMayLag() {
		return
	}
	g := l.options.guarantee()
	const step = "wait for replicas"
	begun := l.begin(step)
	limit := l.deadline(g.CatchUp(2 * l.settleTimeout()))
	for rounds := 1; !l.broken() && !limit.over(); rounds++ {
		for until := min(l.world.Now()+probePause, limit.end()); l.world.Now() < until && !l.broken(); {
			l.step(min(until, l.injector.act(l.world.Now())))
		}
		since, reads := l.world.Now(), l.finalReadsOf(load)
		limit.drive(reads)
		l.drain()
		agree := l.writers.behind(l.recent.ops, since).none() &&
			(!g.StaleReads.Allowed || guarantee.Converged(l.recent.ops, since))
		if len(reads.Missing()) == 0 && agree {
			l.done(step, "they agree after reading every key "+format.Of(rounds, "time"), begun)
			return
		}
		l.recent.ops = slices.DeleteFunc(l.recent.ops, func(op history.Op) bool { return op.F == history.Read })
	}
	l.recent.expired = &limit
	l.done(step, fmt.Sprintf("they had %s to converge", format.Short(limit.lasts)), begun)
}

// requireCurrentReaders reports a reader that did not catch up in time, and whose final transactions are still behind.
// An isolation level may allow any staleness, so no checker would.
func (l *loop) requireCurrentReaders() {
	if l.recent.expired == nil {
		return
	}
	if why := l.writers.behind(l.recent.ops, l.timeline.Final); !why.none() {
		l.recent.expired.miss(progress.GoalSettled, why)
	}
}

// recentOps collects the operations that complete after the faults, if reads may be stale.
type recentOps struct {
	nopTracker
	collects bool
	ops      []history.Op
	expired  *deadline // the wait for the replicas, if it ended before they agreed
}

func (r *recentOps) completed(_ workload.Op, done *history.Op) {
	if !r.collects {
		return
	}
	op := *done
	if op.Outcome == history.Info {
		op.Return = history.Never
	}
	r.ops = append(r.ops, op)
}

// finalReadsOf returns the final reads of a load. If there may be several rounds, each gets processes of its own.
func (l *loop) finalReadsOf(load workload.Load) workload.Final {
	final := load.Final(l.finalOptions())
	if !l.replicasMayLag() {
		return final
	}
	return renumbered{final, l.unused}
}

// renumbered adds an offset to the process numbers of reads.
type renumbered struct {
	workload.Final
	offset int
}

// Next implements workload.Generator.
func (g renumbered) Next(now time.Duration) workload.Next {
	next := g.Final.Next(now)
	next.Op.Process += g.offset
	return next
}

// Completed implements workload.Generator.
func (g renumbered) Completed(e history.Event) {
	e.Process -= g.offset
	g.Final.Completed(e)
}

// consistencyOfImages returns the guarantee that holds for the crash images of a cluster. One node cannot fail over.
func consistencyOfImages(declared string, nodes int) string {
	g, _ := guarantee.Parse(declared) // Validate has rejected an invalid one
	if nodes > 1 || !g.FailoverLoss.Allowed {
		return declared
	}
	g.FailoverLoss = guarantee.Allowance{}
	return g.String()
}
