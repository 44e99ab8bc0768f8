package maintenance

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"coup/cluster/crashpoint"
	"coup/internal/faultspec"
	"coup/nemesis"
	"coup/nemesis/crashfault"
	"coup/nemesis/primitive"
	"coup/nemesis/reconfig"
)

var scenarios = []nemesis.Scenario{nemesis.UnderLoad, nemesis.WithKill, nemesis.WithIdleKill, nemesis.WithKillAll,
	nemesis.WithPause, nemesis.WithStall, nemesis.WithCrashPoint,
	nemesis.DuringCatchUp, nemesis.DuringRejoin, nemesis.DuringElection, nemesis.DuringReconfig}

// StrategyOf returns the name of the scenario's strategy. The slow ones have their own, which bounds their time.
func StrategyOf(s nemesis.Scenario) string {
	switch s {
	case nemesis.DuringReconfig:
		return "other"
	case nemesis.WithCrashPoint, nemesis.DuringCatchUp:
		return s.Of(Group)
	case nemesis.DuringRejoin:
		return StrategyOf(nemesis.DuringCatchUp)
	}
	return Group
}

// in returns the parts of the operation's fault that depend on the scenario.
func (m *Operation) in(s nemesis.Scenario) (f nemesis.Fault) {
	run, restarts := "run "+m.Name+" on one node", " during or just after it; it restarts later"
	switch s {
	case nemesis.UnderLoad:
		f = nemesis.Fault{Class: nemesis.ClassOperator, Evidence: []nemesis.Evidence{nemesis.OfMaintenance},
			KeepsQuorum: true, Do: m.underLoad,
			Effect:  nemesis.Effect{Quorum: faultspec.QuorumKept},
			Summary: "run " + m.Name + " repeatedly while clients work, also twice at once"}
	case nemesis.WithKill:
		f = m.interruptedBy(primitive.Killing, s)
		f.Summary, f.KeepsQuorum = run+", and kill that node"+restarts, true
	case nemesis.WithIdleKill:
		f = m.interruptedBy(primitive.Killing, s)
		f.Summary = "stop the clients, " + run + ", and kill that node" + restarts
	case nemesis.WithKillAll:
		f = m.interruptedBy(primitive.Killing, s)
		f.Summary, f.Minimum = "run "+m.Name+" wherever it can run, and kill all nodes during or just after it; "+
			"they restart later", 2
	case nemesis.WithPause:
		f = m.interruptedBy(primitive.Freezing, s)
		f.Summary = run + ", and pause that node during or just after it; it resumes later"
	case nemesis.WithStall:
		f = m.triggering("stall")
		f.Summary = run + ", and block one of its file operations; the call proceeds later"
		f.KeepsQuorum, f.Stalls = false, true
	case nemesis.WithCrashPoint:
		f = m.triggering("kill")
		f.Summary = run + ", and cut the power at one of its file operations or log lines; it restarts later"
	case nemesis.DuringCatchUp:
		f = primitive.Killing.Fault
		f.Summary = "kill a follower, and run " + m.Name + " repeatedly from its restart until it has caught up"
		f.Do, f.KeepsQuorum, f.Minimum = m.duringCatchUp, true, 3
	case nemesis.DuringRejoin:
		f = primitive.Isolating.Fault
		f.Summary = "partition a follower, and run " + m.Name + " repeatedly until it has received what it missed"
		f.Do, f.KeepsQuorum, f.Minimum = m.duringRejoin, true, 3
	case nemesis.DuringElection:
		f = m.beside(primitive.IsolateLeader)
		f.Summary = "partition the leader from all other nodes, and run " + m.Name + " repeatedly meanwhile"
		f.Uses = append(slices.Clone(f.Uses), nemesis.ToReportLeader)
	case nemesis.DuringReconfig:
		f = m.beside(reconfig.Concurrent)
		f.Summary = "run " + m.Name + " repeatedly while members are added and removed, and the leader fails"
	}
	return f
}

// underLoad alternates between one call and two at once.
func (m *Operation) underLoad(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
	r := m.prepare(ctx, s)
	nodes, _, ok := r.complete(ctx, 1)
	if !ok {
		return r.giveUp(nodes, "")
	}
	if m.On != nemesis.RoleLeader {
		nodes = slices.Compact(slices.Sorted(slices.Values(slices.Concat(nodes, r.choose(ctx, 2)))))
	}
	f, last := nemesis.Compose(s.Cluster), time.Now()
	written := func() (changed, known bool) { // since the last call
		clients, watches := s.View.(nemesis.ClientWatcher)
		if !watches {
			return false, false
		}
		service, known := clients.Service(last)
		return service.Changed, known
	}
	f.Rests, f.Step = nemesis.Regularly(CallInterval), func(ctx context.Context) error {
		if changed, known := written(); known && !changed {
			return nil // further calls could turn short interruptions into an outage, or excuse a real one
		}
		at := slices.Repeat(r.choose(ctx, 2), 2)
		_ = nemesis.Executor{Cluster: s.Cluster}.Each(at[:min(len(at), 1+f.Turn%2)],
			r.callUndisturbed) // the errors are recorded
		last = time.Now()
		return nil
	}
	active, outcome := r.active(f, nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: nodes})
	active.beforeHealing = func(ctx context.Context) { // no later fault may confirm the effect
		if !r.known().proof.found || !nemesis.Pause(ctx, CallInterval-time.Since(last)) {
			return
		}
		if changed, known := written(); changed || !known {
			r.confirmEffect(ctx, changed)
		}
	}
	return active, outcome
}

