package imageplan

import (
	"fmt"
	"slices"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/faultspec"
	"coup/internal/format"
	"coup/internal/judge/failure"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

// An Ending describes how the workload of a run has ended.
type Ending struct {
	Events    []nemesis.Event
	Timeline  record.Timeline
	Failed    bool // the run has noticed a failure
	Broken    bool // the cluster could not go on
	Disturbed bool // something other than the system has ended it, or has gone wrong
	// Diagnose returns the failures of the run so far, which takes a while.
	Diagnose func() []checker.Failure
}

// A Window is the part of a run that has images.
type Window struct {
	Until  time.Duration // 0 for the whole run
	Intact time.Duration // see crashimage.Setup; 0 unless the run goes on past its failure
}

// Notes returns a sentence for the scope if the window is not the whole run.
func (w Window) Notes() []string {
	if w.Intact > 0 {
		return []string{fmt.Sprintf("The workload had failed, so there are no crash images after %s.", format.Time(w.Until))}
	} else if w.Until > 0 {
		return []string{"The workload had failed, so only the time before its first fault has crash images."}
	}
	return nil
}

// Window returns the part of the run that has images. ok is false if it has none.
//
// Images from after a failure would inherit its damage, and blame their own crash for it. Any fault may have done that
// damage. So a run that has failed checks only the time before its first fault, and only if it has set time aside. But
// if its failures must not hide others, it checks the time before their suspects, and controls for inherited damage.
func (p Plan) Window(e Ending) (w Window, ok bool) {
	failed := e.Failed || e.Broken || e.Timeline.Final == 0
	first := slices.IndexFunc(e.Events, func(e nemesis.Event) bool { return !e.FirstStart })
	if first < 0 {
		return w, !failed
	}
	intact := e.Events[first].Start
	if p.mayGoPastFailure(e) { // a run does not notice every failure
		failures := e.Diagnose()
		isNew := func(f checker.Failure) bool { return f.Known == "" }
		if len(failures) > 0 && (p.run.After == AnyFailure || !slices.ContainsFunc(failures, isNew)) {
			if until := onset(failures, intact, e.Timeline); until != record.Never {
				return Window{until, min(intact, until)}, true
			} else if failed {
				return Window{e.Timeline.End, intact}, true
			}
		}
	}
	if !failed || !p.sole || e.Broken || p.run.Stops {
		return w, !failed
	}
	return Window{Until: intact}, true
}

// mayGoPastFailure reports whether a run is to check images after failures of the right kind. Nothing but the
// system may have ended it, and confirmations need its network.
func (p Plan) mayGoPastFailure(e Ending) bool {
	wanted := p.run.After == AnyFailure || p.run.After == KnownFailures && p.run.HasKnown && !p.run.Stops
	return wanted && p.Only == nil && !e.Disturbed && !mayLeaveNetworkFault(e.Events)
}

// mayLeaveNetworkFault reports whether a fault that acts on the network has not been healed.
func mayLeaveNetworkFault(events []nemesis.Event) bool {
	return slices.ContainsFunc(events, func(e nemesis.Event) bool {
		return e.Phase == nemesis.Install && e.Result != nemesis.ResultSkipped && !e.FirstStart &&
			catalogue.EffectOf(e).Network != faultspec.NetworkIntact &&
			!slices.ContainsFunc(events, func(h nemesis.Event) bool { return h.ID == e.ID && h.Result == nemesis.ResultHealed })
	})
}

// onset returns the time of the earliest symptom or suspect in the workload, which is firstFault for a failure without
// either. It returns record.Never if none of the failures can have damaged the files of the workload.
func onset(failures []checker.Failure, firstFault time.Duration, t record.Timeline) time.Duration {
	earliest := record.Never
	for _, f := range failures {
		times := []time.Duration{f.At}
		for _, s := range f.Suspects {
			times = append(times, s.At)
		}
		switch times = slices.DeleteFunc(times, func(at time.Duration) bool { return at <= t.Load }); {
		case failure.IsHarmless(f.Kind):
		case len(times) > 0:
			earliest = min(earliest, slices.Min(times))
		case len(f.Suspects) == 0 || !f.Suspects[0].FirstStart: // otherwise that cluster was discarded
			earliest = min(earliest, firstFault)
		}
	}
	return earliest
}
