package raft

import (
	"errors"
	"fmt"
)

// ErrOverloaded is returned when too much data is waiting to be committed. The command had no effect.
var ErrOverloaded = errors.New("raft: too many uncommitted entries")

// An InvariantError reports that a Raft invariant is violated on this node. The node must report it and stop, and must
// not be restarted on the same data until an operator has investigated.
type InvariantError struct{ What string }

func (e *InvariantError) Error() string { return "raft: broken invariant: " + e.What }

// ErrLeadershipOver stops a leader that has reached MaxLeaderTicks and is configured to Exit. It is safe to restart the
// node on the same data.
var ErrLeadershipOver = errors.New("raft: the leader reached its leadership limit and exits, as configured")

// ErrTransferring is returned while a leadership transfer is in progress. The request had no effect.
var ErrTransferring = errors.New("raft: leadership is being transferred")

// ErrNotReady is returned for a membership change if the leader has not yet committed an entry in its term (Ongaro,
// raft-dev, July 2015). The request had no effect and can be retried shortly.
var ErrNotReady = errors.New("raft: the leader has not committed an entry of its term yet")

// A ChangeInFlightError rejects a membership change because another is in progress. The request had no effect.
type ChangeInFlightError struct {
	Index         uint64        // index of the latest configuration in the log
	Configuration Configuration // the configuration at Index
}

func (e *ChangeInFlightError) Error() string {
	return fmt.Sprintf("raft: a membership change is in flight: the configuration of entry %d, voters %v, outgoing %v",
		e.Index, e.Configuration.Voters, e.Configuration.Outgoing)
}

// A LaggingError rejects the promotion of a learner that has not caught up. The request had no effect.
type LaggingError struct {
	Node  NodeID
	Match uint64 // the learner's match index
	Last  uint64 // the leader's last index
}

func (e *LaggingError) Error() string {
	if e.Match == e.Last {
		return fmt.Sprintf("raft: %s has all %d entries, but is not responding", e.Node, e.Last)
	}
	return fmt.Sprintf("raft: %s lags by %d entries: it has %d of %d", e.Node, e.Last-e.Match, e.Match, e.Last)
}

// A TransferRefusedError rejects a leadership transfer. The request had no effect.
type TransferRefusedError struct {
	To     NodeID
	Reason string
}

func (e *TransferRefusedError) Error() string {
	return fmt.Sprintf("raft: cannot transfer leadership to %q: %s", e.To, e.Reason)
}
