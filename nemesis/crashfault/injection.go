package crashfault

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/nemesis"
	"coup/nemesis/primitive"
)

const (
	// seekTime is how long one injection keeps starting triggers to reach a particular point.
	seekTime = 25 * time.Second
	// minLag is how long a node must be down to count as having fallen behind.
	minLag = 2 * time.Second
	// longLagFactor is how many times longer the node is down in a long attempt.
	longLagFactor = 4
	// failTime is how long a node runs on after a failed call, to exit or to do harm.
	failTime = time.Second
	// pauseLead is how long SIGSTOP gets to arrive before the blocked call returns. A blocked thread cannot stop.
	pauseLead = 100 * time.Millisecond
)

// crashInjection is one injection of a [Config].
type crashInjection struct {
	Config
	nemesis.Executor
	scene        *nemesis.Scene
	points       crashpoint.Cluster
	pointChooser pointChooser

	// These are chosen first, so that they depend only on the seed and are the same in a replay.
	order    []string // the nodes, shuffled
	atLeader bool
	lag      time.Duration
	seed     uint64

	installed time.Time
	afterHit  crashpoint.Trigger    // describes the restart after a hit
	node      string                // the subject of the latest attempt
	restarted []string              // the nodes killed by triggers
	down      []string              // the nodes killed at the hit
	active    nemesis.Installed     // the fault injected at the hit
	unhealed  []nemesis.Installed   // parts of triggers that could not be undone yet
	recovered bool                  // an attempt during recovery was made
	escaped   bool                  // the latest of them reached no crash point
	recovery  []*nemesis.CrashPoint // the hits during recovery

	// These are the results of the trigger Stop, as in Outcome.
	cleanShutdown bool
	hungShutdown  *bool
}

func newCrashInjection(c Config, s *nemesis.Scene) *crashInjection {
	c.Coverage = cmp.Or(c.Coverage, new(crashpoint.Coverage))
	r := &crashInjection{Config: c, Cluster: s.Cluster, scene: s,
		points: s.Cluster.(crashpoint.Cluster)}
	r.order, r.atLeader = nemesis.Shuffled(nemesis.IDs(s.Cluster), s.Rand), s.Rand.IntN(2) == 0
	if s.Prefer != "" {
		r.atLeader = s.Prefer == nemesis.RoleLeader
	}
	r.lag, r.seed = nemesis.DrawTime(s.Rand, minLag, 4*time.Second), uint64(s.Rand.IntN(1<<30))
	r.pointChooser = newPointChooser(c, s.Rand)
	return r
}

// Install injects a fault that uses crash points. It arms nodes, provokes the file operations that it wants
// with a trigger, and acts on a node that reaches one. Package crashpoint has the mechanism in the node's file system.
func Install(ctx context.Context, c Config, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
	r := newCrashInjection(c, s)
	if err := r.collect(ctx, crashpoint.Load); err != nil {
		return nil, nemesis.Skipped(err)
	}
	if r.choosesStall() && r.Repeat == nil {
		return r.stallAnyCall(ctx)
	}
	triggers := r.Triggers(s.Cluster)
	var record *nemesis.CrashPoint
	var outcome nemesis.Outcome
	var err error
	for try, end := 0, time.Now().Add(cmp.Or(r.Seek, seekTime)); ; try++ {
		a := r.pointChooser.attempt(triggers, try)
		a.Plan.Seed = r.seed
		r.node = r.subject(a.Trigger)
		if err = r.prepare(ctx, a, r.node); err != nil {
			record = &nemesis.CrashPoint{Node: r.node, Trigger: a.Trigger}
			break
		}
		record, err = r.attempt(ctx, a, func(hit *nemesis.CrashPoint) { outcome = r.act(ctx, hit) })
		if record.Hit != nil || err != nil || r.pointChooser.wanted() == "" || ctx.Err() != nil || time.Now().After(end) {
			break
		}
		r.atLeader, r.lag = !r.atLeader, r.lag+time.Second
	}
	if record.Hit == nil {
		// The triggers have disturbed the cluster, so this must be recorded as a fault in any case.
		if r.pointChooser.wanted() != "" {
			record.Missed = r.missed()
		}
		if r.Action != "kill" {
			_ = r.Revive(ctx, r.node)
		}
		outcome = r.act(ctx, record)
		if err != nil {
			outcome.Reason = strings.TrimPrefix(outcome.Reason+"; "+err.Error(), "; ")
		}
	}
	outcome.TriggerKills, outcome.CleanShutdown, outcome.HungShutdown = r.restarted, r.cleanShutdown, r.hungShutdown
	outcome.CrashPoint, r.installed, r.afterHit = record, time.Now(), crashpoint.Restart
	if record.Trigger == crashpoint.Lag && record.Hit != nil { // it has not caught up yet
		r.afterHit = crashpoint.Lag
	}
	return r, outcome
}

