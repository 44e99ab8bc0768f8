package crashimage

import (
	"context"
	"errors"
	"slices"
	"time"

	"coup/cluster/crashpoint"
	"coup/cluster/disktrace"
	"coup/cluster/outside"
	"coup/internal/format"
	"coup/internal/judge/imagetrial"
)

// controls holds the results of the controls. A control is a trial of a harmless state, in which all processes are
// killed and no data is lost. If the one at the last instant fails, no problem on another image proves anything. An
// earlier one may fail because of a bug, so those are only run for a system that writes outside its data directory.
type controls struct {
	tried, sampling bool          // the control for the lane of the whole cluster, and whether that has passed
	passed          bool          // one of the whole cluster at the last instant, in the network of the run
	passedEarly     bool          // one in the middle of the workload
	watched         bool          // those in the network of the run have a watch, because a suspect has failed in its own
	traced          bool          // traceUses has run
	unexplained     *controlError // see controlOutside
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

// A controlError is the failure of a control, which ends the search.
type controlError struct {
	imagetrial.Suspect
	signature string
}

func (c *controlError) Error() string {
	if len(c.Outside) > 0 {
		return "images cannot restore the state of the nodes, because " + outside.Describe(c.Outside) +
			". Use --faults crash-point=live to spend all time on live crashes"
	}
	return "the system does not work on the image of a harmless crash"
}

func (e *explorer) outsideWrites() []outside.Write {
	writes, _ := e.Environment.OutsideWrites() // a write that is not seen excuses nothing
	return writes
}

// maxTraced bounds the start with which traceUses repeats a trial.
const maxTraced = 30 * time.Second

// traceUses starts the whole cluster on the images of a trial again, only to see which outside files the nodes use.
// Tracing changes their timing, so the result of that start means nothing.
func (e *explorer) traceUses(ctx context.Context, of *trial) error {
	t, err := e.prepare(of.state, true, e.spareImage)
	if t == nil {
		return err
	}
	// The end of the budget must not withhold the evidence for a problem that has been seen.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), maxTraced)
	defer cancel()
	e.Environment.TraceUses(true)
	defer e.Environment.TraceUses(false)
	t.newClients, t.watch, e.controls.traced = true, of.watch, true
	e.progress("tracing the files that a recovery uses")
	e.shared.run(ctx, t)
	e.release(t)
	return t.err
}

// inferWrites learns of the outside files of nodes that were not watched, from one traced start.
func (e *explorer) inferWrites(ctx context.Context, t *trial) error {
	if _, watched := e.Environment.OutsideWrites(); watched || e.controls.traced {
		return nil
	}
	err := e.traceUses(ctx, t)
	e.written = imagetrial.State(e.outsideWrites())
	return err
}

// A selection returns the directories of those writes that an image may lack or contradict.
type selection func([]outside.Write) []string

func anyWrite(writes []outside.Write) []string {
	return outside.Directories(writes, func(outside.Write) bool { return true })
}

// controlWhole runs a control of the whole cluster. If that fails, it returns a *controlError with the directories that
// would explain it.
func (e *explorer) controlWhole(ctx context.Context, latest time.Time, lacking selection) (passed bool, err error) {
	e.drain()
	t, err := e.control(ctx, e.shared, "", latest, 0)
	if err != nil || t.problem == nil {
		return err == nil && t.passed(), err
	}
	if err := e.inferWrites(ctx, t); err != nil {
		return false, err
	}
	state := func() []string { return lacking(imagetrial.State(e.outsideWrites())) }
	if len(state()) == 0 && len(lacking(e.outsideWrites())) > 0 {
		err = e.traceUses(ctx, t)
	}
	return false, errors.Join(err, &controlError{imagetrial.Suspect{Outside: state(),
		Outcome: imagetrial.ControlFailed,
		Text:    format.Readable("The image of a harmless crash: " + e.summary(t))}, e.signature(t)})
}

// controlOutside runs a control whose only purpose is to show state outside the data directories. If it fails without
// such state, that may be the very bug that a suspect has shown, so the confirmation goes on.
func (e *explorer) controlOutside(ctx context.Context, at time.Time, lacking selection) (goOn bool, err error) {
	goOn, err = e.controlWhole(ctx, at, lacking)
	if failed, is := errors.AsType[*controlError](err); is && len(failed.Outside) == 0 {
		e.controls.unexplained = failed
		return true, nil
	}
	return goOn, err
}

// controlEarly runs controls of the whole cluster during the workload, until one passes. State outside the data
// directories is from the end of the run, so it contradicts all of them. A bug may affect some.
func (e *explorer) controlEarly(ctx context.Context) (passed bool, err error) {
	changed := func(w []outside.Write) []string { return imagetrial.ChangedAfter(w, e.Clock.Add(e.Timeline.Load)) }
	if len(changed(e.written)) == 0 {
		return true, nil
	}
	completed := e.data.completedBy(e.end.Sub(e.Clock))
	for _, divisor := range []int{16, 8, 4} {
		at := e.Timeline.Load
		if completed > 0 {
			at = e.data.returns[completed/divisor]
		}
		if passed, err = e.controlOutside(ctx, e.Clock.Add(at), changed); err == nil {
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
	e.controls.passed, err = e.controlWhole(ctx, e.end, anyWrite)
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
