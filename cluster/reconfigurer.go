package cluster

import "context"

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

// MembershipFeatures describes a system's membership API.
type MembershipFeatures struct {
	// Learners is true if members can be added without a vote and promoted later.
	Learners bool
	// LinearizableList is true if a listing reflects every change that was acknowledged before it was requested, and
	// never shows a change that is later rolled back.
	LinearizableList bool
}
