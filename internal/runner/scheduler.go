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
	"coup/internal/report"
	"coup/nemesis"
	"coup/workload"
)

// healAttempts is how often a fault is healed before the run ends with the verdict harness. After
// healPause the cause, such as a full disk, may be gone. Attempts do not count while other faults
// are in force. But after stuckAfter attempts no new fault begins until this one is healed.
const (
	healAttempts = 5
	healPause    = time.Second
	stuckAfter   = 2
	// mostExcused is how many attempts do not count, either, because the machine stood still and the proof had no chance.
	mostExcused = 10
)

const (
	// askAgain is the time until a fault that others prevented is tried again.
	askAgain = 250 * time.Millisecond
	// mostWait is how long a fault waits for others before it is skipped, where faults overlap.
	mostWait = 40 * time.Second
	// leastRest is the shortest pause in a lane after a fault that was late.
	leastRest = 500 * time.Millisecond
)

// witness is told what a nemesisScheduler does.
type witness interface {
	// fault takes an event of a fault of that class. excuse is why it may have failed; see Injected.
	fault(e nemesis.Event, class, excuse string)
	// broke takes what went wrong with the suite itself.
	broke(excuse, format string, args ...any)
}

// nemesisScheduler plays the schedule of faults. There is one lane, or one for each class of
// faults. In a lane one fault at a time is in force.
type nemesisScheduler struct {
	world    World
	options  Options
	witness  witness
	faults   map[string]nemesis.Fault
	recipe   *nemesis.Recipe // the recipe of the schedule; nil if it was drawn
	lanes    []*lane         // in the order in which they are healed at the end
	overlap  bool            // there is a lane for each class
	claims   *claims
	overtime *overtime // nil if the duration is fixed
	adaptive *adaptive // nil unless the schedule is adaptive

	begun      bool          // the workload came to its faults
	running    bool          // new faults may be installed
	offset     time.Duration // when the workload began
	installing bool          // a fault is being installed that others must not disturb
	noRetries  bool          // the verdict is certain, so an attempt to heal is not repeated
	repairing  bool          // nodes are being restarted, outside of all lanes
	exited     []exited      // to be restarted, oldest first
}

// lane is a schedule without overlaps.
type lane struct {
	class   string            // of its faults; empty if there is one lane
	plan    []nemesis.Planned // relative to the beginning of the workload
	next    int               // index into plan
	retryAt time.Duration     // when the next fault may be tried, after it was skipped
	since   time.Duration     // when the next fault was first tried; 0: not yet
	busy    bool              // an action is under way
	current *activeFault      // in force
	tries   int               // failed attempts to heal it that count
	others  int               // failed attempts while other faults were in force
	healAt  time.Duration     // the next attempt, after one that failed
}

func (l *lane) idle() bool { return !l.busy && l.current == nil }

// exited is a leader whose process exited because of Options.MaxReign.
type exited struct {
	node      string
	restartAt time.Duration
}

// restartDelay is how long such a leader stays down at most.
const restartDelay = 2 * time.Second

// restartLater schedules the restart of a node that exited. nth counts the leaders that ended themselves.
func (s *nemesisScheduler) restartLater(node string, nth int) {
	random := stream(s.options.Seed, fmt.Sprint("rising ", nth))
	s.exited = append(s.exited, exited{node, s.world.Now() + time.Duration(random.Int64N(int64(restartDelay)))})
}

