package runner

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/cluster"
	"coup/internal/random"
	"coup/internal/report"
	"coup/nemesis"
	"coup/workload"
)

// healAttempts is how many times coup tries to heal a fault before the run ends with a harness error. Attempts are
// healPause apart, since the cause, such as a full disk, may be temporary. Attempts made while other faults are active
// do not count, but after stuckAfter attempts of any kind no new fault starts until this one is healed.
const (
	healAttempts = 5
	healPause    = time.Second
	stuckAfter   = 2
	// mostExcused limits the attempts that do not count because a machine stall kept the heal from being confirmed.
	mostExcused = 10
)

const (
	// askAgain is the delay before retrying a fault that other faults blocked.
	askAgain = 250 * time.Millisecond
	// mostWait is how long an overlapping fault waits for other faults before it is skipped.
	mostWait = 40 * time.Second
	// leastRest is the minimum pause between two faults of a lane when faults overlap, even if the first ended late.
	leastRest = 500 * time.Millisecond
)

// A witness receives the events of a nemesisScheduler.
type witness interface {
	// injecting reports that a fault is about to be injected, and that no other is being injected or healed.
	injecting()
	// fault reports an event of a fault of the given class. excuse is not empty if a machine stall may explain a
	// failure; see Injected.
	fault(e nemesis.Event, class, excuse string)
	// broke reports a harness error.
	broke(excuse, format string, args ...any)
}

// A nemesisScheduler executes the fault schedule. It has either a single lane or one lane per fault class. Each lane
// has at most one active fault.
type nemesisScheduler struct {
	world    World
	options  Options
	witness  witness
	faults   map[string]nemesis.Fault
	recipe   *nemesis.Recipe // nil if the schedule is not from a recipe
	lanes    []*lane         // in the order in which they are healed at the end
	overlap  bool            // there is a lane for each class
	claims   *claims
	overtime *overtime // nil if the duration is fixed
	adaptive *adaptive // nil unless the schedule is adaptive

	begun      bool          // the schedule was started
	running    bool          // new faults may be installed
	offset     time.Duration // when the workload began
	installing bool          // a delicate fault is being installed
	noRetries  bool          // the verdict is certain, so an attempt to heal is not repeated
	violation  error         // the first that an active fault has found
	repairing  bool          // nodes are being restarted, outside of all lanes
	exited     []exited      // to be restarted, oldest first
}

// A lane is a sequence of faults that do not overlap.
type lane struct {
	class   string            // the class of its faults; empty if there is only one lane
	plan    []nemesis.Planned // relative to the beginning of the workload
	next    int               // index into plan
	retryAt time.Duration     // earliest time to try the next fault
	since   time.Duration     // when the next fault was first tried; 0: not yet
	busy    bool              // an action is in progress
	current *activeFault      // nil if no fault is active
	tries   int               // failed heal attempts that count toward healAttempts
	others  int               // failed heal attempts during other faults or a stall
	healAt  time.Duration     // time of the next heal attempt after a failed one
}

func (l *lane) idle() bool { return !l.busy && l.current == nil }

// exited is a leader whose process exited because of Options.MaxReign.
type exited struct {
	node      string
	restartAt time.Duration
}

// restartDelay is the maximum time that an exited leader stays down.
const restartDelay = 2 * time.Second

// restartLater schedules the restart of a node that exited. nth is the number of leaders that have exited so far, and
// selects the random delay.
func (s *nemesisScheduler) restartLater(node string, nth int) {
	rng := random.Stream(s.options.Seed, fmt.Sprint("rising ", nth))
	s.exited = append(s.exited, exited{node, s.world.Now() + time.Duration(rng.Int64N(int64(restartDelay)))})
}

