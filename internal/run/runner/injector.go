package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"coup/checker/record"
	"coup/cluster"
	"coup/history/membership"
	"coup/internal/judge"
	"coup/internal/random"
	"coup/internal/run/schedule"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/discard"
	"coup/nemesis/strategy"
	"coup/nemesis/witness"
	"coup/workload"
)

// healAttempts is how many times coup tries to heal a fault before the run ends with a harness error. Attempts are
// healPause apart, since the cause, such as a full disk, may be temporary. Attempts made while other faults are active
// do not count, but after stuckAfter attempts of any kind no new fault starts until this one is healed.
const (
	healAttempts = 5
	healPause    = time.Second
	stuckAfter   = 2
	// maxUncounted limits the attempts that do not count because of a machine stall or a planned exit.
	maxUncounted = 10
)

// blockedRetry is the delay before retrying an action that a fault has blocked.
const blockedRetry = 250 * time.Millisecond

// actionTimeout bounds installing or healing a fault, unless the fault's Patience is longer.
const actionTimeout = 30 * time.Second

// A faultListener receives the events of an injector.
type faultListener interface {
	// injecting reports that a fault is about to be injected. The injection first calls prepare, on its own goroutine.
	injecting(nemesis.Fault) (prepare func(context.Context))
	// fault reports an event of a fault. excuse is not empty if a machine stall may explain a failure; see Injected.
	fault(e nemesis.Event, class, excuse string)
	// broke reports a harness error.
	broke(excuse, format string, args ...any)
}

// An injector carries out a schedule: it injects the faults that are due, and heals them. It makes no decision that
// depends on the kind of schedule.
type injector struct {
	world        World
	seed         uint64
	schedule     schedule.Schedule
	listener     faultListener
	faults       map[string]nemesis.Fault
	lanes        []*lane // in the order in which they are healed at the end
	claims       *claims
	watch        watchLog
	discarded    *discard.Signal // raised once the cluster will be removed without final checks
	plannedExits bool            // leaders exit by themselves
	run          schedule.Run
	spec         schedule.Spec
	planned      schedule.Schedule // differs from schedule only after epilogue

	begun      bool          // the schedule was started
	running    bool          // new faults may be installed
	installing bool          // a fault that installsAlone is being installed
	noRetries  bool          // the verdict is certain, so an attempt to heal is not repeated
	violation  error         // the first that an active fault has found
	repairing  bool          // nodes are being restarted, outside of all lanes
	skipped    nemesis.Event // the latest attempt to inject a fault, if it was skipped
	restarts   []restart     // oldest first
}

// A lane holds the state of the actions in one lane of the schedule.
type lane struct {
	*schedule.Lane
	fault string        // the latest fault, which may still be being injected
	id    int           // of that fault
	since time.Duration // when the next fault was first tried; 0: not yet
	cure  *cure         // nil unless the lane is Active
	// witness holds an impossible response to an admin request of the latest fault.
	witness *witness.Witness
	journal *nemesis.Journal // of the latest fault, including its skipped attempts; nil if the world has no clock
}

// attach returns the context for an action of the lane's fault.
func (l *lane) attach(ctx context.Context) context.Context {
	return l.journal.Attach(l.witness.Attach(ctx))
}

// A cure is what it takes to end an active fault.
type cure struct {
	installed nemesis.Installed
	actAt     time.Duration // time of the next Act; Never if there is none
	began     time.Duration // time of the first heal attempt, which may have ended the fault; 0 before that
	retryAt   time.Duration // time of the next heal attempt after a failed one
	counted   int           // failed heal attempts that count toward healAttempts
	hung      int           // the latest failed attempts in a row during which the cluster hung
	uncounted int           // failed heal attempts during other faults, a stall or a planned exit
	breach    string        // the first breach that a heal attempt reported; retries must not erase it
	failed    bool          // the latest heal attempt failed, and no node was restarted since
}

// scheduleAct sets the time of the next Act.
func (c *cure) scheduleAct(now time.Duration) {
	c.actAt = workload.Never
	if periodic, ok := c.installed.(nemesis.Periodic); ok {
		if d := periodic.Rest(); d >= 0 {
			c.actAt = now + d
		}
	}
}

// incomplete reports whether the fault needs another Act to reach all of its targets.
func (c *cure) incomplete() bool {
	gradual, ok := c.installed.(interface{ Incomplete() bool })
	return ok && gradual.Incomplete()
}