// restartExited restarts the first exited leader that is due, unless a fault has it: then healing
// restarts it. It returns when to call again.
func (s *nemesisScheduler) restartExited(now time.Duration) time.Duration {
	next := workload.Never
	for i, f := range s.exited {
		kept := slices.ContainsFunc(s.lanes,
			func(l *lane) bool { return l.current != nil && slices.Contains(l.current.targets, f.node) })
		switch {
		case kept:
		case now < f.restartAt:
			next = min(next, f.restartAt)
		case !s.overlap && s.lanes[0].busy:
		case s.claims.take(restartLane, []nemesis.Resource{{Kind: nemesis.TheProcess, Node: f.node}}) != nil:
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
const restartLane = "those that start nodes again"

// activeFault is a fault in force.
type activeFault struct {
	planned   nemesis.Planned
	installed nemesis.Installed
	targets   []string
	event     nemesis.Event // of its beginning
	fault     checker.Fault // what is known of it so far
	acts      time.Duration // the next Act; Never: none
	ends      time.Duration // the first attempt to heal it, which may have ended it; 0: not yet
	recorded  time.Duration // how long its entry says that it lasts
	breach    string        // the first that an attempt to heal it saw, which a retry must not erase
	healing   bool          // healing has begun
	stayed    time.Duration // how much longer than planned: what follows is as much later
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

// PlanFaults returns the schedule of a run's faults: the one in the options, that of a recipe, or one drawn from the
// seed. Times count from the beginning of the workload. Equal arguments give an equal schedule. An adaptive
// schedule is not known in advance, and is empty.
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
		plan = nemesis.Overlapping(func(class string) nemesis.Rand { return stream(o.Seed, "schedule of "+class) }, faults,
			timing)
	} else {
		plan = nemesis.Plan(stream(o.Seed, "schedule"), faults, timing)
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

// done reports whether a recipe has ended, with its last rest. Other runs end by their duration.
func (s *nemesisScheduler) done(now time.Duration) bool {
	return s.recipe != nil && s.running && s.idle() && s.lanes[0].next == len(s.lanes[0].plan) && now >= s.lanes[0].retryAt
}

// late reports whether the workload must outlast its duration because clients have not met a fault
// yet. On a busy machine the proof may take so long that no operation would have started during the
// fault.
func (s *nemesisScheduler) late(now time.Duration) bool {
	if s.adaptive != nil {
		return s.adaptive.unfinished(now)
	}
	if s.goesOn(now) {
		return true
	}
	if !s.running || s.recipe != nil || now >= s.offset+s.options.Duration+mostLate {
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

// begin starts the schedule. The workload began at the given time.
func (s *nemesisScheduler) begin(at time.Duration) {
	s.begun, s.running, s.offset = true, true, at
	s.adaptive.begin(s.world.Now())
}

// finish ends the schedule: the next act heals all faults.
func (s *nemesisScheduler) finish() { s.running = false }

func (s *nemesisScheduler) idle() bool { return !s.repairing && s.alone(nil) }

// alone reports whether all other lanes are idle. At the end of a run a fault of members does not
// count, because it waits until the others are healed.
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

// inForce describes the faults in force, for users.
func (s *nemesisScheduler) inForce() string {
	var all []string
	for _, l := range s.lanes {
		if l.current != nil {
			all = append(all, l.current.fault.Title())
		}
	}
	return strings.Join(all, " + ")
}

// noted tells the claims which faults are in force.
func (s *nemesisScheduler) noted() {
	var together []checker.Fault
	sure := true
	for _, l := range s.lanes {
		if l.current != nil {
			together = append(together, l.current.fault)
			sure = sure && s.faults[l.current.planned.Fault].KeepsQuorum
		}
	}
	s.claims.inForce(together, sure)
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

// startNext does what is due in one lane. Never means that the end of an action will cause the next
// call.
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
	case s.installing && delicate(s.faults[planned.Fault]):
		return workload.Never
	}
	s.install(l, planned)
	return workload.Never
}

// delicate reports whether nothing else may be installed while this fault is. For example, a node that was just cut off
// writes nothing, so a fault of its disk would not show, however long that may take. Changes of members and a system's
// own commands may take long, too: others go on meanwhile.
func delicate(f nemesis.Fault) bool {
	return f.Class == nemesis.ClassDisk || f.Class != nemesis.ClassMembership && f.Patience == 0
}

// actionTimeout bounds installing or healing a fault that does not say that it needs longer.
const actionTimeout = 30 * time.Second

func within(ctx context.Context, f nemesis.Fault) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, max(actionTimeout, f.Patience))
}

func (s *nemesisScheduler) install(l *lane, planned nemesis.Planned) {
	fault := s.faults[planned.Fault].As(planned)
	// Each fault has its own random stream, so that a retry does not change the targets of others.
	targets := stream(planned.Seed, fmt.Sprint("targets of fault ", planned.ID))
	fault = s.adaptive.prepare(fault, planned)
	var installed nemesis.Installed
	var outcome nemesis.Outcome
	var leaders []string
	part := func() string { return "" }
	l.busy = true
	s.installing = s.installing || delicate(fault)
	s.world.Inject(l.class, func(ctx context.Context, c cluster.Cluster, view nemesis.View) error {
		ctx, cancel := within(ctx, fault)
		defer cancel()
		if l.class == nemesis.ClassOther {
			if err := s.claims.take(l.class, []nemesis.Resource{{Kind: nemesis.Everything}}); err != nil {
				outcome = nemesis.Outcome{Result: nemesis.ResultSkipped, Reason: err.Error()}
				return nil
			}
		}
		if real, ok := view.(*realtime); ok {
			one := &partView{realtime: real, turn: planned.ID}
			view, part = one, one.Part
		}
		nodes := &laneView{View: view, cluster: c, lane: l.class, claims: s.claims}
		nodes.Observer, _ = view.(nemesis.Observer)
		if !cluster.TraitsOf(c).Leader {
			nodes.View = nil
		}
		if nodes.View == nil || fault.Role == (nemesis.Role{}) {
			nodes.drawn = stream(planned.Seed, fmt.Sprint("leader of fault ", planned.ID))
		}
		installed, outcome = fault.Install(ctx, c, nodes, targets)
		leaders = nodes.leaders
		return nil
	}, func(i Injected) {
		l.busy = false
		s.installing = s.installing && !delicate(fault)
		if i.Err != nil {
			s.witness.broke(i.excuse(), "The nemesis failed while installing %s: %v.", planned.Fault, i.Err)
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
			Start: i.Start, End: i.End, Outcome: outcome, Leaders: leaders, Of: part(),
			Follows: planned.Follows, Brief: planned.Brief,
		}
		s.adaptive.recorded(event, planned)
		if installed != nil && outcome.Result != nemesis.ResultSkipped {
			window := planned.HealAt - planned.At
			// The proof may take a part of the window. At least half of it must be left.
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

// goOn calls Act of the fault in force.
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
		if i.Err != nil {
			s.witness.broke(i.excuse(), "The nemesis failed while %s was in force: %v.",
				activeFault.planned.Fault, i.Err)
		}
	})
}

func (s *nemesisScheduler) heal(l *lane) {
	activeFault, alone := l.current, s.alone(l)
	var outcome nemesis.Outcome
	l.busy, activeFault.healing = true, true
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

// repair restarts those of the nodes that are dead. nil means all nodes.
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
			s.witness.broke(i.excuse(), "Dead nodes could not be started again: %v.", i.Err)
		}
	})
}