// restartExited restarts the first exited leader that is due, unless an active fault targets it, in which case healing
// restarts it. It returns when to call again.
func (s *nemesisScheduler) restartExited(now time.Duration) time.Duration {
	next := workload.Never
	for i, f := range s.exited {
		publisher := slices.ContainsFunc(s.lanes,
			func(l *lane) bool { return l.current != nil && slices.Contains(l.current.targets, f.node) })
		switch {
		case publisher:
		case now < f.restartAt:
			next = min(next, f.restartAt)
		case !s.overlap && s.lanes[0].busy:
		case s.claims.acquire(restartLane, []nemesis.Resource{{Kind: nemesis.TheProcess, Node: f.node}}) != nil:
			s.claims.giveUp(restartLane)
			next = min(next, now+askAgain)
		default:
			s.exited = slices.Delete(s.exited, i, i+1)
			s.repair([]string{f.node})
			return workload.Never
		}
	}
	return next
}

// restartLane is the lane that restarts dead nodes.
const restartLane = "node restarts"

// An activeFault is a fault that has been installed and not yet healed.
type activeFault struct {
	planned   nemesis.Planned
	installed nemesis.Installed
	targets   []string
	event     nemesis.Event // its install event
	fault     checker.Fault // the checker's view of it so far
	acts      time.Duration // time of the next Act; Never if there is none
	ends      time.Duration // time of the first heal attempt, which may have ended it; 0 before that
	recorded  time.Duration // its duration according to the schedule entry
	breach    string        // the first breach that a heal attempt reported; retries must not erase it
	healing   bool          // healing has begun
	stayed    time.Duration // how long it was extended; later faults are delayed by as much
}

// rest schedules the next Act.
func (a *activeFault) rest(now time.Duration) {
	a.acts = workload.Never
	if restless, ok := a.installed.(nemesis.Periodic); ok {
		if d := restless.Rest(); d >= 0 {
			a.acts = now + d
		}
	}
}

// PlanFaults returns a run's fault schedule: Options.Schedule, a recipe's schedule, or a random one derived from the
// seed. Times are relative to the start of the workload. The result is deterministic. It is empty for an adaptive run,
// whose schedule is not known in advance.
func PlanFaults(o Options, faults []nemesis.Fault) []nemesis.Planned {
	if o.Schedule != nil {
		return o.Schedule
	}
	if len(faults) == 0 || o.Adaptive {
		return nil
	}
	if recipe, err := nemesis.FindRecipe(o.Recipe); err == nil {
		return seeded(recipe.Plan(o.WarmUp), o.Seed)
	}
	timing := nemesis.Timing{Start: o.WarmUp, End: o.Duration, Interval: o.Interval, Window: o.Window}
	var plan []nemesis.Planned
	if o.Overlap {
		plan = nemesis.Overlapping(func(class string) nemesis.Rand { return random.Stream(o.Seed, "schedule of "+class) }, faults,
			timing)
	} else {
		plan = nemesis.Plan(random.Stream(o.Seed, "schedule"), faults, timing)
	}
	return seeded(plan, o.Seed)
}

func seeded(plan []nemesis.Planned, seed uint64) []nemesis.Planned {
	for i := range plan {
		plan[i].Seed = seed
	}
	return plan
}

func newNemesisScheduler(world World, o Options, nodes []string, faults []nemesis.Fault, w witness) *nemesisScheduler {
	s := &nemesisScheduler{world: world, options: o, witness: w, faults: map[string]nemesis.Fault{}, overlap: o.Overlap,
		claims: newClaims(nodes), overtime: newOvertime(o, faults)}
	for _, f := range faults {
		s.faults[f.Name] = f
	}
	if recipe, err := nemesis.FindRecipe(o.Recipe); err == nil {
		s.recipe = &recipe
	}
	if o.Adaptive {
		s.lanes = []*lane{{}}
		return s
	}
	plan := PlanFaults(o, faults)
	if !s.overlap {
		s.lanes = []*lane{{plan: plan}}
		return s
	}
	for _, class := range nemesis.Classes() {
		of := &lane{class: class}
		for _, planned := range plan {
			if s.faults[planned.Fault].Class == class {
				of.plan = append(of.plan, planned)
			}
		}
		s.lanes = append(s.lanes, of)
	}
	return s
}