// justAfter holds the longest delays from the end of an operation to its fault. Many programs make the result durable
// only with their next periodic sync.
var justAfter = []time.Duration{time.Millisecond, 30 * time.Millisecond, 150 * time.Millisecond}

// The range of times for which a disk must be quiet before the background work of an operation counts as done. They
// exceed the usual pause between two batches, and fall short of the usual period of a sync.
const shortestQuiet, longestQuiet = 15 * time.Millisecond, 35 * time.Millisecond

// interruptedBy returns a fault that applies an action during the operation, or just after it. To hit it at a random
// point, it first measures an undisturbed call, which also shows that the operation works. An operation may return
// before its work is done. With the clients stopped, the disk shows when that is.
func (m *Operation) interruptedBy(a primitive.Action, scenario nemesis.Scenario) nemesis.Fault {
	f := a.Fault
	f.Do = func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		r, count := m.prepare(ctx, s), 1
		inside, percent := s.Rand.IntN(5) < 2, time.Duration(1+s.Rand.IntN(99))
		delay := nemesis.Portion(s.Rand, justAfter[s.Rand.IntN(len(justAfter))])
		idle := scenario == nemesis.WithIdleKill || scenario != nemesis.WithKill && s.Rand.IntN(3) == 0
		settles, quiet := s.Rand.IntN(4) > 0, shortestQuiet+nemesis.Portion(s.Rand, longestQuiet-shortestQuiet)
		if scenario == nemesis.WithIdleKill { // the other scenarios interrupt enough calls
			inside = inside && s.Rand.IntN(2) == 0
		}
		// Most faults are aimed at work that is known to begin late. Otherwise one of them waits to see if any does.
		known, choice := r.known(), s.Rand.IntN(4)
		awaits := known.lag > 2*effectPoll && choice < 3 || !known.lagKnown && choice == 0
		if scenario == nemesis.WithKillAll {
			count = len(r.order)
		}
		if idle && !inside {
			defer r.stopClients(ctx)()
		}
		nodes, took, ok := r.complete(ctx, count)
		if !ok {
			return r.giveUp(nodes, "")
		}
		if awaits && !inside {
			r.awaitBackgroundWork(ctx, nodes[0])
		}
		var returned <-chan struct{}
		if inside {
			nemesis.Pause(ctx, CallInterval)
			if again := r.choose(ctx, count); len(again) > 0 {
				if idle {
					defer r.stopClients(ctx)()
				}
				nodes, returned, delay = again, r.aim(again...), took*percent/100
			}
		} else if r.idle && settles && r.awaitQuietDisk(ctx, nodes[0], quiet) {
			delay = 0
		}
		select {
		case <-returned:
		case <-time.After(delay):
		case <-ctx.Done():
		}
		if r.markInterrupted(); scenario == nemesis.WithKillAll {
			nodes = nemesis.IDs(s.Cluster)
		}
		fault, outcome := a.Hit(ctx, s.Cluster, nodes)
		if scenario != nemesis.WithPause {
			r.Abandon() // a dead node does not respond
			r.Running.Wait()
		}
		r.checkAim(false)
		return r.active(fault, outcome)
	}
	return f
}

const (
	// catchUpRest is short, because a node may install a snapshot within milliseconds.
	catchUpRest = 15 * time.Millisecond
	// catchUpWait bounds the wait for the node. The checkers decide whether it was too slow.
	catchUpWait = 8 * time.Second
	// catchUpTail is how long calls continue after the node seems to have caught up. Many systems do not report that.
	catchUpTail = 700 * time.Millisecond
)

// duringCatchUp kills a follower. Healing runs the operation on the other nodes, which may discard what the follower
// needs, and then on the follower while it catches up.
func (m *Operation) duringCatchUp(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
	r := m.prepare(ctx, s)
	lagging := nemesis.Without(r.order, s.Leader)[:1]
	f, outcome := r.active(primitive.Killing.Hit(ctx, s.Cluster, lagging))
	if m.On != nemesis.RoleLeader {
		f.beforeHealing = func(ctx context.Context) { <-r.start(r.eligible(ctx, nemesis.Without(r.order, lagging...))...) }
	}
	f.afterHealing = func(ctx context.Context) {
		at, rest := lagging, catchUpRest
		if m.On == nemesis.RoleLeader { // it may start an election each time
			at, rest = r.order, CallInterval
		}
		r.requireAnother()
		defer r.Repeat(func() []string { return at }, rest)()
		awaitEndOfCatchUp(ctx, s, lagging[0])
	}
	return f, outcome
}

