package crashimage

import (
	"context"
	"errors"
	"math/bits"
	"slices"
	"time"

	"coup/checker/record"
	"coup/cluster/outside"
	"coup/internal/format"
	"coup/internal/judge/failure"
	"coup/internal/judge/imagetrial"
)

// A symptom holds what is known about the problems that have one signature.
type symptom struct {
	seen, refuted int
	// outcome and passes come from the latest refutation. They stand for the suspects that are not tried again.
	outcome   imagetrial.Outcome
	passes    int
	confirmed []*class
	reported  bool // as a failure that is not known
	// compared means that a node has been started alone on a harmless image. If it had the same symptom, needsPeers is
	// set.
	compared, needsPeers bool
}

const (
	// maxConfirmations is the number of classes in which one symptom is confirmed. They may be different bugs. An outage
	// is confirmed only once, because that takes long.
	maxConfirmations = 3
	// After maxRefutations, only every 2^n-th suspect with a symptom is tried again.
	maxRefutations = 3
	// maxAttempts is how often a confirmation is tried, if the whole cluster has shown wrong data or an exit.
	maxAttempts = 3
	// maxListed is the number of unconfirmed suspects that are described.
	maxListed = 10
)

// suspect takes a trial with a problem. It keeps it for the review, unless earlier ones decide what it means.
func (e *explorer) suspect(t *trial) {
	signature := e.signature(t)
	if e.symptoms[signature] == nil {
		e.symptoms[signature] = new(symptom)
	}
	s := e.symptoms[signature]
	if s.seen++; s.refuted >= maxRefutations && len(s.confirmed) == 0 && !s.needsPeers &&
		bits.OnesCount(uint(s.seen)) > 1 {
		e.unconfirmed(t, s.outcome, s.passes)
	} else if !e.isSettled(t, s) {
		e.suspects = append(e.suspects, t)
	}
}

// isSettled counts a suspect if earlier ones with its symptom decide what it means, and reports whether they do.
func (e *explorer) isSettled(t *trial, s *symptom) bool {
	switch n := len(s.confirmed); {
	case s.needsPeers && !t.complete:
		e.passIfDismissed(t, e.newSuspect(t, imagetrial.NeedsPeers, 0))
	case n > 0 && !s.reported && e.failureOf(t).Known == "": // a known failure must not hide this one
		return false
	case n > 0 && t.problem.outage != "" && t.worker != e.shared && (t.problem.busy || t.problem.excuse != ""):
		e.unconfirmed(t, imagetrial.Reported, 0)
	case n >= maxConfirmations || n > 0 && t.problem.outage != "" || slices.Contains(s.confirmed, t.state.class):
		e.countFailed(t.state)
	default:
		return false
	}
	return true
}

func (e *explorer) countFailed(s *state) {
	e.Counts.Failed++
	s.class.failures++
	e.cover(s, true)
}

// unconfirmed records a suspect that is not reported as a failure. The judge decides whether it counts.
func (e *explorer) unconfirmed(t *trial, outcome imagetrial.Outcome, passes int) {
	e.addSuspect(e.newSuspect(t, outcome, passes))
}

// passIfDismissed counts a trial as passed if the judge dismisses its suspect. The report lists one of each kind.
func (e *explorer) passIfDismissed(t *trial, s imagetrial.Suspect) {
	if dismissed, _ := s.Rule(); !dismissed {
		e.addSuspect(s)
		return
	}
	e.countPassed(t)
	if e.storeSuspect(s) {
		e.Counts.Suspects = append(e.Counts.Suspects, s.String())
	}
}

func (e *explorer) newSuspect(t *trial, outcome imagetrial.Outcome, passes int) imagetrial.Suspect {
	s := imagetrial.Suspect{Text: format.Readable(e.describeCrash(t.state) + ": " + e.summary(t)),
		Outcome: outcome, Passes: passes, WithoutPeers: !t.complete,
		Impatient: t.problem.impatient, OldClients: e.mayLackSetup(t)}
	if failed, is := errors.AsType[*controlError](e.err); is && outcome == imagetrial.Untried {
		s.Outcome, s.Outside = failed.Outcome, failed.Outside
	} else if outcome == imagetrial.Recovered && t.worker != e.shared {
		s.Outside = imagetrial.ChangedAfter(imagetrial.Contended(e.outsideWrites(), t.problem.ops != nil), e.begun)
	}
	return s
}

func (e *explorer) addSuspect(s imagetrial.Suspect) {
	if e.Counts.Unconfirmed++; len(e.Counts.Suspects) < maxListed {
		e.Counts.Suspects = append(e.Counts.Suspects, s.String())
	}
	e.storeSuspect(s)
}

// storeSuspect keeps a suspect for the judge, and returns true, unless one with the same conditions is stored.
func (e *explorer) storeSuspect(s imagetrial.Suspect) bool {
	if slices.ContainsFunc(e.Suspects, func(other imagetrial.Suspect) bool {
		return other.Conditions == s.Conditions && slices.Equal(other.Outside, s.Outside)
	}) {
		return false
	}
	e.Suspects = append(e.Suspects, s)
	return true
}

// mayLackSetup reports whether a client may remember that it has set up the cluster of an earlier image, and have
// omitted that for this one.
func (e *explorer) mayLackSetup(t *trial) bool {
	return t.complete && t.keptClients && e.beforeWorkload(t.state.instant)
}