// done reports whether a recipe has ended, including its final pause. Other runs end when their duration is over.
func (s *nemesisScheduler) done(now time.Duration) bool {
	return s.recipe != nil && s.running && s.idle() && s.lanes[0].next == len(s.lanes[0].plan) && now >= s.lanes[0].retryAt
}

// late reports whether the workload must continue past its duration because a fault has not been exercised yet. On a
// busy machine, confirming a fault may take so long that no operation would start while it is active.
func (s *nemesisScheduler) late(now time.Duration) bool {
	if s.adaptive != nil {
		return s.adaptive.unfinished(now)
	}
	if s.goesOn(now) {
		return true
	}
	if !s.running || s.recipe != nil || now >= s.offset+s.options.Duration+maxLateFaultTime {
		return false
	}
	return slices.ContainsFunc(s.lanes, func(l *lane) bool {
		if l.current == nil {
			return l.busy // it is being installed
		}
		return now < s.offset+l.current.planned.HealAt
	})
}

// follow adapts the schedule of a recipe to the time that its steps really take.
func (s *nemesisScheduler) follow(l *lane, now time.Duration) {
	if s.recipe == nil {
		return
	}
	if l.current != nil {
		l.current.planned.HealAt = now - s.offset + s.recipe.Hold
	} else {
		l.retryAt = now + s.recipe.Rest
	}
}

// begin starts the schedule. at is the start time of the workload.
func (s *nemesisScheduler) begin(at time.Duration) {
	s.begun, s.running, s.offset = true, true, at
	s.adaptive.begin(s.world.Now())
}

// finish ends the schedule: the next act heals all faults.
func (s *nemesisScheduler) finish() { s.running = false }

func (s *nemesisScheduler) idle() bool { return !s.repairing && s.alone(nil) }

// alone reports whether all lanes other than l are idle. At the end of a run, a membership fault does not count,
// because it waits for the other faults to be healed.
func (s *nemesisScheduler) alone(l *lane) bool {
	return !slices.ContainsFunc(s.lanes, func(other *lane) bool {
		waits := l != nil && !s.running && other.class == nemesis.ClassMembership && !other.busy
		return other != l && !other.idle() && !waits
	})
}

// stuck reports whether a fault of another lane repeatedly failed to heal. Then no new fault may
// begin.
func (s *nemesisScheduler) stuck(l *lane) bool {
	return slices.ContainsFunc(s.lanes,
		func(other *lane) bool { return other != l && other.tries+other.others >= stuckAfter })
}

// active describes the active faults for display.
func (s *nemesisScheduler) active() string {
	var all []string
	for _, l := range s.lanes {
		if l.current != nil {
			all = append(all, l.current.fault.Title())
		}
	}
	return strings.Join(all, " + ")
}

// noted passes the set of active faults to the claims.
func (s *nemesisScheduler) noted() {
	var together []checker.Fault
	sure := true
	for _, l := range s.lanes {
		if l.current != nil {
			together = append(together, l.current.fault)
			sure = sure && s.faults[l.current.planned.Fault].KeepsQuorum
		}
	}
	s.claims.active(together, sure)
}

// act does what is due, and returns when to call it again at the latest.
func (s *nemesisScheduler) act(now time.Duration) time.Duration {
	if s.repairing {
		return workload.Never
	}
	next := s.restartExited(now)
	for _, l := range s.lanes {
		if s.repairing {
			return workload.Never
		}
		next = min(next, s.startNext(l, now))
	}
	return next
}