// duringRejoin partitions a follower. Unlike a node that restarts, it accepts requests and has open watches when the
// data that it missed arrives. The calls on it end at that moment, because a later one could repair their damage.
func (m *Operation) duringRejoin(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
	r := m.prepare(ctx, s)
	lagging := nemesis.Without(r.order, s.Leader)[0]
	if clients, notifies := s.View.(nemesis.WorkloadNotifier); notifies {
		clients.AnnounceLag(ctx, lagging)
	}
	f, outcome := r.active(primitive.Isolating.Hit(ctx, s.Cluster, []string{lagging}))
	var stop func()
	f.beforeHealing = func(ctx context.Context) {
		if m.On == nemesis.RoleLeader {
			stop = r.Repeat(func() []string { return nemesis.Without(r.order, lagging) }, CallInterval)
			return
		}
		<-r.start(r.eligible(ctx, nemesis.Without(r.order, lagging))...)
		r.requireAnother()
		missed, before := s.Committed(ctx), uint64(0)
		if now, err := s.Status(ctx, lagging); err == nil {
			before = now.Commit
		}
		stop = r.queue(lagging, func(ctx context.Context) bool {
			now, err := s.Status(ctx, lagging)
			return err == nil && now.Commit >= missed && missed > before
		})
	}
	f.afterHealing = func(ctx context.Context) {
		defer stop()
		awaitEndOfCatchUp(ctx, s, lagging)
	}
	return f, outcome
}

// awaitEndOfCatchUp waits until a node has most likely caught up, or for catchUpWait.
func awaitEndOfCatchUp(ctx context.Context, s *nemesis.Scene, node string) {
	ctx, cancel := context.WithTimeout(ctx, catchUpWait)
	defer cancel()
	if s.AwaitCaughtUp(ctx, node) == nil {
		nemesis.Pause(ctx, catchUpTail)
	}
}

// beside returns a fault that repeats the operation on all nodes while f is injected and active. The cluster need not
// serve meanwhile, because an operation such as a leader transfer can keep an election from ending.
func (m *Operation) beside(f nemesis.Fault) nemesis.Fault {
	do := f.Do
	f.KeepsQuorum = false
	f.Do = func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		r, rest := m.prepare(ctx, s), CallInterval
		if f.Class == nemesis.ClassMembership { // a change needs the same leader for a while
			rest *= 4
		}
		stop := r.Repeat(func() []string { return nemesis.IDs(s.Cluster) }, rest)
		fault, outcome := do(ctx, s)
		if outcome.Result == nemesis.ResultInstalled {
			r.requireAnother()
		}
		active, outcome := r.active(fault, outcome)
		active.beforeHealing = func(context.Context) { stop() }
		return active, outcome
	}
	return f
}

// triggering returns a fault at crash points whose only trigger is the operation.
func (m *Operation) triggering(action string) nemesis.Fault {
	return crashfault.TriggeredBy(crashpoint.Trigger(Group+" "+m.Name), action, m.atCrashPoint)
}

// atCrashPoint learns the operation's crash points from an undisturbed call, and lets the driver hit one in the next.
func (m *Operation) atCrashPoint(ctx context.Context, c crashfault.Config,
	s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
	c.Coverage = cmp.Or(c.Coverage, new(crashpoint.Coverage))
	if err := crashfault.CollectPoints(ctx, s.Cluster, c.Coverage, crashpoint.Load); err != nil {
		return nil, nemesis.Skipped(err)
	}
	r := m.prepare(ctx, s)
	idle := s.Rand.IntN(2) == 0
	nodes, _, ok := r.complete(ctx, 1)
	if !ok {
		return r.giveUp(nodes, "")
	}
	lag := r.known().lag
	nemesis.Pause(ctx, lag+CallInterval)
	report, err := s.Cluster.(crashpoint.Cluster).CrashPoints(ctx, nodes[0], crashpoint.Request{Arm: &crashpoint.Plan{}})
	c.Coverage.Collect(c.Trigger, report)
	again := r.choose(ctx, 1)
	if err != nil || len(again) == 0 {
		return r.giveUp(nodes, cmp.Or(nemesis.ErrorText(err), nemesis.ErrNoLeader.Error()))
	}
	seen := map[string]int{}
	for point, count := range report.Seen {
		seen[c.Coverage.ClassOf(point)] += count
	}
	classes := slices.Sorted(maps.Keys(seen))
	slices.SortStableFunc(classes, func(a, b string) int { return seen[a] - seen[b] })
	c.During = &crashfault.MaintenanceTrigger{Node: again[0], Classes: classes, Start: func() <-chan struct{} {
		returned, done := r.aim(again...), make(chan struct{})
		r.Running.Go(func() {
			defer close(done)
			<-returned
			nemesis.Pause(r.lasting, lag)
		})
		return done
	}}
	// Without clients, an operation may reach no call that could be stalled, and two misses end the fault for the run.
	if idle && (c.Action == "kill" || s.Rand.IntN(2) == 0) {
		defer r.stopClients(ctx)()
	}
	fault, outcome := crashfault.Install(ctx, c, s)
	if c.Action == "kill" {
		r.Abandon()
		r.Running.Wait()
	}
	r.checkAim(outcome.CrashPoint != nil && outcome.CrashPoint.Hit != nil)
	return r.active(fault, outcome)
}
