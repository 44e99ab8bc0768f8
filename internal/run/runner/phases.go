package runner

import (
	"fmt"
	"slices"
	"time"

	"coup/checker"
	"coup/checker/progress"
	"coup/internal/run/schedule"
	"coup/nemesis"
	"coup/workload"
)

// run lists the phases of a cluster that has been started, for a run, a [Trial] and each window of a [Session]. It
// leaves its findings in the loop's fields.
func (l *loop) run() {
	if l.firstStart() {
		load := l.warmUp()
		l.faults(load)
		if l.heal() && l.catchUp(load) {
			l.finalWork(load)
			l.finalReads(load)
		}
	}
	l.end()
}

// firstStart is the phase in which the cluster forms. To test crash points, it may crash the nodes and start them again
// on empty disks. It reports whether clients can begin.
func (l *loop) firstStart() bool {
	if l.crashFirstStart != nil && !l.crashFirstStart() {
		return false
	}
	return l.awaitLeader() && (l.formed == nil || l.formed())
}

// end waits for the last operations, and completes the timeline.
func (l *loop) end() {
	l.drain()
	l.timeline.End = l.world.Now()
	if l.live.stopped() {
		l.progress(l.timeline.End) // the observer must learn why, even if the run has waited for nothing since
	}
	// The system does not owe the final reads that a harness error has prevented.
	l.timeline.Interrupted = l.interrupted || l.live.stopped() || l.timeline.Final > 0 && len(l.problems) > 0
	l.phase()
}

// phase records the timeline after a phase has started.
func (l *loop) phase() {
	if err := l.recorder.Timeline(l.timeline); err != nil {
		l.problem("The phases could not be recorded: %v.", err)
	}
}

// endFirstStart records that the faults of the first start are over.
func (l *loop) endFirstStart() {
	l.timeline.Formed = l.world.Now()
	l.phase()
}

// awaitLeader waits until all nodes follow one leader.
func (l *loop) awaitLeader() bool {
	begun := l.begin(StepLeader)
	limit, missing := l.confirmingDeadline(max(leaderBound, l.traits.Start)), l.agreement(false)
	if l.options.MaxReign > 0 {
		// A leader that exited near the end of the last window is still down.
		l.injector.repair(nil)
	}
	for !l.broken() {
		if missing().none() {
			l.start.formed()
			node, term := l.monitor.leader()
			l.done(StepLeader, leadership(node, term), begun)
			return true
		}
		if limit.over() && l.hasBackgroundFaults() {
			l.done(StepLeader, "none yet, because of background faults", begun)
			return true
		}
		if limit.over() && !l.neverWorked(limit) {
			goal := progress.GoalLeader
			if !l.traits.Leader {
				goal = progress.GoalResponses
			}
			limit.miss(goal, missing())
			break
		}
		l.step(min(limit.end(), l.injector.act(l.world.Now())))
	}
	l.failed(StepLeader, missing().text, begun)
	return false
}

func leadership(node string, term uint64) string {
	if node == "" {
		return "all nodes respond; they do not report a leader"
	}
	if term == 0 {
		return node + " leads"
	}
	return fmt.Sprintf("%s in term %d", node, term)
}

// warmUpResult is what the warm-up leaves for the faults.
type warmUpResult struct {
	serves  bool          // the cluster works well enough for faults
	begun   time.Duration // the workload's duration is counted from here
	untrack func()        // ends the tracker that revisits nodes during the workload; nil if there is none
}

