package crashimage

import (
	"context"
	"fmt"
	"math/bits"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/cluster/crashpoint"
	"coup/internal/format"
	"coup/internal/judge/failure"
	"coup/internal/run/disktrace"
)

// controls holds the results of the controls. A control is a trial of a harmless state, in which all processes are
// killed and no data is lost. If those fail, images do not suit the system, for example because it keeps state outside
// its data directory. No problem on another image then proves anything.
type controls struct {
	tried, sampling bool          // the control for the lane of the whole cluster, and whether that has passed
	passed          bool          // one of the whole cluster at the last instant, in the network of the run
	passedEarly     bool          // one in the middle of the workload
	watched         bool          // those in the network of the run have a watch, because a suspect has failed in its own
	restless        bool          // the nodes did not come to rest in one that has passed
	took            time.Duration // the slowest that has passed
	everyNode       service       // what every node has served in the control for the lane of the whole cluster
}

// isolatedPatience is how long a control waits for idle nodes that clients may be unable to use through a proxy.
const isolatedPatience = 10 * time.Second

// patience returns how long a trial waits for idle nodes before it is a suspect. Its confirmation waits longer.
func (e *explorer) patience() time.Duration {
	patience := 2*time.Second + 2*e.controls.took
	if !e.single {
		patience += e.Traits.Failover + e.Traits.Restart(len(e.traces))
	}
	return patience
}

// controlIsolated runs a control in a network of its own.
func (e *explorer) controlIsolated(ctx context.Context, node string, latest time.Time,
	minAlone time.Duration) (*trial, error) {
	w, err := e.hire()
	if err != nil {
		return nil, err
	}
	defer func() { e.crew.idle = append(e.crew.idle, w) }()
	return e.control(ctx, w, node, latest, minAlone)
}

// control runs a control on a node, or on the whole cluster if node is empty. It is at the last usable instant that is
// not after latest.
func (e *explorer) control(ctx context.Context, w *worker, node string, latest time.Time,
	minAlone time.Duration) (*trial, error) {
	for end := (time.Time{}); !end.Equal(e.end); { // the end moves if an image is damaged, or cannot be built
		end = e.end
		s := &state{crash: disktrace.Crash{Mode: crashpoint.Process}, instant: e.lastUsable(latest)}
		i := slices.IndexFunc(e.traces, func(t *disktrace.Trace) bool {
			launch, _ := t.LaunchAt(s.instant)
			return launch != nil && (t.Node == node || node == "" && !slices.Contains(e.Traits.Services, t.Node))
		})
		if i < 0 {
			break
		}
		var err error
		s.source = e.sourceOf(e.traces[i])
		if s.until, err = e.traces[i].PositionAt(s.instant); err != nil {
			return nil, err
		}
		t, err := e.prepare(s, node == "", e.spareImage)
		if err != nil {
			return nil, err
		} else if t == nil {
			continue
		}
		if t.patience = e.Formation; w != e.shared {
			t.patience = isolatedPatience
			if !e.single {
				t.patience += e.Traits.Failover
			}
		}
		t.newClients, t.minAlone, t.surveys = t.complete, minAlone, t.whole && !e.single && !e.controls.sampling
		if e.controls.watched && w == e.shared {
			t.watch = e.carefulWatch()
		}
		e.progress("starting on a harmless image")
		w.run(ctx, t)
		if e.release(t); t.passed() && t.complete {
			e.controls.took, e.controls.restless = max(e.controls.took, t.took), e.controls.restless || t.restless
			if t.surveys {
				e.controls.everyNode = t.surveyed
			}
		} else if t.problem != nil && t.err == nil && t.complete && e.mayInheritDamage(s.instant) {
			e.end = e.Clock.Add(e.Intact)
			e.note("Only the time before the first fault has crash images, because the failure of the run may have " +
				"damaged later ones.")
			continue
		}
		return t, t.err
	}
	return new(trial), nil
}

// controlWhole runs a control of the whole cluster. It returns an error if that fails.
func (e *explorer) controlWhole(ctx context.Context, latest time.Time) (passed bool, err error) {
	e.drain()
	t, err := e.control(ctx, e.shared, "", latest, 0)
	if err == nil && t.problem != nil {
		err = fmt.Errorf("the system does not work on the image of a harmless crash, so images can prove nothing. It "+
			"may keep state outside its data directory; use --faults crash-point=live to spend all time on live crashes. "+
			"The symptom: %s", e.summary(t))
	}
	return err == nil && t.passed(), err
}

// controlEarly runs controls of the whole cluster during the workload, until one passes. State outside the data
// directories is from the end of the run, so it contradicts all of them. A bug may affect some.
func (e *explorer) controlEarly(ctx context.Context) (passed bool, err error) {
	completed := e.data.completedBy(e.end.Sub(e.Clock))
	for _, divisor := range []int{16, 8, 4} {
		at := e.Timeline.Load
		if completed > 0 {
			at = e.data.returns[completed/divisor]
		}
		if passed, err = e.controlWhole(ctx, e.Clock.Add(at)); err == nil {
			break
		}
	}
	return passed, err
}

// controlIsolation checks that the whole system works in a network of its own. If it does not, for example because it
// redirects clients to its own address, its trials get the network of the run. It reports whether either works.
func (e *explorer) controlIsolation(ctx context.Context) (passed bool, err error) {
	t, err := e.controlIsolated(ctx, "", e.lastEarlyInstant(), 0)
	if err != nil || t.problem == nil {
		return err == nil && t.passed(), err
	}
	e.serial = true
	e.controls.passed, err = e.controlWhole(ctx, e.end)
	return e.controls.passed, err
}

