package runner

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/model"
	"coup/checker/raftstate"
	"coup/checker/record"
	"coup/checker/register"
	"coup/checker/txn"
	"coup/history"
	"coup/internal/faultspec"
	"coup/internal/judge"
	"coup/internal/results/rundir"
	"coup/workload"
)

// A liveCheck looks for a violation while a run is in progress. It only decides what the observer sees and when the run
// stops: the verdict always comes from the final check. The zero value checks nothing.
//
// Registers, transactions and store revisions have algorithms that check each event as it is recorded. All other
// checkers and models need no code for this, because a recheck runs them periodically on the run's directory.
type liveCheck struct {
	stops   bool                 // the run ends at the first violation
	ignored []record.AnomalyKind // see Options.Tolerated
	events  *checker.Live
	store   *raftstate.StoreRevisions
	recheck *recheck
	// wantsRecheck is true if the algorithms for single events do not find everything that is needed.
	wantsRecheck bool
	sparing      bool   // see recheck
	found        string // the first violation, as a clause; empty if there is none
	crash        string // like found, for a node's crash in a run that goes on after it
	// cutoff is the time from which a violation ends a run that does not stop at once. 0 means never.
	cutoff    time.Duration
	stoppedAt time.Duration // when a progress report first saw that the run stops; 0 until then
	hangs     bool          // the run has proven an outage that continues, which ends it in any case
	// diagnosable is how many events the warm-up must record before a violation in it stops the run.
	diagnosable int
	owed        int // how many of those are missing; 0 outside the warm-up
}

// newLiveCheck returns the check for a run. It does nothing unless the run is observed or stops at a violation.
func newLiveCheck(o Options, observed bool) liveCheck {
	if !observed && !o.StopAtViolation {
		return liveCheck{}
	}
	c := liveCheck{stops: o.StopAtViolation, ignored: o.Tolerated, store: &raftstate.StoreRevisions{SkipLeases: true}}
	if o.guarantee().Weak() {
		c.store = nil
	} else if workload.TraitsOf(o.Workload).PlainRegisters {
		c.events = checker.NewLive()
		c.events.SkipLeases = true
	} else if o.Model() == model.Transactions {
		c.events = checker.NewLive()
		c.events.Isolation = cmp.Or(o.Isolation, txn.Strictest)
	}
	c.wantsRecheck = c.stops || c.events == nil
	return c
}

// A checkTask is a check that may run on any goroutine, because it has copied the state that it needs.
type checkTask func() []record.Reason

// watch enables rechecks of a run's directory until stop is called. virtual means that the run's time does not pass
// during a check.
func (c *liveCheck) watch(run *rundir.Run, virtual bool) (stop func()) {
	if !c.wantsRecheck || virtual && !c.stops { // a virtual run is over too soon for anybody to follow it
		return func() {}
	}
	ctx, cancel := context.WithCancel(context.Background())
	ignored := c.ignored
	diagnose := judge.Follow(run.Dir())
	c.recheck = &recheck{virtual: virtual, urgent: c.stops, sparing: c.sparing, prepare: func() checkTask {
		_ = run.Flush() // the loop and the final check report a record that cannot be written or read
		return func() []record.Reason {
			result, _ := diagnose(ctx)
			return slices.DeleteFunc(result.Reasons, func(r record.Reason) bool { return hasOnly(r, ignored) })
		}
	}}
	return cancel
}

// hasOnly reports whether all anomalies for which a reason stands are of the given kinds.
func hasOnly(r record.Reason, kinds []record.AnomalyKind) bool {
	if r.More > 0 {
		other := func(omitted record.Reason) bool { return !hasOnly(omitted, kinds) }
		return r.More == len(r.Omitted) && !slices.ContainsFunc(r.Omitted, other)
	}
	return r.Anomaly != nil && slices.Contains(kinds, r.Anomaly.Kind)
}

// take checks the next event of the history. An error means that the history is malformed, and ends all checking.
func (c *liveCheck) take(e *history.Event) error {
	c.owed = max(0, c.owed-1)
	if c.store != nil && c.store.Take(e) != nil {
		c.report("the" + strings.TrimPrefix(c.store.Violation().String(), "The"))
	}
	if c.events == nil {
		return nil
	}
	if err := c.events.Take(e); err != nil {
		*c = liveCheck{}
		return fmt.Errorf("at event %d: %w", e.Index, err)
	}
	if v := c.events.Violation(); v != nil && c.found == "" {
		c.report(v.String())
	}
	return nil
}

// poll continues the rechecks. It blocks only in virtual time. injecting returns the faults that are being injected.
func (c *liveCheck) poll(now time.Duration, injecting func() []record.Injection) {
	if c.recheck != nil && c.found == "" {
		if r := c.recheck.poll(now, injecting); r != nil {
			c.report(fmt.Sprintf("the checker %q found a violation", r.Checker))
		}
	}
}

