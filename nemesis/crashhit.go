package nemesis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"coup/cluster"
	"coup/cluster/crashpoint"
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
	// mostRecoveryHits and recoveryHitTime limit the hits that follow each other while a node recovers. Each is much
	// cheaper than a new trigger, but the cluster gets no chance to show the damage until they end.
	mostRecoveryHits = 4
	recoveryHitTime  = 2 * time.Second
	// mostUrgentHits is how many further hits may follow at renames; see crashpoint.Coverage.ChooseUrgent.
	mostUrgentHits = 2
	// mostSweepHits and sweepHitTime replace these limits in a long search; see crashpoint.Coverage.ChooseSweep.
	mostSweepHits = 24
	sweepHitTime  = time.Minute
)

// crashRun is one injection of a crashFault.
type crashRun struct {
	crashFault
	Executor
	scene  *Scene
	points crashpoint.Cluster

	// These are chosen first, so that they depend only on the seed and are the same in a replay.
	order    []string // the nodes, shuffled
	atLeader bool
	lag      time.Duration
	seed     uint64

	installed time.Time
	afterHit  crashpoint.Trigger // describes the restart after a hit
	node      string             // the subject of the latest attempt
	down      []string           // the nodes killed at the hit
	active    Installed          // the fault injected at the hit
	unhealed  []Installed        // parts of triggers that could not be undone yet
	recovered bool               // an attempt during recovery was made
	escaped   bool               // the latest of them reached no crash point
	recovery  []*CrashPoint      // the hits during recovery

	urgentTries int // attempts during recovery that armed only renames
}

func (c crashFault) newRun(s *Scene) *crashRun {
	c.coverage = cmp.Or(c.coverage, new(crashpoint.Coverage))
	r := &crashRun{crashFault: c, Executor: Executor{s.Cluster}, scene: s, points: s.Cluster.(crashpoint.Cluster)}
	r.order, r.atLeader = Shuffled(IDs(s.Cluster), s.Rand), s.Rand.IntN(2) == 0
	r.lag, r.seed = DrawTime(s.Rand, minLag, 4*time.Second), uint64(s.Rand.IntN(1<<30))
	return r
}

// install implements Fault.Do.
func (c crashFault) install(ctx context.Context, s *Scene) (Installed, Outcome) {
	r := c.newRun(s)
	if err := r.collect(ctx, crashpoint.Load); err != nil {
		return nil, Skipped(err)
	}
	triggers := r.triggers(s.Cluster)
	var record *CrashPoint
	var outcome Outcome
	var err error
	for try, end := 0, time.Now().Add(seekTime); ; try++ {
		a := r.choose(triggers, try)
		r.node = r.subject(a.Trigger)
		if err = r.prepare(ctx, a, r.node); err != nil {
			record = &CrashPoint{Node: r.node, Trigger: a.Trigger}
			break
		}
		record, err = r.attempt(ctx, a, func(hit *CrashPoint) { outcome = r.act(ctx, hit) })
		if record.Hit != nil || err != nil || r.wanted() == "" || ctx.Err() != nil || time.Now().After(end) {
			break
		}
		r.atLeader, r.lag = !r.atLeader, r.lag+time.Second
	}
	if record.Hit == nil {
		// The triggers have disturbed the cluster, so this must be recorded as a fault in any case.
		if r.wanted() != "" {
			record.Missed = r.missed()
		}
		if r.action != "kill" {
			_ = r.Revive(ctx, r.node)
		}
		outcome = r.act(ctx, record)
		outcome.Reason = inOneLine(outcome.Reason, ErrorText(err))
	}
	outcome.CrashPoint, r.installed, r.afterHit = record, time.Now(), crashpoint.Restart
	if record.Trigger == crashpoint.Lag && record.Hit != nil { // it has not caught up yet
		r.afterHit = crashpoint.Lag
	}
	return r, outcome
}

// wanted returns the pattern or point that the injection must reach, or "" if any will do.
func (r *crashRun) wanted() string {
	if r.pattern == "" && r.repeat != nil && r.repeat.Install.Hit != nil {
		return r.repeat.Install.Hit.Point
	}
	return r.pattern
}

