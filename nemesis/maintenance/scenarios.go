package maintenance

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"coup/cluster/crashpoint"
	"coup/nemesis"
	"coup/nemesis/crashfault"
)

// This file has the scenarios that adapt to the operation while they run. Package catalogue has the scripted ones.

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

// UnderLoad injects the scenario of that name. It alternates between one call and two at once.
func (m *Operation) UnderLoad(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
	r := m.Prepare(ctx, s)
	nodes, _, err := r.Complete(ctx, 1)
	if err != nil {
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

// During returns a reconfiguration, with calls on all nodes while that is injected and active.
func (m *Operation) During(reconfiguration nemesis.Fault) nemesis.Fault {
	f := reconfiguration
	f.Steps = nil // they lack the calls
	f.Do = func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		r := m.Prepare(ctx, s)
		const rest = 4 * CallInterval // a change needs the same leader for a while
		stop := r.Repeat(func() []string { return nemesis.IDs(s.Cluster) }, rest)
		active, outcome := r.Beside(reconfiguration.Do(ctx, s))
		active.(*maintained).beforeHealing = func(context.Context) { stop() }
		return active, outcome
	}
	return f
}

// Triggering returns a fault at crash points whose only trigger is the operation. action is "kill" or "stall".
func (m *Operation) Triggering(action string) nemesis.Fault {
	return crashfault.TriggeredBy(crashpoint.Trigger(Group+" "+m.Name), action, m.atCrashPoint)
}

// atCrashPoint learns the operation's crash points from an undisturbed call, and lets the driver hit one in the next.
func (m *Operation) atCrashPoint(ctx context.Context, c crashfault.Config,
	s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
	c.Coverage = cmp.Or(c.Coverage, new(crashpoint.Coverage))
	if err := crashfault.CollectPoints(ctx, s.Cluster, c.Coverage, crashpoint.Load); err != nil {
		return nil, nemesis.Skipped(err)
	}
	r := m.Prepare(ctx, s)
	idle := s.Rand.IntN(2) == 0
	nodes, _, err := r.Complete(ctx, 1)
	if err != nil {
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