// warmUp is the phase in which clients work without faults. It returns their generator, which the later phases go on
// using.
func (l *loop) warmUp() workload.Load {
	l.relieveSmallMachine()
	o := l.options
	begun := l.begin(StepWarmUp)
	l.timeline.Load = begun
	l.phase()
	l.left = begun + o.Duration - l.reserved
	l.live.owed = l.live.diagnosable
	g := l.workload.Load(workload.Options{
		Seed: o.Seed, Nodes: l.nodes, Rate: o.Rate, Concurrency: o.Concurrency, Keys: o.Keys, KeyPrefix: o.KeyPrefix,
		Until:      workload.Never, // the loop ends it
		FullRate:   o.FullRate,
		LeaseReads: o.leaseReads(), LocalReads: o.followerReads(), Scans: l.traits.Scans, Capabilities: l.capabilities,
		Varied: o.Mix == FullMix, ValueSize: o.variedSizes(l.capabilities, l.traits), Readers: o.readers(),
		MaxWait: l.traits.Failover, RateFactor: &l.rateFactor, SmallColdValues: o.SmallColdValues,
		SwitchOnFailure: !l.traits.AdminAPI, // keeps the simulator's seeds reproducible; it runs only raftnode
	})
	l.notifier.listener, _ = g.(workload.Listener)
	if sessions := o.guarantee(); sessions.MonotonicReads || sessions.ReadYourWrites {
		l.warmth.untrack = l.track(&revisitor{visits: map[int]visit{}})
	}
	l.startProbe(g)
	defer l.findRate()()
	warm, step := l.deadline(o.WarmUp), max(o.WarmUp, pollInterval)
	var idle, saved time.Duration // the parts of the warm-up in which the nodes were still starting, and that it skipped
	if o.EarlyFaults && l.warmUpEarly(g, warm) {
		saved = max(0, warm.end()-l.world.Now())
		warm.lasts -= saved
	} else {
		warm.drive(g)
	}
	for ; !l.serves() && !l.hasBackgroundFaults() && !l.broken() &&
		warm.lasts-idle < max(warmUps*o.WarmUp, warmUpBound); warm.drive(g) {
		if l.starting() {
			idle = warm.lasts
		}
		warm.lasts += step
		l.left += step
	}
	begun = warm.end() + saved - o.WarmUp
	l.reserveQuorumTest()
	l.left = begun + o.Duration - l.reserved
	if o.Overtime > 0 {
		l.awaitBaseline(g)
	}
	l.live.owed = 0 // only the warm-up goes on after a violation
	l.warmth.serves, l.warmth.begun = l.warm(warm), begun
	return g
}

// faults is the phase in which faults are injected and healed while the clients keep working.
//
// [loop.drive] alternates between the clients and the injector. When the schedule says that a fault is due,
// [injector.install] calls its Do function. [primitive.KillLeader] is a typical one, and [reconfig.ConcurrentReconfig]
// names the one that races membership changes.
func (l *loop) faults(g workload.Load) {
	if l.warmth.untrack != nil {
		defer l.warmth.untrack()
	}
	if begun := l.warmth.begun; l.warmth.serves {
		if l.warmedUp != nil {
			l.warmedUp()
		}
		if !l.hasBackgroundFaults() {
			l.probe.EndBaseline()
		}
		if l.probe.beside {
			l.timeline.Baseline = l.world.Now()
			l.phase()
		}
		l.relieveMachine()
		l.injector.begin(schedule.Baseline{Start: begun, Now: l.world.Now(), OneServer: l.successes.before.Alone(),
			LastID: l.lastID, Reserved: l.reserved})
		l.driveFaults(g, begun)
	}
	l.injector.finish()
	if !l.live.forgoesOvertime() {
		l.probeQuorum(g)
		l.probeMaintenance(g)
	}
	l.probe.endWait()
	l.readViolatedKey()
	l.drain()
	l.left = 0
}

// awaitBaseline runs the workload until enough operations have succeeded for a first fault. A long run does not spend
// all its time on a cluster that serves nothing.
func (l *loop) awaitBaseline(g workload.Load) {
	until, patience := l.world.Now(), l.deadline(max(time.Minute, l.settleTimeout()))
	for l.counts.ok < checker.MinBefore && until < l.left && !l.broken() && (l.counts.ok > 0 || !patience.over()) {
		until += pollInterval
		l.drive(g, until)
	}
}