// report records a violation, unless there was an earlier one.
func (c *liveCheck) report(clause string) { c.found = cmp.Or(c.found, strings.TrimSuffix(clause, ".")) }

// stopped reports whether the run must end because of a violation or a hang.
func (c *liveCheck) stopped() bool { return c.hangs || c.stops && c.found != "" && c.owed == 0 }

// describe adds the state of the check to a progress report.
func (c *liveCheck) describe(p *Progress) {
	if c.events != nil {
		p.Judged, p.Violation = c.events.CheckedUntil(), c.events.Violation()
	} else if c.recheck != nil {
		p.Judged = c.recheck.checked
		r := c.recheck.confirmed
		if r != nil && (r.Checker == checker.NameObjects || r.Checker == checker.NameLinearizability ||
			r.Checker == checker.NameConsistency) {
			p.Violation = &register.LiveViolation{At: cmp.Or(r.At, p.Judged), Text: r.Text}
		}
	}
	if c.store != nil {
		p.WentBack = c.store.Violation()
	}
	p.Failure = c.failure()
}

const (
	minRecheckPause = time.Second
	// A recheck covers the whole run so far, so the pauses must grow. In real time each is this many times as long as
	// the last check took, which limits rechecks to a tenth of one CPU.
	recheckPauseFactor = 9
	// A run that stops at a violation wastes the pause after it. So a pause exceeds urgentPause there only as far as
	// urgentPauseFactor demands.
	urgentPause, urgentPauseFactor = 3 * time.Second, 2
	// In virtual time, a run must not depend on the speed of the machine. A pause is then this fraction of the time so
	// far, so that all rechecks together cost about as much as five final checks.
	recheckPauseDivisor = 4
)

// A recheck periodically runs all checkers on what a run has recorded.
type recheck struct {
	prepare func() checkTask
	virtual bool
	urgent  bool // the run stops at a violation
	sparing bool // the cluster is one of many, so a pause lasts at least urgentPause

	next      time.Duration        // when the next check may begin
	began     time.Duration        // when the latest check began
	running   chan []record.Reason // gets the result of the check in progress; nil if there is none
	checked   time.Duration        // time up to which the record has been checked
	suspected []record.Reason      // the violations of the latest complete check
	awaited   []record.Injection   // the faults that were being injected when they were found
	confirmed *record.Reason
}

// poll begins a check if one is due, and returns a violation once two consecutive checks have found it. One is not
// enough, because a fault is recorded only after its injection, and may excuse what happened in the meantime. So the
// second check waits until the faults that were being injected during the first are recorded.
func (r *recheck) poll(now time.Duration, injecting func() []record.Injection) *record.Reason {
	if r.running == nil {
		if now < max(r.next, minRecheckPause) || slices.ContainsFunc(injecting(), r.awaits) {
			return nil
		}
		r.began, r.running = now, make(chan []record.Reason, 1)
		if check, done := r.prepare(), r.running; r.virtual {
			done <- check()
		} else {
			go func() { done <- check() }()
		}
	}
	select {
	case found := <-r.running:
		r.finish(now, found)
		r.awaited = injecting()
	default:
	}
	return r.confirmed
}

// awaits reports whether the record of an injection may still explain a suspected violation.
func (r *recheck) awaits(i record.Injection) bool {
	inActionLog := func(reason record.Reason) bool { return reason.Checker == checker.NameActions }
	if slices.ContainsFunc(r.suspected, inActionLog) && i.Effect.Files != faultspec.FilesModified {
		return false // only a disk that was rolled back excuses a node's actions
	}
	return len(r.suspected) > 0 && slices.ContainsFunc(r.awaited, func(a record.Injection) bool { return a.ID == i.ID })
}

// finish takes the result of a check, and schedules the next one.
func (r *recheck) finish(now time.Duration, found []record.Reason) {
	found = slices.DeleteFunc(found, func(r record.Reason) bool { return r.Verdict != record.Violation })
	for i, reason := range found {
		if slices.ContainsFunc(r.suspected, func(earlier record.Reason) bool { return earlier.Checker == reason.Checker }) {
			r.confirmed = &found[i]
			break
		}
	}
	pause := recheckPauseFactor * (now - r.began)
	if r.virtual {
		pause = now / recheckPauseDivisor
	} else if r.urgent {
		pause = min(pause, max(urgentPause, urgentPauseFactor*(now-r.began)))
	}
	if r.sparing {
		pause = max(pause, urgentPause)
	}
	if len(found) > 0 {
		pause = 0
	}
	r.running, r.checked, r.suspected, r.next = nil, r.began, found, now+max(pause, minRecheckPause)
}

// write writes an event to the history and passes it to the live check.
func (l *loop) write(e *history.Event) {
	if err := l.recorder.History(e); err != nil {
		l.problem("An operation could not be recorded: %v.", err)
		l.live = liveCheck{}
	}
	if err := l.live.take(e); err != nil {
		l.problem("The history is malformed %v.", err)
	}
}
