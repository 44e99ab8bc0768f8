package schedule

import (
	"cmp"
	"time"

	"coup/nemesis"
)

// reproduction is the replay that tries to reproduce a failure. It ignores the recorded times, and injects and heals
// each fault when the cluster is in the recorded [nemesis.State]. When the recorded faults are done, it repeats the
// suspects until the workload's duration is over.
type reproduction struct {
	replay
	rounds   int // of the suspects
	lastID   int
	cued     time.Duration // when the state for the next fault was reached; 0 until then
	written  time.Duration // when clients had completed the writes of the active fault; 0 until then
	writes   int           // that clients have completed under the active fault
	wroteAt  time.Duration // when that number last changed
	lingered bool          // a fault has had its nemesis.State.Linger
	stalled  bool          // the cluster did not recover, which more faults would only hide
}

// maxSlowdown is how many times longer than recorded a fault is held while clients are still writing.
const maxSlowdown = 6

func newReproduction(spec Spec, run Run) *reproduction {
	return &reproduction{replay: *newReplay(spec, run), lastID: LastID(spec.Recorded)}
}

// Begin implements Schedule.
func (r *reproduction) Begin(b Baseline) {
	r.replay.Begin(b)
	r.lastID = max(r.lastID, b.LastID)
}

// Next implements Schedule.
func (r *reproduction) Next(l *Lane, now time.Duration) (*Step, time.Duration) {
	if l.exhausted() {
		if wake := r.nextEntry(now); wake > now {
			return nil, wake
		}
	}
	step, wake := r.next(now)
	if step != nil && step.Planned.Follows == 0 {
		step.Fault = step.Fault.AimedAt(stateOf(step.Planned).Target)
	}
	return step, wake
}

func stateOf(p nemesis.Planned) nemesis.State { return *cmp.Or(p.State, &nemesis.State{}) }

// nextEntry enqueues the next fault if the cluster is in its state. Otherwise it returns when to try again.
func (r *reproduction) nextEntry(now time.Duration) (wake time.Duration) {
	if len(r.script) > 0 && r.recoversFromScript(now) {
		return now + pollInterval
	}
	if len(r.script) == 0 && !r.repeat(now) {
		return now + pollInterval
	}
	entry := r.script[0]
	state := stateOf(entry)
	if entry.Follows != r.previous.ID || r.cued == 0 && now-r.lastOK > followUpGap {
		entry.Follows = 0 // the fault that it followed was dropped, or the cluster has been down for too long
	}
	switch waited := now - r.progress.since; {
	case entry.Follows == 0:
		r.load.endLull()
		if r.lingering(now) {
			return now + pollInterval
		}
		// A cluster that is slower than the recorded one gets more time for the same writes, but not without end.
		if r.previous.ID != 0 && !r.recovered(now) || r.progress.writes < state.WritesBefore && waited < 2*state.Delay {
			return now + pollInterval
		}
	case r.cued != 0:
	case !state.Served:
		r.cued = max(r.progress.since, 1)
	case r.serving(now, r.previous.Targets) || waited > followUpGap:
		r.cued = now
	default:
		return now + pollInterval
	}
	if entry.Follows != 0 && now < r.cued+state.Delay {
		return r.cued + state.Delay
	}
	entry.At, entry.HealAt = now-r.start, now-r.start+state.Held
	r.cued, r.written = 0, 0
	r.enqueueRecorded(entry)
	return now
}

// lingering reports whether the last fault still needs time to show its damage.
func (r *reproduction) lingering(now time.Duration) bool {
	linger := stateOf(r.lane.current).Linger
	if now-r.progress.since < linger {
		return true
	}
	r.lingered = r.lingered || linger > 0
	return false
}

// repeat begins another round of the suspects, if there is time and the cluster has recovered.
func (r *reproduction) repeat(now time.Duration) bool {
	r.load.endLull()
	if len(r.spec.Repeated) == 0 || now >= r.end() || !r.recovered(now) {
		return false
	}
	if r.stalled = r.progress.writes == 0; r.stalled {
		return false
	}
	r.rounds++
	r.script = nemesis.Again(r.spec.Repeated, r.lastID+1, r.rounds)
	r.lastID += len(r.script)
	return true
}

// HealAt implements Schedule.
func (r *reproduction) HealAt(l *Lane, now time.Duration) time.Duration {
	state, installed := stateOf(l.current), l.Active.Install
	switch {
	case installed.Result != nemesis.ResultInstalled || state.Writes == 0:
		r.written = installed.End
	case r.written == 0 && r.progress.writes >= state.Writes:
		r.written = now
	}
	if r.progress.writes != r.writes {
		r.writes, r.wroteAt = r.progress.writes, now
	}
	// Under some faults clients write only for a while, so the recorded number may never be reached. But a cluster that
	// is merely slow, as several on one machine are, gets more time.
	at := installed.End + state.Held + max(state.Held, holdFailovers*r.failover)
	at = max(at, min(r.wroteAt+r.failover, installed.End+maxSlowdown*state.Held))
	if r.written != 0 {
		at = min(at, r.written+state.Tail)
	}
	return r.healAt(at, now)
}

// Over implements Schedule. After the duration, only the recorded faults and the current episode are completed. The
// damage gets its time to show at least once.
func (r *reproduction) Over(now time.Duration, expired bool) bool {
	done := len(r.script) == 0 || r.rounds > 0 && r.script[0].Follows == 0
	return (expired || r.stalled) && done && r.lane.Idle() && r.lane.exhausted() &&
		(r.stalled || r.lingered || !r.lingering(now))
}