// driveFaults runs the workload for its duration, which is counted from begun.
func (l *loop) driveFaults(g workload.Load, begun time.Duration) {
	if l.loaded = g; l.duration == nil {
		l.limitOvertime()
		l.drive(g, l.left)
		return
	}
	for l.duration() > l.ranFor {
		l.ranFor = l.duration()
		l.left = begun + l.ranFor
		l.limitOvertime()
		l.drive(g, l.left)
	}
}

// serves reports whether at least a tenth of the warm-up's operations succeeded. Clients of some systems take seconds
// to start.
func (l *loop) serves() bool {
	return l.worked() && float64(l.counts.ok) >= max(1, floorShare*l.options.Rate*l.options.WarmUp.Seconds())
}

// warm reports whether the cluster serves after the warm-up.
func (l *loop) warm(limit deadline) bool {
	begun := limit.begun
	if l.broken() || !l.worked() && l.neverWorked(limit) {
		return false
	}
	text := fmt.Sprintf("%d operations took effect in %v, out of %.0f requested",
		l.counts.ok, limit.lasts.Round(time.Millisecond), l.options.Rate*limit.lasts.Seconds())
	if !l.hasBackgroundFaults() && !l.serves() {
		limit.miss(progress.GoalWarmUp, shortfall{text: text})
		l.failed(StepWarmUp, text, begun)
		return false
	}
	l.done(StepWarmUp, text, begun)
	return true
}

// heal is the phase that ends all faults, even after an interrupt. It reports whether the run can go on.
func (l *loop) heal() bool {
	over := l.world.Now()
	l.recent.collects = l.replicasMayLag()
	if !l.healAndRestart() {
		return false
	}
	// Only an uninterrupted run gets here: after an interrupt, the cluster is not required to respond.
	l.timeline.Quiet = over
	l.phase()
	l.monitor.forget()
	return true
}

// healAndRestart heals all faults and restarts dead nodes. It reports whether that worked and the run is not broken.
func (l *loop) healAndRestart() bool {
	begun := l.begin(StepHeal)
	bound := repairBound
	for _, f := range l.injector.faults {
		bound = max(bound, f.Patience+repairBound)
	}
	limit, earlier := l.deadline(bound), len(l.problems)+len(l.inconclusive)
	l.injector.finish()
	for !l.ended && !l.injector.idle() {
		if limit.over() {
			l.addFinding(&l.problems, limit.excuse(), "Healing did not finish within %v.", bound)
			break
		}
		// Nodes that outlive the run must be left without faults, so keep retrying for them.
		l.injector.noRetries = (l.exits.dead || l.live.stopped()) && !l.traits.Preexisting()
		l.step(min(limit.end(), l.injector.act(l.world.Now())))
	}
	// A Simulation restarts dead nodes itself.
	if _, settles := l.world.(Simulation); !settles && !l.ended && !l.exits.dead && !l.unhealed && len(l.problems) == 0 &&
		!l.discards() {
		l.injector.repair(nil)
		for !l.ended && !l.injector.idle() && !limit.over() {
			l.step(limit.end())
		}
	}
	if l.unhealed {
		l.retryStarts()
	}
	// An earlier error, such as the crash of a client, ends the run too, but is no failure of this step.
	errors := len(l.problems) + len(l.inconclusive)
	left := slices.ContainsFunc(l.exits.faultEvents,
		func(e nemesis.Event) bool { return e.Result == nemesis.ResultNotHealed })
	if l.ended || l.unhealed || errors > earlier || errors > 0 && left {
		l.failed(StepHeal, "", begun)
		return false
	}
	l.done(StepHeal, "", begun)
	return !l.broken()
}

func (l *loop) begin(step string) time.Duration {
	l.observer.Step(Step{Name: step, State: StepBegan})
	return l.world.Now()
}

func (l *loop) done(step, detail string, begun time.Duration) {
	l.observer.Step(Step{Name: step, Detail: detail, State: StepDone, Took: l.world.Now() - begun})
}

func (l *loop) failed(step, detail string, begun time.Duration) {
	l.observer.Step(Step{Name: step, Detail: detail, State: StepFailed, Took: l.world.Now() - begun})
}