// startNext performs the action that is due in one lane, and returns when to call it again. Never means that the
// completion of an action will trigger the next call.
func (s *nemesisScheduler) startNext(l *lane, now time.Duration) time.Duration {
	if l.busy {
		return workload.Never
	}
	if l.current != nil {
		heal := s.offset + l.current.planned.HealAt
		if s.adaptive != nil && !l.current.healing {
			heal = s.adaptive.healAt(l.current, now)
		}
		if s.running && now >= heal && !l.current.healing && s.stays(l.current, now) {
			l.current.stayed = now + pollInterval - heal
			heal = now + pollInterval
		}
		if s.running && now < heal {
			if now < l.current.acts {
				return min(heal, l.current.acts)
			}
			s.goOn(l)
			return workload.Never
		}
		switch {
		case now < l.healAt:
			return l.healAt
		case !s.running && l.class == nemesis.ClassMembership && !s.alone(l):
			return workload.Never // heal the other lanes first
		}
		s.heal(l)
		return workload.Never
	}
	if s.adaptive != nil && s.running && l.next == len(l.plan) {
		if wake := s.adaptive.extend(l, now); wake > now {
			return wake
		}
	}
	if !s.running || l.next == len(l.plan) {
		return workload.Never
	}
	planned := l.plan[l.next]
	switch at := max(s.offset+planned.At, l.retryAt); {
	case now < at:
		return at
	case s.overlap && now-s.offset+(planned.HealAt-planned.At)/2 > s.options.Duration+s.options.Overtime:
		return workload.Never // too little of the workload is left for this fault
	case s.stuck(l):
		return now + askAgain
	case s.installing && installsAlone(s.faults[planned.Fault]):
		return workload.Never
	}
	s.install(l, planned)
	return workload.Never
}

// installsAlone reports whether other faults must wait while this one is being installed, because they could keep it from
// being confirmed. For example, a node that was just partitioned writes nothing, so a disk fault would have no visible
// effect. Disk faults are therefore delicate however long they take. Membership changes and a system's own commands can
// also be slow, but other faults proceed in the meantime.
func installsAlone(f nemesis.Fault) bool {
	return f.Class == nemesis.ClassDisk || f.Class != nemesis.ClassMembership && f.Patience == 0
}

// actionTimeout bounds installing or healing a fault, unless the fault's Patience is longer.
const actionTimeout = 30 * time.Second

func within(ctx context.Context, f nemesis.Fault) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, max(actionTimeout, f.Patience))
}

