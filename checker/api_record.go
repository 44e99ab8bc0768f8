package checker

import (
	"time"

	"coup/checker/record"
)

// A Link is a directed network path from one node to another.
//
// See [record.Link] for details.
type Link = record.Link

// A Jump is a difference between the machine's wall clock and the elapsed time, as occurs when a suspended machine
// resumes.
//
// See [record.Jump] for details.
type Jump = record.Jump

// Excuse returns a sentence that blames a failure on a stall of coup or the whole machine, and suggests a remedy.
// stalled is the length of the stall within a period of length took. The result is empty if the stall is less than a
// fifth of that period, and so too short to explain the failure.
func Excuse(stalled, took time.Duration) string { return record.BlameStall(stalled, took) }

// An AppliedExcuse is a period in which a rule allowed what would otherwise be a failure.
//
// See [record.Excuse] for details.
type AppliedExcuse = record.Excuse

// JointChanges counts the results of concurrent membership changes by several admin clients, as the nodes reported
// them. The fields have the same meaning as those of nemesis.JointChanges.
//
// See [record.JointChanges] for details.
type JointChanges = record.JointChanges

// Never is the time of something that did not happen.
const Never = record.Never

// Evidence is everything that a run recorded. All times are relative to the start of the run.
//
// See [record.Evidence] for details.
type Evidence = record.Evidence

// A Span is an interval of time within a run.
//
// See [record.Span] for details.
type Span = record.Span

// A Timeline holds the start time of each phase of a run. Zero means that the phase was never reached.
//
// See [record.Timeline] for details.
type Timeline = record.Timeline

// A Plan describes the planned injections of one fault type.
//
// See [record.Plan] for details.
type Plan = record.Plan

// An Attempt is the result of trying to inject a fault.
type Attempt = record.Attempt

// The results of an injection.
const (
	Installed     Attempt = record.Installed     // verified to be active
	Skipped       Attempt = record.Skipped       // nothing was done
	Indeterminate Attempt = record.Indeterminate // something was done, but could not be verified
)

// A Healing is the result of trying to heal a fault.
type Healing = record.Healing

// The results of healing.
const (
	Healed    Healing = record.Healed    // verified to be gone
	NotHealed Healing = record.NotHealed // still active, or not verified to be gone
	Unhealed  Healing = record.Unhealed  // never attempted, because the run ended early
)

// A Fault records one injection, from the attempt to inject it until it is verified to be healed.
//
// See [record.Fault] for details.
type Fault = record.Fault

// An Observation is a node's response to a status request, or the error if there was none.
//
// See [record.Observation] for details.
type Observation = record.Observation

// A Leadership is a term in which the node's current process was or is the leader.
//
// See [record.Leadership] for details.
type Leadership = record.Leadership

// Reign is the former name of [Leadership].
//
// Deprecated: Use [Leadership].
type Reign = Leadership

// Stored records data that a run left in the store and that no client writes anymore: one key, or the keys that one
// transaction read. Its times are relative to the start of the series of runs.
//
// See [record.Stored] for details.
type Stored = record.Stored

// A Look is a later read of Stored data.
//
// See [record.Look] for details.
type Look = record.Look

// A LeaderSpan is a period in which a node stayed in one state: leader of one term, not the leader, or unresponsive.
//
// See [record.LeaderSpan] for details.
type LeaderSpan = record.LeaderSpan

// LeaderSpans returns the spans of all nodes, in order of start time. A node's last span never ends, because
// observations are recorded only when they change.
func LeaderSpans(observations []Observation) (all []LeaderSpan) {
	return record.LeaderSpans(observations)
}

// Standing is the former name of [LeaderSpan].
//
// Deprecated: Use [LeaderSpan].
type Standing = LeaderSpan

// Standings is the former name of [LeaderSpans].
//
// Deprecated: Use [LeaderSpans].
func Standings(observations []Observation) []LeaderSpan { return record.Standings(observations) }

// A Clock describes a fault of one node's clock.
//
// See [record.Clock] for details.
type Clock = record.Clock

// A CrashHit is a node that was stopped at a crash point.
//
// See [record.CrashHit] for details.
type CrashHit = record.CrashHit

// A Finding is the result of one checker.
//
// See [record.Finding] for details.
type Finding = record.Finding

// A Reason explains why a verdict is not Pass.
//
// See [record.Reason] for details.
type Reason = record.Reason

// An Anomaly holds the facts behind a [Reason].
//
// See [record.Anomaly] for details, and for the kinds.
type Anomaly = record.Anomaly

// An Operation is one operation of a counterexample. To is 0 if there was no response.
//
// See [record.Operation] for details.
type Operation = record.Operation

// A Verdict is the overall result of a run or of one checker.
type Verdict = record.Verdict

// The verdicts, most severe first.
const (
	Violation    Verdict = record.Violation    // the system provably violated its model or an invariant
	Harness      Verdict = record.Harness      // coup itself failed
	Unavailable  Verdict = record.Unavailable  // no safety violation, but a healthy quorum made no progress
	Inconclusive Verdict = record.Inconclusive // a failure is in doubt, or too little was tested or checked
	Pass         Verdict = record.Pass
)

// Compare orders verdicts with the most severe first.
func Compare(a, b Verdict) int { return record.Compare(a, b) }

// Worst returns the most severe of the verdicts. It is used to combine checkers and runs, so that a milder verdict
// never hides a more severe one.
func Worst(first Verdict, rest ...Verdict) Verdict { return record.Worst(first, rest...) }

// A Scope states what a verdict covers and what it does not. A pass holds only within its scope.
//
// See [record.Scope] for details.
type Scope = record.Scope

// A SkippedFault is a fault type that was selected but never injected.
//
// See [record.SkippedFault] for details.
type SkippedFault = record.SkippedFault