// review confirms or refutes the suspects, one at a time and with no other trial running. It returns e.err.
func (e *explorer) review(ctx context.Context) error {
	begun := time.Now()
	e.drain()
	for _, t := range e.suspects {
		if e.err == nil && ctx.Err() == nil && !e.over {
			var settled bool
			if settled, e.err = e.reviewOne(ctx, t); settled {
				continue
			}
		}
		if !e.isSettled(t, e.symptoms[e.signature(t)]) {
			e.unconfirmed(t, imagetrial.Untried, 0)
		}
	}
	if len(e.Failures) > 0 {
		refund := min(time.Since(begun), e.Refund)
		e.Budget, e.Refund = e.Budget+refund, e.Refund-refund
	}
	e.suspects = nil
	return e.err
}

func (e *explorer) reviewOne(ctx context.Context, t *trial) (settled bool, err error) {
	signature := e.signature(t)
	s := e.symptoms[signature]
	if !t.complete && !s.compared {
		// A node may look idle just before it exits, so the control gets more time than the suspect needed.
		control, err := e.controlIsolated(ctx, t.key.node, e.end, 2*t.took)
		if err != nil {
			return false, err
		}
		s.compared, s.needsPeers = true, control.problem != nil && e.signature(control) == signature
	}
	mayLackSetup := e.mayLackSetup(t)
	if e.isSettled(t, s) {
		return true, nil
	} else if mayLackSetup && e.clientsRemember {
		t.lane.returned, t.lane.exhausted = append(t.lane.returned, t.state), false
		return true, nil
	}
	if t.isLate() && !e.controls.watched {
		e.controls.watched, e.controls.passed, e.controls.passedEarly = true, false, false
	}
	if !e.controls.passed {
		if e.controls.passed, err = e.controlWhole(ctx, e.end, anyWrite); !e.controls.passed {
			return false, err
		}
	}
	if err := e.inferWrites(ctx, t); err != nil {
		return false, err
	}
	if !e.controls.passedEarly {
		if e.controls.passedEarly, err = e.controlEarly(ctx); !e.controls.passedEarly {
			return false, err
		}
	}
	vanished := func(w []outside.Write) []string { return imagetrial.Vanished(w, t.state.instant) }
	if at := t.state.instant; (e.mayInheritDamage(at) || len(vanished(e.outsideWrites())) > 0) && !at.After(e.end) {
		if passed, err := e.controlOutside(ctx, at, vanished); !passed {
			return false, err
		}
	}
	if at := t.state.instant; e.mayInheritDamage(at) && at.After(e.end) {
		e.unconfirmed(t, imagetrial.Inherited, 0)
		return true, nil
	}
	again, passes, err := e.confirm(ctx, t)
	if again == nil {
		return false, err
	}
	refute := func(outcome imagetrial.Outcome) {
		s.refuted, s.outcome, s.passes = s.refuted+1, outcome, passes
		e.unconfirmed(t, outcome, passes)
	}
	switch p := again.problem; {
	case p == nil && t.problem.impatient && again.took > t.took: // it only needed more time
		e.controls.took = max(e.controls.took, again.took)
		e.passIfDismissed(again, e.newSuspect(t, imagetrial.Recovered, passes))
	case p == nil && mayLackSetup:
		e.clientsRemember = true
		e.unconfirmed(t, imagetrial.Recovered, passes)
	case p == nil:
		if !e.controls.traced && t.complete && len(imagetrial.ChangedAfter(e.outsideWrites(), e.begun)) > 0 {
			err = e.traceUses(ctx, t)
		}
		refute(imagetrial.Recovered)
		if t.complete && t.problem.outage != "" && !t.problem.busy { // the proxies may be the cause
			e.refuted++
			e.serial = e.serial || e.refuted >= maxRefutations && 4*e.refuted > e.Counts.Checked+e.Counts.Failed
		}
	case p.excuse != "":
		e.unconfirmed(t, imagetrial.Undecided, 0)
	case p.outage == "" && p.reasons[0].Verdict != record.Violation:
		refute(imagetrial.Undecided)
	case e.signature(again) != signature:
		refute(imagetrial.Replaced)
		e.report(again, e.failureOf(again))
	default:
		f := e.failureOf(again)
		s.confirmed, s.reported = append(s.confirmed, t.state.class), s.reported || f.Known == ""
		e.countFailed(t.state)
		e.report(again, f)
	}
	return true, err
}

// confirm starts the whole cluster on the images of a suspect, and returns the last such trial, or nil if that did not
// get to its end. A recovery need not go the same way each time: another node may win the election, or the data may be
// wrong only until the nodes have settled.
func (e *explorer) confirm(ctx context.Context, t *trial) (last *trial, passes int, err error) {
	enough := imagetrial.PassesToDismiss
	if t.complete && t.problem.outage == "" {
		enough = maxAttempts
	}
	for {
		again, err := e.prepare(t.state, true, e.spareImage)
		if again == nil {
			return nil, passes, err
		}
		if again.careful, again.prompt = true, passes > 0; t.isLate() {
			again.watch = e.carefulWatch()
		}
		e.progress("confirming a suspect")
		e.shared.run(ctx, again)
		if e.release(again); again.err != nil || !again.finished {
			return nil, passes, again.err
		} else if again.problem != nil {
			return again, passes, nil
		} else if passes++; passes == enough {
			return again, passes, nil
		}
	}
}

// report adds the failure that a confirmation has shown, unless an earlier one is like it.
func (e *explorer) report(t *trial, f Failure) {
	f.Trials[0].Data = e.keepHistory(t.problem)
	if i := slices.IndexFunc(e.Failures, func(other Failure) bool {
		return other.Signature == f.Signature && other.Known == f.Known
	}); i >= 0 {
		failure.Absorb(&e.Failures[i].Failure, f.Failure)
		e.Failures[i].Trials = append(e.Failures[i].Trials, f.Trials...)
		return
	}
	f.Data = e.keep(t)
	e.Failures = append(e.Failures, f)
	e.over = e.Confirmed(f.Failure)
}