// missed explains that the wanted point was not reached.
func (r *crashInjection) missed() string {
	text := fmt.Sprintf("did not reach the crash point %q", r.pointChooser.wanted())
	if r.Trigger != crashpoint.FirstStart && r.Coverage.TriggerFor(r.pointChooser.wanted(), r.Triggers(r.Cluster)) == "" &&
		r.Coverage.TriggerFor(r.pointChooser.wanted(), []crashpoint.Trigger{crashpoint.FirstStart}) != "" {
		return text + ", which was seen only during the first start (add =" + string(crashpoint.FirstStart) + ")"
	}
	closest := crashpoint.Closest(r.pointChooser.wanted(), r.Coverage.Summary().Seen, 5)
	if len(closest) == 0 {
		return text + ", and the nodes wrote nothing to their data directories"
	}
	return text + `; the closest ones seen are "` + strings.Join(closest, `", "`) + `"`
}

// subject returns the node that a trigger is for. Except in a sweep, no other node is armed.
func (r *crashInjection) subject(t crashpoint.Trigger) string {
	if r.During != nil {
		return r.During.Node
	}
	followers := nemesis.Without(r.order, r.scene.Leader)
	atLeader := r.atLeader && t != crashpoint.Lag || t == crashpoint.Serve
	if len(followers) == 0 || atLeader && slices.Contains(r.order, r.scene.Leader) {
		return r.scene.Leader
	}
	return followers[0]
}

// collect disarms all nodes, and credits the points that they have reached to the trigger that would reach them again.
func (r *crashInjection) collect(ctx context.Context, t crashpoint.Trigger) error {
	if r.node == "" {
		return CollectPoints(ctx, r.Cluster, r.Coverage, t)
	}
	_, err := r.arm(ctx, r.node, t, crashpoint.Plan{})
	return errors.Join(err, CollectPoints(ctx, r.Cluster, r.Coverage, r.triggerOfPeers(t)))
}

// triggerOfPeers returns the trigger that puts its subject in the situation that the other nodes are in during t.
func (r *crashInjection) triggerOfPeers(t crashpoint.Trigger) crashpoint.Trigger {
	switch {
	case t == crashpoint.Stop:
		return crashpoint.Election
	case t == crashpoint.Serve:
		return crashpoint.Lag
	case t == crashpoint.Lag || t == crashpoint.Restart && len(r.down) <= 1:
		return crashpoint.Serve
	}
	return t
}

// arm replaces the plan of a node, and returns the hit of the previous plan.
func (r *crashInjection) arm(ctx context.Context, node string, t crashpoint.Trigger,
	plan crashpoint.Plan) (*crashpoint.Hit, error) {
	report, err := r.points.CrashPoints(ctx, node, crashpoint.Request{Arm: &plan})
	r.Coverage.Collect(t, report)
	return report.Hit, err
}

