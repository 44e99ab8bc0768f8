package maintenance

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"coup/cluster/crashpoint"
	"coup/nemesis"
	"coup/nemesis/crashfault"
	"coup/nemesis/script"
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

// Written reports whether clients may have changed something since a time, and whether coup can tell.
func (r *Caller) Written(since time.Time) (changed, known bool) {
	service, known := r.scene.Service(since)
	return service.Changed, known
}

// Confirming is like [Caller.Interrupted] for calls that no fault accompanies. Before the healing, it confirms that the
// operation still has an effect, because no later fault may do so. last returns when the latest call ended.
func (r *Caller) Confirming(calls nemesis.Installed, o nemesis.Outcome,
	last func() time.Time) (nemesis.Installed, nemesis.Outcome) {
	active, o := r.active(calls, o)
	active.beforeHealing = func(ctx context.Context) {
		if calls == nil || !r.known().proof.found || !nemesis.Pause(ctx, CallInterval-time.Since(last())) {
			return
		}
		if changed, known := r.Written(last()); changed || !known {
			r.confirmEffect(ctx, changed)
		}
	}
	return active, o
}

// During returns a reconfiguration, with calls on all nodes while that is injected and active.
func (m *Operation) During(reconfiguration nemesis.Fault) nemesis.Fault {
	f := reconfiguration
	const rest = 4 * CallInterval // a change needs the same leader for a while
	f.Steps = slices.Concat([]string{fmt.Sprintf("run %s on all every %v", m.Name, rest)}, f.Steps,
		[]string{string(script.StopMaintenance)})
	f.Do = func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		r := m.Prepare(ctx, s)
		stop := r.Repeat(func() []string { return nemesis.IDs(s.Cluster) }, rest)
		active, outcome := r.Beside(reconfiguration.Do(ctx, s))
		active.(*maintained).beforeHealing = func(context.Context) { stop() }
		return active, outcome
	}
	return f
}

// Triggering returns a fault at crash points whose only trigger is the operation. action is "kill" or "stall". Its
// steps come closest to what it does: unlike them, it chooses the point by the coverage of that operation.
func (m *Operation) Triggering(action string) nemesis.Fault {
	f := crashfault.TriggeredBy(crashpoint.Trigger(Group+" "+m.Name), action, m.atCrashPoint)
	arming := map[string]string{"kill": "crash called at rare", "stall": "stall called at rare for 2s"}[action]
	f.Steps = []string{"call " + m.Name + " on any as called", arming, "begin " + m.Name + " on called",
		"wait until called is hit"}
	return f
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