// controlSampling runs the control for samples of the whole cluster, with only a part of the budget. If it
// fails, no suspect could be confirmed, so the error ends the search.
func (e *explorer) controlSampling(ctx context.Context) (err error) {
	limited, cancel := context.WithTimeout(ctx, (e.Budget-time.Since(e.begun))/2)
	defer cancel()
	e.controls.tried = true
	if e.controls.sampling, err = e.controlIsolation(limited); err == nil && !e.controls.sampling {
		e.note("No crash image was checked with the whole cluster, which did not come up in the time that was left.")
		e.over = e.LiveRate > 0
	}
	return err
}

// A symptom holds what is known about the problems that have one signature.
type symptom struct {
	seen, refuted int
	confirmed     []*class
	reported      bool // as a failure that is not known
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
		e.unconfirmed(t, "the whole cluster was not tried, because it had not shown this symptom on other images")
	} else if !e.isSettled(t, s) {
		e.suspects = append(e.suspects, t)
	}
}

// isSettled counts a suspect if earlier ones with its symptom decide what it means, and reports whether they do.
func (e *explorer) isSettled(t *trial, s *symptom) bool {
	switch n := len(s.confirmed); {
	case s.needsPeers && !t.complete:
		e.countPassed(t)
	case n > 0 && !s.reported && e.failureOf(t).Known == "": // a known failure must not hide this one
		return false
	case n > 0 && t.problem.outage != "" && t.worker != e.shared && (t.problem.busy || t.problem.excuse != ""):
		e.unconfirmed(t, "another image has shown this symptom, but this one may have been slowed by other trials")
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

func (e *explorer) unconfirmed(t *trial, why string) {
	if e.Counts.Unconfirmed++; len(e.Counts.Suspects) < maxListed {
		e.Counts.Suspects = append(e.Counts.Suspects, format.Readable(fmt.Sprintf("%s: %s. It is unconfirmed: %s.",
			e.describeCrash(t.state), e.summary(t), why)))
	}
}

// review confirms or refutes the suspects, one at a time and with no other trial running. It returns e.err.
func (e *explorer) review(ctx context.Context) error {
	e.drain()
	for _, t := range e.suspects {
		if e.err == nil && ctx.Err() == nil && !e.over {
			var settled bool
			if settled, e.err = e.reviewOne(ctx, t); settled {
				continue
			}
		}
		if !e.isSettled(t, e.symptoms[e.signature(t)]) {
			e.unconfirmed(t, "the search ended first")
		}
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
	// A client may remember that it has set up the cluster of an earlier image, and omit that for this one.
	mayLackSetup := t.complete && t.keptClients && e.beforeWorkload(t.state.instant)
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
		if e.controls.passed, err = e.controlWhole(ctx, e.end); !e.controls.passed {
			return false, err
		}
	}
	if !e.controls.passedEarly {
		if e.controls.passedEarly, err = e.controlEarly(ctx); !e.controls.passedEarly {
			return false, err
		}
	}
	if at := t.state.instant; e.mayInheritDamage(at) && !at.After(e.end) {
		if passed, err := e.controlWhole(ctx, at); !passed {
			return false, err
		}
	}
	if at := t.state.instant; e.mayInheritDamage(at) && at.After(e.end) {
		e.unconfirmed(t, "it may have inherited the damage of the run's own failure")
		return true, nil
	}
	again, err := e.confirm(ctx, t)
	if again == nil {
		return false, err
	}
	switch p := again.problem; {
	case p == nil && t.problem.outage != "" && again.took > t.took: // it only needed more time
		e.controls.took = max(e.controls.took, again.took)
		e.countPassed(again)
	case p == nil && mayLackSetup:
		e.clientsRemember = true
		e.unconfirmed(t, "the whole cluster recovered with new clients, which later images of the first start get too")
	case p == nil:
		s.refuted++
		e.unconfirmed(t, "the whole cluster recovered on the images of that instant")
		if t.complete && t.problem.outage != "" && !t.problem.busy { // the proxies may be the cause
			e.refuted++
			e.serial = e.serial || e.refuted >= maxRefutations && 4*e.refuted > e.Counts.Checked+e.Counts.Failed
		}
	case p.excuse != "":
		e.unconfirmed(t, "the cluster did not serve, but "+strings.TrimSuffix(p.excuse, "."))
	case p.outage == "" && p.reasons[0].Verdict != checker.Violation:
		s.refuted++
		e.unconfirmed(t, "the machine may be the cause of the exit")
	case e.signature(again) != signature:
		s.refuted++
		e.unconfirmed(t, "the whole cluster failed in another way")
		e.report(again, e.failureOf(again))
	default:
		f := e.failureOf(again)
		s.confirmed, s.reported = append(s.confirmed, t.state.class), s.reported || f.Known == ""
		e.countFailed(t.state)
		e.report(again, f)
	}
	return true, nil
}

// confirm starts the whole cluster on the images of a suspect, and returns the last such trial, or nil if that did not
// get to its end. A recovery need not go the same way each time: another node may win the election, or the data may be
// wrong only until the nodes have settled.
func (e *explorer) confirm(ctx context.Context, t *trial) (*trial, error) {
	for attempt := 1; ; attempt++ {
		again, err := e.prepare(t.state, true, e.spareImage)
		if again == nil {
			return nil, err
		}
		if again.careful, again.prompt = true, attempt > 1; t.isLate() {
			again.watch = e.carefulWatch()
		}
		e.progress("confirming a suspect")
		e.shared.run(ctx, again)
		if e.release(again); again.err != nil || !again.finished {
			return nil, again.err
		} else if again.problem != nil || !t.complete || t.problem.outage != "" || attempt == maxAttempts {
			return again, nil
		}
	}
}

// report adds the failure that a confirmation has shown, unless an earlier one is like it.
func (e *explorer) report(t *trial, f Failure) {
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