// attempt arms r.node and runs a trigger. At a hit it calls act while the node is still blocked.
func (r *crashInjection) attempt(ctx context.Context, a crashpoint.Attempt,
	act func(*nemesis.CrashPoint)) (*nemesis.CrashPoint, error) {
	if a.Everywhere {
		return r.attemptEverywhere(ctx, a, act)
	}
	record := &nemesis.CrashPoint{Node: r.node, Trigger: a.Trigger, Long: a.Long}
	if _, err := r.arm(ctx, r.node, crashpoint.Load, a.Plan); err != nil {
		return record, err
	}
	waiting, stopWaiting, provoked := r.startTrigger(ctx, a.Trigger)
	for record.Hit == nil && waiting.Err() == nil {
		record.Hit = r.awaitHit(waiting, r.node, time.Second)
	}
	stopWaiting()
	// A node must never be left armed or blocked, even if the run is interrupted.
	lasting, cancel := r.Healing(ctx)
	defer cancel()
	var err error
	if record.Hit == nil {
		record.Hit, err = r.arm(lasting, r.node, a.Trigger, crashpoint.Plan{})
		r.expectExit(record)
		if record.Hit != nil && record.Hit.Mode == crashpoint.Hold { // it came too late, and is released already
			record.Hit = nil
		}
	}
	if record.Hit != nil {
		record.Scope = r.scopeOf(record.Hit)
		act(record)
	}
	<-provoked
	return record, errors.Join(err, r.count(lasting, a, record))
}

// awaitHit returns the hit of an armed node, or nil if there is none within the given time.
func (r *crashInjection) awaitHit(ctx context.Context, node string, wait time.Duration) *crashpoint.Hit {
	report, err := r.points.CrashPoints(ctx, node, crashpoint.Request{Wait: wait})
	if err != nil {
		nemesis.Pause(ctx, nemesis.ProofPause) // disarming reports an error that persists
	}
	return report.Hit
}

// count adds a finished attempt to the coverage.
func (r *crashInjection) count(ctx context.Context, a crashpoint.Attempt, record *nemesis.CrashPoint) error {
	err := r.collect(ctx, a.Trigger)
	if r.choosesStall() { // the search has yet to cut the power at that point
		return err
	}
	r.Coverage.Record(a, record.Hit)
	counted := map[string]bool{}
	for i, c := range record.AttemptHits() {
		class := r.Coverage.ClassOf(c.Hit.Point)
		if i > 0 && !counted[class] { // a second count would skip one of the class's variants
			r.Coverage.RecordHit(c.Hit)
		}
		counted[class] = true
	}
	_ = r.Coverage.Save() // in case coup is killed; the runner saves again at the end, and reports a failure
	return err
}

// scopeOf returns the nodes that a hit affects.
func (r *crashInjection) scopeOf(hit *crashpoint.Hit) crashpoint.Scope {
	switch {
	case r.recovered:
		return r.pointChooser.scope(hit, 1+len(r.recovery))
	case r.afterHit == crashpoint.FirstStart: // it was chosen before the nodes were armed
		return r.Scope
	}
	return r.pointChooser.scope(hit, 0)
}

func (r *crashInjection) targets(scope crashpoint.Scope) []string {
	all := append([]string{r.node}, nemesis.Without(r.order, r.node)...)
	count := map[crashpoint.Scope]int{crashpoint.Majority: len(all)/2 + 1, crashpoint.All: len(all)}[scope]
	return slices.Sorted(slices.Values(all[:max(count, 1)]))
}

