package cluster

import (
	"context"
	"errors"
)

// A Reconfigurer is an [Administrator] that can also list learners, and perhaps add and promote them. As for an
// Administrator, an error is a *[RefusedError] only if the request has no effect, now or later.
type Reconfigurer interface {
	Administrator
	// Features reports which of the optional operations and guarantees the system has.
	Features() MembershipFeatures
	// List returns the voters and learners, by node ID, as one node reports them.
	List(ctx context.Context, node string) (Members, error)
	// AddLearner asks a node to add a member that does not vote. It needs MembershipFeatures.Learners.
	AddLearner(ctx context.Context, node string, newcomer Node) error
	// Promote asks a node to make a learner a voter. It needs MembershipFeatures.Learners.
	Promote(ctx context.Context, node, member string) error
}

// A Replacer is a Reconfigurer that may be able to change several voters in one request.
type Replacer interface {
	Reconfigurer
	// Replace asks a node to add and remove voters. Either list may be empty. It needs MembershipFeatures.Replaces.
	Replace(ctx context.Context, node string, add, remove []Node) error
}

// A Demoter is a Reconfigurer that may be able to take a member's vote away.
type Demoter interface {
	Reconfigurer
	// Demote asks a node to make a voter a learner. It needs MembershipFeatures.Demotes.
	Demote(ctx context.Context, node, member string) error
}

// A Transferrer is a Reconfigurer that may be able to choose the next leader.
type Transferrer interface {
	Reconfigurer
	// Transfer asks the leader to hand over to a voter. It needs MembershipFeatures.Transfers.
	Transfer(ctx context.Context, node, member string) error
}

// A Readdresser is a Reconfigurer that may be able to change the address of a member.
type Readdresser interface {
	Reconfigurer
	// Readdress tells a node the new address of a voter, and may be repeated. It needs MembershipFeatures.Moves.
	Readdress(ctx context.Context, node string, member Node) error
}

// MembershipFeatures describes a system's membership API.
type MembershipFeatures struct {
	// Learners is true if members can be added without a vote and promoted later.
	Learners bool
	// LinearizableList is true if a listing reflects every change that was acknowledged before it was requested, and
	// never shows a change that is later rolled back.
	LinearizableList bool
	// JoinsOnStart is true if there is no request to add a node, because a new node adds itself when it starts.
	JoinsOnStart bool
	// Replaces is true if one request can change several voters, as with joint consensus; see [Replacer].
	Replaces bool
	// Defers is true if an addition is acknowledged while its node is still catching up, and the removals of the same
	// request wait for that node. A listing then fails until all such changes have finished or been canceled.
	Defers bool
	// Demotes is true if a voter can be made a learner; see [Demoter].
	Demotes bool
	// Transfers is true if the leadership can be transferred to a named voter; see [Transferrer].
	Transfers bool
	// Moves is true if a voter can return at another address; see [Readdresser].
	Moves bool
}

// A RequestError is a failed membership request.
type RequestError struct {
	Operation string // such as "remove n3"
	Node      string // that received the request
	Err       error
}

func (e *RequestError) Error() string { return e.Operation + " at " + e.Node + ": " + e.Err.Error() }
func (e *RequestError) Unwrap() error { return e.Err }

// NameRequest wraps err in a [RequestError], unless it is nil or already contains one.
func NameRequest(operation, node string, err error) error {
	if err == nil || errors.As(err, new(*RequestError)) {
		return err
	}
	return &RequestError{operation, node, err}
}