// missed explains that the wanted point was not reached.
func (r *crashRun) missed() string {
	text := fmt.Sprintf("did not reach the crash point %q", r.wanted())
	if r.trigger != crashpoint.FirstStart && r.coverage.TriggerFor(r.wanted(), r.triggers(r.Cluster)) == "" &&
		r.coverage.TriggerFor(r.wanted(), []crashpoint.Trigger{crashpoint.FirstStart}) != "" {
		return text + ", which was seen only during the first start (add =" + string(crashpoint.FirstStart) + ")"
	}
	closest := crashpoint.Closest(r.wanted(), r.coverage.Summary().Seen, 5)
	if len(closest) == 0 {
		return text + ", and the nodes wrote nothing to their data directories"
	}
	return text + `; the closest ones seen are "` + strings.Join(closest, `", "`) + `"`
}

// choose returns an attempt of this injection, the first being try 0.
func (r *crashRun) choose(triggers []crashpoint.Trigger, try int) (a crashpoint.Attempt) {
	switch {
	case r.pattern != "":
		mode := map[string]crashpoint.Mode{"kill": cmp.Or(r.mode, crashpoint.After), "fail": crashpoint.Fail}
		a.Plan = crashpoint.Plan{Pattern: r.pattern, PatternMode: cmp.Or(mode[r.action], crashpoint.Hold)}
		a.Trigger = r.coverage.TriggerFor(r.pattern, triggers)
		if a.Trigger == "" || try%2 == 1 {
			a.Trigger = r.coverage.LeastUsed(triggers)
		}
		if try == 0 && r.repeat != nil && slices.Contains(triggers, r.repeat.Install.Trigger) {
			a.Trigger = r.repeat.Install.Trigger
		}
	case r.repeat != nil:
		a = repeatAttempt(r.repeat.Install)
		if !slices.Contains(triggers, a.Trigger) { // it was recorded in another environment
			a.Trigger = triggers[try%len(triggers)]
		}
	default:
		a = r.coverage.Choose(triggers, r.scene.Rand)
	}
	a.Plan.Seed = r.seed
	return a
}

func repeatAttempt(recorded *CrashPoint) crashpoint.Attempt {
	a := crashpoint.Attempt{Trigger: recorded.Trigger, Long: recorded.Long, Everywhere: recorded.Everywhere}
	a.Plan.Points = map[string]crashpoint.Mode{}
	for _, c := range recorded.ownHits() {
		a.Plan.Points[c.Hit.Point] = c.Hit.Mode
	}
	return a
}

// subject returns the node that a trigger is for. Except in a sweep, no other node is armed.
func (r *crashRun) subject(t crashpoint.Trigger) string {
	followers := Without(r.order, r.scene.Leader)
	atLeader := r.atLeader && t != crashpoint.Lag || t == crashpoint.Serve
	if len(followers) == 0 || atLeader && slices.Contains(r.order, r.scene.Leader) {
		return r.scene.Leader
	}
	return followers[0]
}

// collect disarms all nodes, and credits the points that they have reached to the trigger that would reach them again.
func (r *crashRun) collect(ctx context.Context, t crashpoint.Trigger) error {
	if r.node == "" {
		return CollectCrashPoints(ctx, r.Cluster, r.coverage, t)
	}
	_, err := r.arm(ctx, r.node, t, crashpoint.Plan{})
	return errors.Join(err, CollectCrashPoints(ctx, r.Cluster, r.coverage, r.triggerOfPeers(t)))
}

