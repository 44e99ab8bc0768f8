package checker

import (
	"context"

	"coup/checker/register"
)

// An Outcome is the result of checking one key.
type Outcome = register.Outcome

// The outcomes.
const (
	Linearizable    Outcome = register.Linearizable
	NotLinearizable Outcome = register.NotLinearizable
	Unknown         Outcome = register.Unknown // the search exceeded its budget
)

// A LinearizabilityResult is the result of checking all keys.
//
// See [register.LinearizabilityResult] for details.
type LinearizabilityResult = register.LinearizabilityResult

// A KeyResult describes a key that was not proven linearizable.
//
// See [register.KeyResult] for details.
type KeyResult = register.KeyResult

// Linearizability checks each register separately, which is equivalent to checking all of them together (Herlihy and
// Wing, Locality).
func Linearizability(ctx context.Context, evidence Evidence, options Options) LinearizabilityResult {
	return register.Linearizability(ctx, evidence, options.forRegister())
}

// A LeaseBound holds the timing assumptions of lease reads. After a quorum has acknowledged it, a leader assumes that
// no other leader exists until (100 - Drift) percent of Patience has passed on its own clock.
//
// See [register.LeaseBound] for details.
type LeaseBound = register.LeaseBound

// An Excess is a period in which clocks may have violated the LeaseBound.
//
// See [register.Excess] for details.
type Excess = register.Excess

// LeaseReads summarizes the reads that requested a lease. Only those that a lease served while clocks violated the
// bound are excused, and may be stale. All others must be linearizable like any other operation.
//
// See [register.LeaseReads] for details.
type LeaseReads = register.LeaseReads

// Live checks registers for linearizability while their history is being recorded, and detects a violation as soon as
// it occurs. Its memory use depends on the operations in flight and the values that can still be read, not on the
// length of the history. It is not safe for concurrent use.
//
// See [register.Live] for details.
type Live = register.Live

// A LiveViolation describes the first event after which a history was not linearizable.
//
// See [register.LiveViolation] for details.
type LiveViolation = register.LiveViolation

// NewLive returns a Live for an empty history.
func NewLive() *Live { return register.NewLive() }