// load returns how the fault wants the clients to work now, or "" if it has no preference.
func (c *cure) load() strategy.Load {
	if shaping, ok := c.installed.(interface{ Load() strategy.Load }); ok {
		return shaping.Load()
	}
	return ""
}

func newInjector(world World, spec schedule.Spec, run schedule.Run, listener faultListener) *injector {
	s := &injector{world: world, seed: spec.Seed, spec: spec, listener: listener,
		claims: newClaims(run.Nodes), plannedExits: spec.MaxLeadership > 0,
		discarded: discard.NewSignal(), run: run}
	s.replan(spec.Faults)
	return s
}

// replan replaces the faults of a schedule that has not begun.
func (s *injector) replan(faults []nemesis.Fault) {
	s.spec.Faults = faults
	s.schedule, s.faults, s.lanes = schedule.New(s.spec, s.run), s.spec.ByName(), nil
	s.planned = s.schedule
	for _, l := range s.schedule.Lanes() {
		s.lanes = append(s.lanes, &lane{Lane: l})
	}
}

// begin starts the schedule.
func (s *injector) begin(b schedule.Baseline) {
	s.begun, s.running = true, true
	s.schedule.Begin(b)
}

// epilogue starts another schedule after the planned one. The injector must be idle.
func (s *injector) epilogue(spec schedule.Spec) {
	s.schedule = schedule.New(spec, s.run)
	s.lanes = []*lane{{Lane: s.schedule.Lanes()[0]}}
	s.begin(schedule.Baseline{Start: s.world.Now(), Now: s.world.Now(), OneServer: true})
}

// over reports whether the workload should end. expired means that its time has passed.
func (s *injector) over(now time.Duration, expired bool) bool {
	if !s.running {
		return expired
	}
	return s.schedule.Over(now, expired)
}

// finish ends the schedule: the next act heals all faults.
func (s *injector) finish() { s.running = false }

func (s *injector) idle() bool { return !s.repairing && s.alone(nil) }

// alone reports whether all lanes other than l are idle. At the end of a run, a membership fault does not count,
// because it waits for the other faults to be healed.
func (s *injector) alone(l *lane) bool {
	return !slices.ContainsFunc(s.lanes, func(other *lane) bool {
		waits := l != nil && !s.running && other.Class == nemesis.ClassMembership && !other.Busy
		return other != l && !other.Idle() && !waits
	})
}

// stuck reports whether a fault has repeatedly failed to heal. Then no new fault may begin.
func (s *injector) stuck() bool {
	return slices.ContainsFunc(s.lanes,
		func(l *lane) bool { return l.cure != nil && l.cure.counted+l.cure.uncounted >= stuckAfter })
}

// active describes the active faults for display.
func (s *injector) active() string {
	var all []string
	for _, l := range s.lanes {
		if l.Active != nil {
			all = append(all, l.Active.Fault.Title())
		}
	}
	return strings.Join(all, " + ")
}

// injections returns the faults that are being injected.
func (s *injector) injections() (all []record.Injection) {
	for _, l := range s.lanes {
		if l.Busy && l.Active == nil {
			f := s.faults[l.fault]
			all = append(all, record.Injection{ID: l.id, Fault: l.fault, Class: f.Class, Custom: f.Custom,
				Effect: f.Declared()})
		}
	}
	return all
}

// unrecorded is like injections, but includes an active script, which records its actions only when it ends.
func (s *injector) unrecorded() []record.Injection {
	all := s.injections()
	for _, l := range s.lanes {
		if l.Active != nil && l.Active.Install.Combination != nil {
			all = append(all, record.Injection{ID: l.id, Fault: l.fault})
		}
	}
	return all
}

// act does what is due, and returns when to call it again at the latest.
func (s *injector) act(now time.Duration) time.Duration {
	if s.repairing {
		return workload.Never
	}
	s.watch.setTime(now)
	next := s.restartExited(now)
	for _, l := range s.lanes {
		switch {
		case s.repairing:
			return workload.Never
		case l.Busy: // the end of its action triggers the next call
		case l.Active != nil:
			next = min(next, s.tend(l, now))
		case s.running:
			next = min(next, s.startNext(l, now))
		}
	}
	return next
}

// tend lets a lane's active fault act or heals it, if either is due. It returns when to call it again.
func (s *injector) tend(l *lane, now time.Duration) time.Duration {
	if s.running && !l.Active.Healing {
		if healAt := s.schedule.HealAt(l.Lane, now); now < healAt {
			if now < l.cure.actAt {
				return min(healAt, l.cure.actAt)
			}
			s.actAgain(l)
			return workload.Never
		}
	}
	switch {
	case now < l.cure.retryAt:
		return l.cure.retryAt
	case !s.running && l.Class == nemesis.ClassMembership && !s.alone(l): // heal the other lanes first
	case s.restartBeforeRetry(l):
	default:
		s.heal(l)
	}
	return workload.Never
}

