package schedule

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"coup/nemesis"
	"coup/nemesis/strategy"
	"coup/workload"
)

// replay injects the recorded faults of an adaptive run at their recorded times. It falls behind those times if the
// cluster takes longer to recover than it did then.
type replay struct {
	pacer
	script []nemesis.Planned // the faults that are still to come
	drift  time.Duration     // how far the replay is behind the recorded times
}

func newReplay(spec Spec, run Run) *replay {
	return &replay{pacer: newPacer(spec, run), script: spec.Recorded}
}

// Next implements Schedule.
func (r *replay) Next(l *Lane, now time.Duration) (*Step, time.Duration) {
	if l.exhausted() {
		if wake := r.nextEntry(now); wake > now {
			return nil, wake
		}
	}
	return r.next(now)
}

// nextEntry enqueues the next recorded fault if its time has come. Otherwise it returns when to try again.
func (r *replay) nextEntry(now time.Duration) (wake time.Duration) {
	if len(r.script) > 0 && r.recoversFromScript(now) {
		return now + pollInterval
	}
	if len(r.script) == 0 || r.script[0].Follows != r.previous.ID {
		r.load.endLull()
	}
	if len(r.script) == 0 {
		return workload.Never
	}
	entry := r.script[0]
	if at := r.start + entry.At + r.drift; now < at {
		return at
	}
	followsUp := entry.Follows != 0 && entry.Follows == r.previous.ID && now-r.lastOK <= followUpGap
	if r.previous.ID != 0 && !followsUp && !r.recovered(now) {
		return now + pollInterval
	}
	r.enqueueRecorded(entry)
	return now
}

// enqueueRecorded makes entry the next fault, in the place of the first one of the script.
func (r *replay) enqueueRecorded(entry nemesis.Planned) {
	r.enqueue(entry, strategy.Hold{Tested: !entry.Brief})
	r.script = r.script[1:]
}

// Injected implements Schedule.
func (r *replay) Injected(l *Lane, e nemesis.Event, waited time.Duration) {
	r.pacer.Injected(l, e, waited)
	r.drift = max(r.drift, e.Start-r.start-l.current.At)
}

// HealAt implements Schedule. A fault lasts at least as long as it did in the recorded run.
func (r *replay) HealAt(l *Lane, now time.Duration) time.Duration {
	return r.healAt(l.Active.Install.Start+l.current.HealAt-l.current.At, now)
}

// Over implements Schedule. The workload outlasts its duration until all recorded faults are done.
func (r *replay) Over(_ time.Duration, expired bool) bool {
	return expired && r.lane.Idle() && r.lane.exhausted() && len(r.script) == 0
}

// Summary implements Schedule. It reports the recorded fault types that could not be injected.
func (r *replay) Summary() (s Summary) {
	missing := slices.DeleteFunc(slices.Sorted(maps.Keys(r.plans)), func(name string) bool { return r.injected[name] > 0 })
	if len(missing) > 0 {
		s.Gaps = []string{fmt.Sprintf("The replay could not inject %s.", strings.Join(missing, ", "))}
	}
	return s
}