// victims returns the nodes that the action applies to after an attempt.
func (r *crashInjection) victims(record *nemesis.CrashPoint) (nodes []string) {
	if !record.Everywhere || record.Hit == nil {
		return r.targets(record.Scope)
	}
	for _, c := range record.AttemptHits() {
		nodes = append(nodes, c.Node)
	}
	if record.Trigger == crashpoint.Stop { // the subject is down in any case, and healing must restart it
		nodes = append(nodes, r.node)
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// expectExit allows a node whose call fails to exit.
func (r *crashInjection) expectExit(record *nemesis.CrashPoint) {
	if exits, ok := r.Cluster.(cluster.ExitExplainer); ok && record.FailedCall() {
		exits.ExpectExit(r.node, cluster.AnyExit)
	}
}

// act applies the fault's action to the nodes, and releases the blocked call at the right moment.
func (r *crashInjection) act(ctx context.Context, record *nemesis.CrashPoint) (outcome nemesis.Outcome) {
	targets := r.victims(record)
	release := func() { _, _ = r.arm(ctx, r.node, record.Trigger, crashpoint.Plan{}) } // attempt repeats it
	switch {
	case r.Action == "stall":
		if record.Hit != nil {
			r.active = stalledCall{r.Executor, r.points, r.node}
		}
		return nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: targets}
	case r.Action == "isolate":
		defer release()
		r.active, outcome = primitive.Isolating.Hit(ctx, r.Cluster, targets)
		return outcome
	case r.Action == "pause":
		defer release()
		defer time.AfterFunc(pauseLead, release).Stop()
		r.active, outcome = primitive.Freezing.Hit(ctx, r.Cluster, targets)
		if r.active == nil { // the node has died by itself, which the runner reports
			outcome = nemesis.Outcome{Result: nemesis.ResultIndeterminate, Targets: targets, Reason: outcome.Reason}
		}
		return outcome
	case record.FailedCall():
		r.expectExit(record)
		release()
		_, _ = r.InStateWithin(ctx, failTime, []string{r.node}, "dead")
		if exits, ok := r.Cluster.(cluster.ExitExplainer); ok {
			defer exits.ExpectExit(r.node, "")
		}
	}
	down, after, err := primitive.KillNodes(ctx, r.Cluster, targets)
	if first, again := r.active.(interface{ Include(nodes []string) }); again {
		first.Include(targets)
	} else {
		r.active = down
	}
	r.down = targets
	return nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: targets, Processes: after}.Unless(err)
}

// Heal implements Installed. The search restarts the node armed, and the outcome records the hits during that
// recovery.
func (r *crashInjection) Heal(ctx context.Context) nemesis.Outcome {
	for len(r.unhealed) > 0 {
		if outcome := r.unhealed[0].Heal(ctx); outcome.Result != nemesis.ResultHealed {
			return outcome
		}
		r.unhealed = r.unhealed[1:]
	}
	if r.active == nil {
		return nemesis.Outcome{Result: nemesis.ResultHealed}
	}
	r.hitRecovery(ctx)
	outcome := r.active.Heal(ctx)
	if len(r.recovery) > 0 {
		outcome.CrashPoint = r.recovery[0]
	}
	if outcome.Result == nemesis.ResultHealed && len(r.down) > 0 && !r.escaped {
		r.awaitRecovery(ctx, r.node)
		_ = r.collect(ctx, r.afterHit) // the next injection collects what is left
	}
	return outcome
}

// hitRecovery restarts the node armed, until it recovers without a hit.
func (r *crashInjection) hitRecovery(ctx context.Context) {
	if r.recovered { // healing is being retried
		return
	}
	for begun := time.Now(); !r.escaped && ctx.Err() == nil; {
		if r.afterHit == crashpoint.Restart && time.Since(r.installed) >= minLag && len(r.down) < len(r.order) {
			r.afterHit = crashpoint.Lag
		}
		a, ok := r.pointChooser.inRecovery(recovery{trigger: r.afterHit, hits: r.recovery, spent: time.Since(begun),
			subjectDown: slices.Contains(r.down, r.node)})
		if !ok {
			return
		}
		a.Plan.Seed = r.seed + 1 + uint64(len(r.recovery))
		r.recovered = true
		var killed nemesis.Outcome
		record, _ := r.attempt(ctx, a, func(hit *nemesis.CrashPoint) { killed = r.act(ctx, hit) })
		if r.escaped = killed.Result != nemesis.ResultInstalled; r.escaped {
			return
		}
		if n := len(r.recovery); n > 0 {
			r.recovery[n-1].Then = record
		}
		r.recovery = append(r.recovery, record)
	}
}