// triggerOfPeers returns the trigger that puts its subject in the situation that the other nodes are in during t.
func (r *crashRun) triggerOfPeers(t crashpoint.Trigger) crashpoint.Trigger {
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

// CollectCrashPoints disarms all nodes, and counts the points that they have reached since the last time, crediting
// them to a trigger. The first call makes the nodes start watching.
func CollectCrashPoints(ctx context.Context, c cluster.Cluster, into *crashpoint.Coverage, t crashpoint.Trigger) error {
	return Executor{c}.Each(IDs(c), func(id string) error {
		report, err := c.(crashpoint.Cluster).CrashPoints(ctx, id, crashpoint.Request{Arm: &crashpoint.Plan{}})
		into.Saw(t, report.Seen)
		return err
	})
}

// arm replaces the plan of a node, and returns the hit of the previous plan.
func (r *crashRun) arm(ctx context.Context, node string, t crashpoint.Trigger,
	plan crashpoint.Plan) (*crashpoint.Hit, error) {
	report, err := r.points.CrashPoints(ctx, node, crashpoint.Request{Arm: &plan})
	r.coverage.Saw(t, report.Seen)
	return report.Hit, err
}

// attempt arms r.node and runs a trigger. At a hit it calls act while the node is still blocked.
func (r *crashRun) attempt(ctx context.Context, a crashpoint.Attempt, act func(*CrashPoint)) (*CrashPoint, error) {
	if a.Everywhere {
		return r.attemptEverywhere(ctx, a, act)
	}
	record := &CrashPoint{Node: r.node, Trigger: a.Trigger, Long: a.Long}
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
func (r *crashRun) awaitHit(ctx context.Context, node string, wait time.Duration) *crashpoint.Hit {
	report, err := r.points.CrashPoints(ctx, node, crashpoint.Request{Wait: wait})
	if err != nil {
		Pause(ctx, ProofPause) // disarming reports an error that persists
	}
	return report.Hit
}

// count adds a finished attempt to the coverage.
func (r *crashRun) count(ctx context.Context, a crashpoint.Attempt, record *CrashPoint) error {
	err := r.collect(ctx, a.Trigger)
	r.coverage.Record(a, record.Hit)
	counted := map[string]bool{}
	for i, c := range record.ownHits() {
		if i > 0 && !counted[c.Hit.Point] { // a second count would skip one of the point's variants
			r.coverage.RecordHit(c.Hit)
		}
		counted[c.Hit.Point] = true
	}
	_ = r.coverage.Save() // in case coup is killed; the runner saves again at the end, and reports a failure
	return err
}

func (r *crashRun) scopeOf(hit *crashpoint.Hit) crashpoint.Scope {
	switch {
	case r.pattern != "" || r.afterHit == crashpoint.FirstStart && !r.recovered:
		return r.scope
	case r.repeat == nil:
		return r.coverage.Next(hit.Point).Scope
	case r.recovered:
		return r.repeat.Recovery.Chain()[len(r.recovery)].Scope
	}
	return r.repeat.Install.Scope
}

func (r *crashRun) targets(scope crashpoint.Scope) []string {
	all := append([]string{r.node}, Without(r.order, r.node)...)
	count := map[crashpoint.Scope]int{crashpoint.Majority: len(all)/2 + 1, crashpoint.All: len(all)}[scope]
	return slices.Sorted(slices.Values(all[:max(count, 1)]))
}

// victims returns the nodes that the action applies to after an attempt.
func (r *crashRun) victims(record *CrashPoint) (nodes []string) {
	if !record.Everywhere || record.Hit == nil {
		return r.targets(record.Scope)
	}
	for _, c := range record.ownHits() {
		nodes = append(nodes, c.Node)
	}
	if record.Trigger == crashpoint.Stop { // the subject is down in any case, and healing must restart it
		nodes = append(nodes, r.node)
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// expectExit allows a node whose call fails to exit.
func (r *crashRun) expectExit(record *CrashPoint) {
	if exits, ok := r.Cluster.(cluster.ExitExplainer); ok && record.FailedCall() {
		exits.ExpectExit(r.node, cluster.AnyExit)
	}
}

// act applies the fault's action to the nodes, and releases the blocked call at the right moment.
func (r *crashRun) act(ctx context.Context, record *CrashPoint) (outcome Outcome) {
	targets := r.victims(record)
	release := func() { _, _ = r.arm(ctx, r.node, record.Trigger, crashpoint.Plan{}) } // attempt repeats it
	switch {
	case r.action == "isolate":
		defer release()
		r.active, outcome = Isolating.Hit(ctx, r.Cluster, targets)
		return outcome
	case r.action == "pause":
		defer release()
		defer time.AfterFunc(pauseLead, release).Stop()
		r.active, outcome = Freezing.Hit(ctx, r.Cluster, targets)
		if r.active == nil { // the node has died by itself, which the runner reports
			outcome = Outcome{Result: ResultIndeterminate, Targets: targets, Reason: outcome.Reason}
		}
		return outcome
	case record.FailedCall():
		r.expectExit(record)
		release()
		_, _ = r.statesWithin(ctx, failTime, []string{r.node}, is("dead"))
		if exits, ok := r.Cluster.(cluster.ExitExplainer); ok {
			defer exits.ExpectExit(r.node, "")
		}
	}
	down, after, err := KillNodes(ctx, r.Cluster, targets)
	if first, again := r.active.(*dead); again {
		first.targets = slices.Compact(slices.Sorted(slices.Values(slices.Concat(first.targets, targets))))
	} else {
		r.active = down
	}
	r.down = targets
	return Outcome{Result: ResultInstalled, Targets: targets, Processes: after}.Unless(err)
}

// Heal implements Installed. The search restarts the node armed, and the outcome records the hits during that recovery.
func (r *crashRun) Heal(ctx context.Context) Outcome {
	for len(r.unhealed) > 0 {
		if outcome := r.unhealed[0].Heal(ctx); outcome.Result != ResultHealed {
			return outcome
		}
		r.unhealed = r.unhealed[1:]
	}
	if r.active == nil {
		return Outcome{Result: ResultHealed}
	}
	r.hitRecovery(ctx)
	outcome := r.active.Heal(ctx)
	if len(r.recovery) > 0 {
		outcome.CrashPoint = r.recovery[0]
	}
	if outcome.Result == ResultHealed && len(r.down) > 0 && !r.escaped {
		r.awaitRecovery(ctx, r.node)
		_ = r.collect(ctx, r.afterHit) // the next injection collects what is left
	}
	return outcome
}

// hitRecovery restarts the node armed, until it recovers without a hit.
func (r *crashRun) hitRecovery(ctx context.Context) {
	if r.recovered { // healing is being retried
		return
	}
	for begun := time.Now(); !r.escaped && ctx.Err() == nil; {
		if r.afterHit == crashpoint.Restart && time.Since(r.installed) >= minLag && len(r.down) < len(r.order) {
			r.afterHit = crashpoint.Lag
		}
		a, ok := r.chooseRecovery(time.Since(begun))
		if !ok {
			return
		}
		r.recovered = true
		var killed Outcome
		record, _ := r.attempt(ctx, a, func(hit *CrashPoint) { killed = r.act(ctx, hit) })
		if r.escaped = killed.Result != ResultInstalled; r.escaped {
			return
		}
		if n := len(r.recovery); n > 0 {
			r.recovery[n-1].Then = record
		}
		r.recovery = append(r.recovery, record)
	}
}

// chooseRecovery returns the next attempt to make while the node recovers, if there is to be one. spent is the time
// that the earlier ones took.
func (r *crashRun) chooseRecovery(spent time.Duration) (a crashpoint.Attempt, ok bool) {
	sweep, sweeping := r.coverage.ChooseSweep(r.afterHit)
	switch hits := len(r.recovery); {
	case r.pattern != "", r.repeat != nil && hits == len(r.repeat.Recovery.Chain()):
		return a, false
	case r.repeat != nil:
		a = repeatAttempt(r.repeat.Recovery.Chain()[hits])
	case hits < mostRecoveryHits && spent <= recoveryHitTime && slices.Contains(r.down, r.node):
		a = r.coverage.Choose([]crashpoint.Trigger{r.afterHit}, r.scene.Rand)
		// A failed call would have to be recorded with the installation, because it excuses later crashes.
		maps.DeleteFunc(a.Plan.Points, func(_ string, m crashpoint.Mode) bool { return m == crashpoint.Fail })
		for _, earlier := range r.recovery { // the node must get past these to reach the rest of its recovery
			delete(a.Plan.Points, earlier.Hit.Point)
			a.Expected = Without(a.Expected, earlier.Hit.Point)
		}
	case sweeping && hits < mostSweepHits && spent <= sweepHitTime:
		a = sweep
	case r.urgentTries >= mostUrgentHits && hits >= mostRecoveryHits+mostUrgentHits:
		return a, false
	default:
		r.urgentTries++
		if a = r.coverage.ChooseUrgent(r.afterHit); len(a.Plan.Points) == 0 {
			return a, false
		}
	}
	a.Plan.Seed = r.seed + 1 + uint64(len(r.recovery))
	return a, true
}