func (s *nemesisScheduler) install(l *lane, planned nemesis.Planned) {
	fault := s.faults[planned.Fault].As(planned)
	// Each fault has its own random stream, so that a retry does not change the targets of others.
	targets := random.Stream(planned.Seed, fmt.Sprint("targets of fault ", planned.ID))
	fault = s.adaptive.prepare(fault, planned)
	s.adaptive.injecting(planned)
	var installed nemesis.Installed
	var outcome nemesis.Outcome
	var leaders []string
	shard := func() string { return "" }
	if !slices.ContainsFunc(s.lanes, func(other *lane) bool { return other.busy }) {
		s.witness.injecting()
	}
	l.busy = true
	s.installing = s.installing || installsAlone(fault)
	s.world.Inject(l.class, func(ctx context.Context, c cluster.Cluster, view nemesis.View) error {
		ctx, cancel := within(ctx, fault)
		defer cancel()
		if l.class == nemesis.ClassOther {
			if err := s.claims.acquire(l.class, []nemesis.Resource{{Kind: nemesis.Everything}}); err != nil {
				outcome = nemesis.Outcome{Result: nemesis.ResultSkipped, Reason: err.Error()}
				return nil
			}
		}
		if real, ok := view.(*realtime); ok {
			one := &shardView{realtime: real, turn: planned.ID}
			view, shard = one, one.Shard
		}
		nodes := &laneView{View: view, cluster: c, lane: l.class, claims: s.claims}
		nodes.Observer, _ = view.(nemesis.Observer)
		if !cluster.TraitsOf(c).Leader {
			nodes.View = nil
		}
		if nodes.View == nil || fault.Role == (nemesis.Role{}) {
			nodes.drawn = random.Stream(planned.Seed, fmt.Sprint("leader of fault ", planned.ID))
		}
		installed, outcome = fault.Install(ctx, c, nodes, targets)
		leaders = nodes.leaders
		return nil
	}, func(i Injected) {
		l.busy = false
		s.installing = s.installing && !installsAlone(fault)
		if i.Err != nil {
			s.witness.broke(i.excuse(), "The nemesis failed while injecting %s: %v.", planned.Fault, i.Err)
			outcome = nemesis.Outcome{Result: nemesis.ResultIndeterminate, Reason: i.Err.Error()}
		}
		l.since = cmp.Or(l.since, i.Start)
		if outcome.Result == nemesis.ResultSkipped {
			s.claims.release(l.class)
			if at, again := s.again(l, planned, i.End); again {
				l.retryAt = at
				return
			}
			s.claims.giveUp(l.class)
		}
		waited := i.Start - l.since
		l.next, l.retryAt, l.since = l.next+1, 0, 0
		event := nemesis.Event{
			ID: planned.ID, Fault: planned.Fault, Kind: nemesis.KindOf(fault), Seed: &planned.Seed, Phase: nemesis.Install,
			Start: i.Start, End: i.End, Outcome: outcome, Leaders: leaders, Of: shard(),
			Follows: planned.Follows, Brief: planned.Brief,
		}
		s.adaptive.recorded(event, planned)
		if installed != nil && outcome.Result != nemesis.ResultSkipped {
			window := planned.HealAt - planned.At
			// Confirming the fault may use up part of its window. Leave at least half of the window.
			planned.HealAt = max(planned.HealAt, i.End-s.offset+window/2)
			if s.adaptive != nil {
				planned.HealAt = 0 // adaptive.healAt decides
			}
			if s.overlap && waited > 0 {
				planned.HealAt = i.End - s.offset + window
			}
			l.current = &activeFault{planned: planned, installed: installed, targets: outcome.Targets, event: event,
				fault: report.Installed(event), recorded: window}
			l.tries, l.others, l.healAt = 0, 0, 0
			if outcome.Result == nemesis.ResultInstalled {
				s.overtime.installed(planned.Fault)
			}
			l.current.rest(i.End)
			s.noteViolation(installed)
		} else {
			s.claims.release(l.class)
		}
		s.noted()
		s.follow(l, i.End)
		s.witness.fault(event, fault.Class, i.excuse())
	})
}

// again returns whether and when to retry a fault that was skipped.
func (s *nemesisScheduler) again(l *lane, planned nemesis.Planned, now time.Duration) (at time.Duration, ok bool) {
	if s.adaptive != nil {
		return s.adaptive.retry(l.since, now)
	}
	if s.overlap {
		return now + askAgain, now-l.since < mostWait
	}
	at, ok = planned.Retry(now - s.offset)
	return s.offset + at, ok || s.recipe != nil
}

// goOn calls Act on the lane's active periodic fault.
func (s *nemesisScheduler) goOn(l *lane) {
	activeFault := l.current
	l.busy = true
	s.world.Inject(l.class, func(ctx context.Context, _ cluster.Cluster, _ nemesis.View) error {
		ctx, cancel := within(ctx, s.faults[activeFault.planned.Fault])
		defer cancel()
		activeFault.installed.(nemesis.Periodic).Act(ctx)
		return nil
	}, func(i Injected) {
		l.busy = false
		activeFault.rest(i.End)
		s.noteViolation(activeFault.installed)
		if i.Err != nil {
			s.witness.broke(i.excuse(), "The nemesis failed while %s was active: %v.",
				activeFault.planned.Fault, i.Err)
		}
	})
}

// noteViolation remembers a violation that an active fault has found in the responses to its own requests.
func (s *nemesisScheduler) noteViolation(f nemesis.Installed) {
	if checking, ok := f.(interface{ Violation() error }); ok && s.violation == nil {
		s.violation = checking.Violation()
	}
}

