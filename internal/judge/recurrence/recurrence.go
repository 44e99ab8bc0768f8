// Package recurrence decides whether a recorded failure has recurred in a run that repeats it with a change. Replays,
// minimizations, controls, confirmations and nightly reproducers all get their answer here.
package recurrence

import (
	"cmp"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/judge/failure"
)

// A Change is the way in which a run differs from the recorded one.
type Change int

// The changes.
const (
	AnotherBuild Change = iota // or the same one
	AnotherSize                // or other company on the machine
	FewerFaults
	NoFaults
)

// OmitsFaults reports whether the run is short on purpose, and so may test too little for a pass.
func (c Change) OmitsFaults() bool { return c == FewerFaults || c == NoFaults }

// An Answer is what a run says about a recorded failure.
type Answer string

// The answers.
const (
	Reproduced Answer = "reproduced"
	Absent     Answer = "absent"          // it had the conditions of the failure, and did not fail
	Other      Answer = "another failure" // which may hide the recorded one
	Undecided  Answer = "undecided"
)

// A Match says how close a run came to a recorded failure. A higher value is closer.
type Match int

// The matches.
const (
	NoFailure Match = iota
	Different       // it failed in another way
	Similar         // it has a symptom that one bug can have besides the recorded one
	Same            // it has the recorded signature, and no other error code
)

// String returns none, different, similar or same.
func (m Match) String() string { return [...]string{"none", "different", "similar", "same"}[m] }

// Compare returns the failure of a run that is closest to the recorded one.
func Compare(recorded checker.Failure, run checker.Report) (closest checker.Failure, best Match) {
	for _, f := range run.DistinctFailures {
		match := Different
		if failure.Same(f, recorded) && !failure.DifferInErrorCode(f, recorded) {
			match = Same
		} else if failure.Same(f, recorded) || failure.Similar(f, recorded) {
			match = Similar
		}
		if match > best {
			closest = f
			best = match
		}
	}
	return closest, best
}

// Judge returns what a run says about a recorded failure. faithful is whether it had the conditions of that failure,
// including the time from [Due].
func (c Change) Judge(recorded checker.Failure, run checker.Report, faithful bool) Answer {
	_, match := Compare(recorded, run)
	return c.Decide(match, run.Verdict, faithful)
}

// Decide is like Judge, for a run that has been compared already.
func (c Change) Decide(match Match, verdict record.Verdict, faithful bool) Answer {
	// The symptom of one bug can change with the faults and the size. Otherwise, another symptom may be another bug.
	symptomVaries := c == FewerFaults || c == AnotherSize
	switch {
	case match == Same, match == Similar && symptomVaries:
		return Reproduced
	case match != NoFailure:
		return Other
	case faithful && (verdict == record.Pass || c.OmitsFaults() && verdict != record.Harness):
		return Absent
	}
	return Undecided
}

// Due returns for how long the workload of a run had lasted when a failure showed. A timer or a growing file may be the
// cause, so a shorter run cannot show that the failure is absent.
func Due(f checker.Failure, t record.Timeline) time.Duration {
	if t.Load == 0 || f.Kind == record.AnomalyCannotRestart || f.Checker == checker.NameCrashPoints {
		return 0 // only a start matters
	}
	end := cmp.Or(t.Quiet, t.End)
	return max(0, min(cmp.Or(f.At, end), end)-t.Load)
}

// Lasted returns for how long a run could have shown a failure, on the scale of [Due].
func Lasted(t record.Timeline) time.Duration {
	if t.Load == 0 {
		return 0
	}
	return max(0, t.End-t.Load)
}

// WithMargin returns how long to wait for a failure that is due after some time. It may come a little later.
func WithMargin(due time.Duration) time.Duration { return due + due/10 + time.Second }