// startNext installs the next fault of an idle lane if it is due, and returns when to call it again.
func (s *injector) startNext(l *lane, now time.Duration) time.Duration {
	switch step, wake := s.schedule.Next(l.Lane, now); {
	case step == nil:
		return wake
	case s.stuck(), s.idle() && step.Planned.Follows == 0 && !s.run.Healthy(now, schedule.NotAwaited):
		return now + blockedRetry
	case !s.installing || !installsAlone(step.Fault):
		s.install(l, step.Fault, step.Planned)
	}
	return workload.Never
}

// installsAlone reports whether other faults must wait while this one is being installed, because they could keep it
// from being confirmed. For example, a node that was just partitioned writes nothing, so a disk fault would have no
// visible effect. That holds for disk faults however long they take. Membership changes and a system's own commands can
// also be slow, but other faults proceed in the meantime.
func installsAlone(f nemesis.Fault) bool {
	return f.Class == nemesis.ClassDisk || f.Class != nemesis.ClassMembership && f.Patience == 0
}

// within bounds one action of a fault.
func (s *injector) within(ctx context.Context, f nemesis.Fault) (context.Context, context.CancelFunc) {
	return discard.WithTimeout(s.discarded.Attach(ctx), max(actionTimeout, f.Patience))
}

// targetChoices returns the source of a fault's random choices. Each fault has its own, so that a retry does not change
// the targets of others.
func targetChoices(p nemesis.Planned) *rand.Rand {
	return random.Stream(p.Seed, fmt.Sprint("targets of fault ", p.Choices()))
}

func (s *injector) install(l *lane, fault nemesis.Fault, planned nemesis.Planned) {
	var installed nemesis.Installed
	event := nemesis.Event{ID: planned.ID, Fault: planned.Fault, Kind: catalogue.KindOf(fault), Seed: &planned.Seed,
		Phase: nemesis.Install, Follows: planned.Follows, Brief: planned.Brief, Load: planned.Load, Like: planned.Like,
		Prefer: planned.Prefer, Effect: fault.Declared()}
	prepare := s.listener.injecting(fault)
	if l.since == 0 || l.id != planned.ID {
		l.journal = nil
	}
	l.Busy, l.fault, l.id, l.witness = true, planned.Fault, planned.ID, new(witness.Witness)
	s.installing = s.installing || installsAlone(fault)
	s.world.Inject(l.Class, func(ctx context.Context, c cluster.Cluster, world nemesis.View) error {
		prepare(ctx)
		if clock, has := world.(interface{ Now() time.Duration }); has && l.journal == nil {
			l.journal = nemesis.NewJournal(clock.Now)
		}
		ctx, cancel := s.within(l.attach(ctx), fault)
		defer cancel()
		if l.Class == nemesis.ClassOther {
			if err := s.claims.acquire(l.Class, []nemesis.Resource{{Kind: nemesis.Everything}}); err != nil {
				event.Outcome = nemesis.Skipped(err)
				return nil
			}
		}
		view := newLaneView(world, c, l.Class, s.claims, fault, planned)
		view.watchLog = &s.watch
		installed, event.Outcome = fault.Install(ctx, c, view, targetChoices(planned))
		event.Leaders, event.Of = view.aimedAt()
		return nil
	}, func(i Injected) {
		l.Busy, event.Start, event.End = false, i.Start, i.End
		s.installing = s.installing && !installsAlone(fault)
		if i.Err != nil {
			s.listener.broke(i.excuse(), "The nemesis failed while injecting %s: %v.", planned.Fault, i.Err)
			event.Outcome = nemesis.Outcome{Result: nemesis.ResultIndeterminate, Reason: i.Err.Error()}
		}
		event.Breach = cmp.Or(event.Breach, l.witness.Seen())
		event.Abandoned = s.discarded.Raised() && event.Result == nemesis.ResultIndeterminate
		l.since = cmp.Or(l.since, i.Start)
		if event.Result == nemesis.ResultSkipped {
			s.skipped = event
			s.claims.release(l.Class)
			if !showsFailure(event) && s.schedule.Retry(l.Lane, l.since, i.End) {
				return
			}
			s.claims.giveUp(l.Class)
			event.Journal = l.journal.Rest(event, nemesis.Event{})
		} else if installed == nil {
			s.claims.release(l.Class)
		} else {
			l.Active, l.cure = &schedule.Active{Install: event, Fault: judge.Installed(event)}, &cure{installed: installed}
			l.cure.scheduleAct(i.End)
			l.Active.Incomplete, l.Active.Load = l.cure.incomplete(), l.cure.load()
			s.noteViolation(installed)
		}
		s.schedule.Injected(l.Lane, event, i.Start-l.since)
		l.since = 0
		s.record(event, i)
	})
}