func (s *nemesisScheduler) heal(l *lane) {
	activeFault, alone := l.current, s.alone(l)
	var outcome nemesis.Outcome
	l.busy, activeFault.healing = true, true
	s.adaptive.healing()
	s.world.Inject(l.class, func(ctx context.Context, _ cluster.Cluster, _ nemesis.View) error {
		ctx, cancel := within(ctx, s.faults[activeFault.planned.Fault])
		defer cancel()
		outcome = activeFault.installed.Heal(ctx)
		return nil
	}, func(i Injected) {
		l.busy = false
		activeFault.ends = cmp.Or(activeFault.ends, i.Start)
		if i.Err != nil {
			outcome = nemesis.Outcome{Result: nemesis.ResultNotHealed, Reason: i.Err.Error()}
		}
		activeFault.breach = cmp.Or(activeFault.breach, outcome.Breach)
		outcome.Breach = activeFault.breach
		if outcome.Result != nemesis.ResultHealed {
			if alone && (i.excuse() == "" || l.others >= mostExcused) {
				l.tries++
			} else {
				l.others++
			}
			if l.tries < healAttempts && !s.noRetries {
				l.healAt = i.End + healPause
				return
			}
		}
		if len(outcome.Targets) == 0 {
			outcome.Targets = activeFault.targets
		}
		if l.current = nil; activeFault.event.Result == nemesis.ResultInstalled {
			s.overtime.healed(activeFault.event, nemesis.Event{Start: activeFault.ends, Outcome: outcome})
		}
		l.tries, l.others = 0, 0
		if s.overlap {
			l.retryAt = i.End + leastRest
		}
		l.plan = slices.Clone(l.plan)
		for next := l.next; next < len(l.plan); next++ {
			l.plan[next].At += activeFault.stayed
			l.plan[next].HealAt += activeFault.stayed
		}
		s.claims.release(l.class)
		s.noted()
		s.follow(l, i.End)
		event := nemesis.Event{
			ID: activeFault.planned.ID, Fault: activeFault.planned.Fault,
			Kind: nemesis.KindOf(s.faults[activeFault.planned.Fault]), Seed: &activeFault.planned.Seed, Phase: nemesis.Heal,
			Start: activeFault.ends, End: i.End, Outcome: outcome,
		}
		s.adaptive.recorded(event, activeFault.planned)
		s.witness.fault(event, s.faults[activeFault.planned.Fault].Class, i.excuse())
	})
}

// repair restarts the given nodes if they are dead. nil means all nodes.
func (s *nemesisScheduler) repair(nodes []string) {
	s.repairing = true
	s.world.Inject(restartLane, func(ctx context.Context, c cluster.Cluster, _ nemesis.View) error {
		ctx, cancel := within(ctx, nemesis.Fault{})
		defer cancel()
		killer, ok := c.(cluster.Killer)
		if !ok {
			return nil
		}
		for _, node := range names(c) {
			if nodes != nil && !slices.Contains(nodes, node) {
				continue
			}
			state, err := killer.Process(ctx, node)
			if err != nil {
				return fmt.Errorf("process of %s: %w", node, err)
			}
			if state.State != "dead" || cluster.IsLost(c, node) {
				continue
			}
			if err := killer.Restart(ctx, node); err != nil && !cluster.IsLost(c, node) {
				return fmt.Errorf("restart %s: %w", node, err)
			}
		}
		return nil
	}, func(i Injected) {
		s.repairing = false
		s.claims.release(restartLane)
		if i.Err != nil {
			s.witness.broke(i.excuse(), "Dead nodes could not be restarted: %v.", i.Err)
		}
	})
}

// acting returns the name of a fault that is active or being injected, or "" if there is none. It ignores process
// faults that target the node itself or are still being injected.
func (s *nemesisScheduler) acting(node string) string {
	for _, l := range s.lanes {
		switch {
		// all nodes start on their own files
		case l.current != nil && l.current.healing && l.current.event.Damage != nil:
		case l.current != nil && !(s.faults[l.current.planned.Fault].Class == nemesis.ClassProcess &&
			slices.Contains(l.current.targets, node)):
			return l.current.planned.Fault
		case l.current == nil && l.busy && s.faults[l.plan[l.next].Fault].Class != nemesis.ClassProcess:
			return l.plan[l.next].Fault
		}
	}
	return ""
}