// record reports an event, after the lanes and the schedule have been updated.
func (s *injector) record(e nemesis.Event, i Injected) {
	s.claims.setServing(schedule.Serving(s.claims.members, s.schedule.Lanes(), s.faults))
	s.listener.fault(e, s.faults[e.Fault].Class, i.excuse())
}

// actAgain calls Act on the lane's active periodic fault.
func (s *injector) actAgain(l *lane) {
	fault, cure := s.faults[l.fault], l.cure
	l.Busy = true
	s.world.Inject(l.Class, func(ctx context.Context, _ cluster.Cluster, _ nemesis.View) error {
		ctx, cancel := s.within(l.attach(ctx), fault)
		defer cancel()
		cure.installed.(nemesis.Periodic).Act(ctx)
		return nil
	}, func(i Injected) {
		l.Busy = false
		cure.scheduleAct(i.End)
		if a := l.Active; a.Incomplete {
			a.Incomplete, a.Load, a.Stepped = cure.incomplete(), cure.load(), i.End
		}
		s.noteViolation(cure.installed)
		if i.Err != nil {
			s.listener.broke(i.excuse(), "The nemesis failed while %s was active: %v.", fault.Name, i.Err)
		}
	})
}

// showsFailure reports whether a skipped attempt has found something, and so must be recorded instead of repeated.
func showsFailure(e nemesis.Event) bool {
	return e.Breach != "" || len(e.DroppedChanges) > 0 ||
		e.Membership != nil && errors.As(e.Membership.Check(), new(*membership.Violation))
}

// noteViolation remembers a violation that an active fault has found in the responses to its own requests.
func (s *injector) noteViolation(f nemesis.Installed) {
	if checking, ok := f.(interface{ Violation() error }); ok && s.violation == nil {
		s.violation = checking.Violation()
	}
}

func (s *injector) heal(l *lane) {
	fault, install, cure, alone := s.faults[l.fault], l.Active.Install, l.cure, s.alone(l)
	var outcome nemesis.Outcome
	l.Busy, l.Active.Healing = true, true
	s.schedule.Healing(l.Lane)
	s.world.Inject(l.Class, func(ctx context.Context, _ cluster.Cluster, _ nemesis.View) error {
		ctx, cancel := s.within(l.attach(ctx), fault)
		defer cancel()
		outcome = cure.installed.Heal(ctx)
		return nil
	}, func(i Injected) {
		l.Busy = false
		cure.began = cmp.Or(cure.began, i.Start)
		if i.Err != nil {
			outcome = nemesis.Outcome{Result: nemesis.ResultNotHealed, Reason: i.Err.Error()}
		}
		cure.breach = cmp.Or(cure.breach, outcome.Breach, l.witness.Seen())
		outcome.Breach = cure.breach
		if outcome.Result != nemesis.ResultHealed {
			cure.failed = true
			if alone && (i.excuse() == "" && len(s.blockedRestarts(l)) == 0 || cure.uncounted >= maxUncounted) {
				cure.counted++
			} else {
				cure.uncounted++
			}
			if cure.hung++; !alone || !s.hungDuring(i, outcome) {
				cure.hung = 0
			}
			if cure.counted < healAttempts && cure.hung < hungAttempts && !s.noRetries && !s.discarded.Raised() {
				cure.retryAt = i.End + healPause
				return
			}
		}
		if len(outcome.Targets) == 0 {
			outcome.Targets = install.Targets
		}
		l.Active, l.cure = nil, nil
		s.claims.release(l.Class)
		event := nemesis.Event{ID: install.ID, Fault: install.Fault, Kind: install.Kind, Seed: install.Seed,
			Phase: nemesis.Heal, Start: cure.began, End: i.End, Outcome: outcome}
		event.Abandoned = s.discarded.Raised() && event.Result != nemesis.ResultHealed
		event.Journal = l.journal.Rest(install, event)
		if real, ok := s.world.(*realtime); ok {
			real.noteLapses(install, &event)
		}
		s.schedule.Healed(l.Lane, install, event)
		s.record(event, i)
	})
}
